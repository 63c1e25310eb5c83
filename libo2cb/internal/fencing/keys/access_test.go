// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// A start does not wait for a node that the disks refuse. The other node has no key on sda.
func TestRefuses(t *testing.T) {
	addKey := func(k uint64) func(*machine) {
		return func(m *machine) { m.sda.keys = append(m.sda.keys, k) }
	}
	for name, tt := range map[string]struct {
		device            string
		change            func(*machine)
		refuses, hasNoKey bool
	}{
		"a reserved disk":         {"sda", asIs, true, true},
		"it has a key":            {"sda", addKey(firstKey(other)), false, false},
		"a foreign key":           {"sda", addKey(foreignKey), false, true},
		"a maintenance key":       {"sda", addKey(firstKey(maintenance)), false, true},
		"an unreserved disk":      {"sda", unreserve, false, true},
		"one of two is reserved":  {"both", asIs, false, true},
		"unreadable keys":         {"sda", failDisk, false, false},
		"unreadable heartbeats":   {"sda", func(m *machine) { m.volumes["sda"].readErr = unix.EIO }, false, true},
		"no reservations":         {"sda", func(m *machine) { m.sda.readErr = reservation.ErrUnsupported }, false, true},
		"unknown disks":           {"failing", asIs, false, false},
		"a loop device":           {"loop0", asIs, false, true},
		"a running local region":  {"sda", func(m *machine) { m.beat("sdb") }, true, true},
		"the first global region": {"sda", func(m *machine) { m.cluster.HeartbeatMode = cluster.GlobalHeartbeat }, true, true},
		"a running global region": {"sda", func(m *machine) { m.beat("sdb"); m.cluster.HeartbeatMode = cluster.GlobalHeartbeat }, false, true},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			m.sda.Unregister(firstKey(other))
			tt.change(m)
			if got := ReadAccess(m.self, m.cluster, tt.device).Refuses(other); got != tt.refuses {
				t.Errorf("Refuses returns %t", got)
			}
			if got := HasNoKey(m.self, m.cluster, tt.device, other); got != tt.hasNoKey {
				t.Errorf("HasNoKey returns %t", got)
			}
		})
	}
}

// The other node answers pings. That spares it only if it may use a volume that this node cannot see.
func TestRevoke(t *testing.T) {
	mapped := func(uuid string) func(*machine) {
		return func(m *machine) {
			fixture.Write(m.t, m.self.Root, map[string]string{"sys/class/block/sda/dm/uuid": uuid})
		}
	}
	lvm := mapped("LVM-1")
	for name, tt := range map[string]struct {
		change            func(*machine)
		outdated, removed bool
	}{
		"a plain disk":        {change: asIs, removed: true},
		"an outdated reading": {change: asIs, outdated: true},
		"a multipath map":     {change: mapped("mpath-1"), removed: true},
		"a logical volume":    {change: lvm},
		"a physical volume":   {change: func(m *machine) { m.addVolume(m.sda, "sda2").openErr = volume.ErrNotOCFS2 }},
		"a physical volume, no answer": {
			change:  func(m *machine) { m.addVolume(m.sda, "sda2").openErr = volume.ErrNotOCFS2; m.answers = false },
			removed: true,
		},
		"LVM, without an answer":  {change: func(m *machine) { lvm(m); m.answers = false }, removed: true},
		"LVM, with a slot":        {change: func(m *machine) { lvm(m); m.volumes["sda"].slotMap = []int{other} }, removed: true},
		"LVM, a global heartbeat": {change: func(m *machine) { lvm(m); m.cluster.HeartbeatMode = cluster.GlobalHeartbeat }, removed: true},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			m.register(m.sda)
			m.answers = true
			tt.change(m)
			a := ReadAccess(m.self, m.cluster, "sda")
			removed, err := a.Revoke(t.Context(), m.self, m.cluster, other, func() bool { return !tt.outdated }, nil)
			if err != nil || (len(removed) > 0) != tt.removed {
				t.Errorf("it returns %x, %v", removed, err)
			}
			m.sda.expect(t, map[bool]string{false: allKeys, true: withoutOther}[tt.removed])
		})
	}
	play(t, "the disk was cleared meanwhile", func(t *testing.T, m *machine) {
		a := ReadAccess(m.self, m.cluster, "sda")
		_ = m.sda.Clear(0)
		if removed, err := a.Revoke(t.Context(), m.self, m.cluster, other, func() bool { return true }, nil); removed != nil || err != nil {
			t.Errorf("it returns %x, %v", removed, err)
		}
	})
}

// A node keeps its key while its activity changes.
func TestActivity(t *testing.T) {
	lives := beats{until: never}
	for name, tt := range map[string]struct {
		change func(*machine)
		active bool
	}{
		"silent":                        {asIs, false},
		"a third node writes":           {func(m *machine) { m.volumes["sda"].beats[third] = lives }, false},
		"on another volume of the disk": {func(m *machine) { m.addVolume(m.sda, "sda2").beats[other] = lives }, true},
		"in a running region":           {func(m *machine) { m.beat("sdb"); m.volumes["sdb"].beats[other] = lives }, true},
		"without a key":                 {func(m *machine) { m.sda.Unregister(firstKey(other)); m.volumes["sda"].beats[other] = lives }, false},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			tt.change(m)
			before := ReadAccess(m.self, m.cluster, "sda").Activity(other)
			m.runUntil(2)
			if after := ReadAccess(m.self, m.cluster, "sda").Activity(other); (after != before) != tt.active {
				t.Errorf("the activity is %q, and then %q", before, after)
			}
		})
	}
}

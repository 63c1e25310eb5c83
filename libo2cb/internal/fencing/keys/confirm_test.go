// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// States of sda. See [fakeDisk.String].
const (
	allKeys      = "reserved [0 1 2]"
	withoutOther = "reserved [1 2]"
	withoutMe    = "reserved [0 2]"
)

func asIs(*machine)        {}
func failDisk(m *machine)  { m.sda.readErr = unix.EIO }
func fenceMe(m *machine)   { m.sda.Unregister(firstKey(me)) }
func unreserve(m *machine) { m.sda.reserved = false }

func TestRemove(t *testing.T) {
	for name, tt := range map[string]struct {
		change    func(*machine)
		mayBeOn   bool
		disk, err string
	}{
		"the node is off":          {change: asIs, disk: withoutOther},
		"it may have booted again": {change: asIs, mayBeOn: true, disk: allKeys},
		"this node is fenced":      {change: fenceMe, disk: withoutMe, err: "reboot this node"},
		"the disk fails":           {change: failDisk, disk: allKeys, err: "input/output error"},
		"the disk keeps the key":   {change: func(m *machine) { m.sda.ignores = true }, disk: allKeys, err: "does not remove key"},
		"a path has no key":        {change: func(m *machine) { m.sda.paths = []string{"sdx"} }, disk: withoutOther},
		"the reservation is lost":  {change: unreserve, disk: "[0 1 2]"},
		"reservations have ended":  {change: func(m *machine) { m.sda.readErr = reservation.ErrUnsupported }, disk: allKeys},
		"the disk cannot remove keys": {
			change: func(m *machine) { m.sda.preemptErr = reservation.ErrUnsupported },
			disk:   allKeys, err: reservation.ErrUnsupported.Error(),
		},
		"a damaged record": {
			change: func(m *machine) {
				checkError(m.t, os.WriteFile(string(recordOf(m.self, m.sda.disk())), nil, 0o600), "")
			},
			disk: allKeys, err: "JSON",
		},
		"an unreserved disk fails": {change: func(m *machine) { m.beat("sdb"); m.sdb.readErr = unix.EIO }, disk: withoutOther},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			m.useSda()
			tt.change(m)
			err := Remove(t.Context(), m.self, m.cluster, other, func() bool { return !tt.mayBeOn }, nil)
			checkError(t, err, tt.err)
			m.sda.expect(t, tt.disk)
		})
	}
}

func TestJoin(t *testing.T) {
	earlierBoot := func(m *machine) { m.sda.keys = append(m.sda.keys, firstKey(me)) }
	spoilSettings := func(m *machine) {
		path := m.self.Path("etc/sysconfig/o2cb")
		checkError(m.t, errors.Join(os.Remove(path), os.Mkdir(path, 0o755)), "")
	}
	unreserved := func(change func(*machine)) func(*machine) {
		return func(m *machine) {
			m.configure("O2CB_STORAGE_FENCING=true")
			unreserve(m)
			change(m)
		}
	}
	for name, tt := range map[string]struct {
		change    func(*machine)
		disk, err string
	}{
		"a reserved disk":                   {change: asIs, disk: allKeys},
		"the key of an earlier boot goes":   {change: earlierBoot, disk: allKeys},
		"a fence while the disk was unused": {change: func(m *machine) { m.register(m.sda); fenceMe(m) }, disk: allKeys},
		"a fence of a mount":                {change: func(m *machine) { m.useSda(); fenceMe(m) }, disk: withoutMe, err: "removed its key"},
		"a fence of a heartbeat": {
			change: func(m *machine) { m.register(m.sda); m.beat("sda"); fenceMe(m) },
			disk:   withoutMe, err: "removed its key",
		},
		"a heartbeat that never had a key": {change: func(m *machine) { m.beat("sda") }, disk: allKeys},
		"a mount without a key":            {change: func(m *machine) { m.mount("sda") }, disk: withoutMe, err: "has no key"},
		"a mount under the key of another machine": {
			change: func(m *machine) { m.mount("sda"); earlierBoot(m) },
			disk:   allKeys, err: "has no key",
		},
		"a mount under an unrecorded key": {
			change: func(m *machine) { m.mount("sda"); earlierBoot(m); m.sda.held = firstKey(me) },
			disk:   allKeys,
		},
		"the disk drops the new key": {change: func(m *machine) { m.sda.ignores = true }, disk: withoutMe, err: "does not keep"},
		"the disk keeps the key of an earlier boot": {
			change: func(m *machine) {
				m.register(m.sda)
				m.sda.keys = append(m.sda.keys, firstKey(me)+1)
				m.sda.ignores = true
			},
			disk: "reserved [0 1 1 2]", err: "does not remove key",
		},
		"a path has no key":           {change: func(m *machine) { m.sda.paths = []string{"sdx"} }, disk: allKeys},
		"another type of reservation": {change: func(m *machine) { m.sda.otherType = true }, disk: withoutMe},
		"another cluster's disk":      {change: func(m *machine) { m.sda.keys = []uint64{foreignKey} }, disk: "reserved [x]"},
		"unreadable settings": {
			change: spoilSettings,
			disk:   allKeys,
		},
		"unreadable settings reserve nothing": {change: func(m *machine) { unreserve(m); spoilSettings(m) }, disk: "[0 2]"},
		"an invalid word reserves nothing":    {change: func(m *machine) { unreserve(m); m.configure("O2CB_STORAGE_FENCING=flase") }, disk: "[0 2]"},
		"the setting is empty":                {change: func(m *machine) { unreserve(m); m.configure("O2CB_STORAGE_FENCING=") }, disk: allKeys},
		"the setting is off":                  {change: unreserve, disk: "[0 2]"},
		"an old key without setting":          {change: func(m *machine) { unreserve(m); earlierBoot(m) }, disk: "[0 1 2]"},

		"the last node reserves":   {change: unreserved(asIs), disk: allKeys},
		"a node has no key yet":    {change: unreserved(func(m *machine) { m.sda.Unregister(firstKey(third)) }), disk: "[0 1]"},
		"a key of another program": {change: unreserved(func(m *machine) { m.sda.keys = append(m.sda.keys, foreignKey) }), disk: "[0 2 x]"},
		"an unsuitable disk":       {change: unreserved(func(m *machine) { m.sda.checkErr = reservation.ErrUnsupported }), disk: "[0 2]"},
		"other data on the disk":   {change: unreserved(func(m *machine) { m.addVolume(m.sda, "sda2").openErr = volume.ErrNotOCFS2 }), disk: "[0 2]"},
		"another cluster's volume": {change: unreserved(func(m *machine) { m.addVolume(m.sda, "sda2").super.ClusterName = "db" }), disk: "[0 2]"},
		"a volume of Pacemaker":    {change: unreserved(func(m *machine) { m.addVolume(m.sda, "sda2").super.Stack = "pcmk" }), disk: "[0 2]"},
		"a volume with an owner":   {change: unreserved(func(m *machine) { m.addVolume(m.sda, "sda2").super.Owner = "LVM" }), disk: "[0 2]"},
		"a volume of any cluster":  {change: unreserved(func(m *machine) { m.addVolume(m.sda, "sda2").super.ClusterName = "" }), disk: allKeys},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			tt.change(m)
			checkError(t, Join(t.Context(), m.self, "sda"), tt.err)
			m.sda.expect(t, tt.disk)
		})
	}
}

// A renewal can undo a fence, and a test write can overwrite a heartbeat. So both need a disk that this node does not use.
func TestJoinRenewsKey(t *testing.T) {
	for name, tt := range map[string]struct {
		change           func(*machine, *fakeVolume)
		written, renewed bool
	}{
		"the disk refuses a write": {change: func(*machine, *fakeVolume) {}, written: true, renewed: true},
		"the disk accepts a write": {change: func(_ *machine, v *fakeVolume) { v.writeErr = nil }, written: true},
		"the heartbeat runs":       {change: func(m *machine, _ *fakeVolume) { m.beat("sda") }},
		"the volume is mounted":    {change: func(m *machine, _ *fakeVolume) { m.mount("sda") }},
		"the disk is not reserved": {change: func(m *machine, _ *fakeVolume) { unreserve(m) }},
		"a volume of Pacemaker":    {change: func(_ *machine, v *fakeVolume) { v.super.Stack = "pcmk" }},
		"a local volume":           {change: func(_ *machine, v *fakeVolume) { v.super.LocalMount = true }},
		"an earlier boot has a key": {
			change:  func(m *machine, _ *fakeVolume) { m.sda.keys = append(m.sda.keys, firstKey(me)+1) },
			renewed: true,
		},
		"this node loses its key meanwhile": {change: func(m *machine, _ *fakeVolume) {
			m.sda.keys = append(m.sda.keys, firstKey(me)+1)
			m.sda.afterPreempt = func(d *fakeDisk) { d.keys = []uint64{foreignKey} }
		}},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			v := m.volumes["sda"]
			v.writeErr = unix.EBADE
			m.register(m.sda)
			tt.change(m, v)
			checkError(t, Join(t.Context(), m.self, "sda"), "")
			if v.written != tt.written || m.sda.renewed != tt.renewed {
				t.Errorf("written: %t, renewed: %t", v.written, m.sda.renewed)
			}
		})
	}
}

// Unless a case changes that, the other node is unconnected, and its heartbeat on sda stands still.
func TestAwaitFenced(t *testing.T) {
	const timeout, expired = 60, "deadline exceeded"
	writes := func(m *machine, name string, b beats) { m.volumes[name].beats[other] = b }
	hasSlot := func(m *machine) { m.volumes["sda"].slotMap = []int{other} }
	global := func(m *machine) { m.cluster.HeartbeatMode = cluster.GlobalHeartbeat }
	unreadRegion := func(m *machine, d *fakeDisk) {
		m.linkedUntil = never
		m.addVolume(d, "hung").readErr = unix.EIO
		m.beat("hung")
	}
	tally := func(m *machine) {
		blocks, _ := m.volumes["sda"].Heartbeats(3)
		for _, b := range blocks {
			watch.Tally{Block: b, Silent: time.Minute}.Save(m.self)
		}
	}
	for name, tt := range map[string]struct {
		change    func(*machine)
		second    int // in which it returns, or up to two seconds later
		disk, err string
	}{
		"silent":                    {change: asIs, second: 12, disk: withoutOther},
		"connected":                 {change: func(m *machine) { m.linkedUntil = never }, disk: allKeys},
		"a connection without data": {change: func(m *machine) { m.linkedUntil = never; m.linkIdle = 5 * time.Second }, second: 12, disk: withoutOther},
		"connected, and a third node answers pings": {
			change: func(m *machine) {
				m.linkedUntil = never
				m.answers = true
				m.volumes["sda"].beats[third] = beats{}
				writes(m, "sda", beats{until: never})
				hasSlot(m)
			},
			disk: allKeys,
		},
		"writes heartbeats":            {change: func(m *machine) { writes(m, "sda", beats{until: never}) }, second: 7, disk: allKeys},
		"writes one more heartbeat":    {change: func(m *machine) { writes(m, "sda", beats{until: 2}) }, second: 14, disk: withoutOther},
		"has stopped":                  {change: func(m *machine) { writes(m, "sda", stopped) }, disk: allKeys},
		"has stopped, but left a slot": {change: func(m *machine) { writes(m, "sda", stopped); hasSlot(m) }, second: 12, disk: withoutOther},
		"stops later, and leaves a slot": {
			change: func(m *machine) { writes(m, "sda", beats{until: 4, stops: true}); hasSlot(m) },
			second: 16, disk: withoutOther,
		},
		"answers pings":              {change: func(m *machine) { m.answers = true }, disk: allKeys},
		"answers pings, with a slot": {change: func(m *machine) { m.answers = true; hasSlot(m) }, second: 12, disk: withoutOther},
		"writes only to another disk": {
			change: func(m *machine) { m.beat("sdb"); writes(m, "sdb", beats{until: never}) },
			second: 7, disk: allKeys,
		},
		"writes only to another disk, with a slot": {
			change: func(m *machine) { m.beat("sdb"); writes(m, "sdb", beats{until: never}); hasSlot(m) },
			second: 21, disk: allKeys,
		},
		"stalls only on this disk, with a slot": {
			change: func(m *machine) {
				m.beat("sdb")
				writes(m, "sda", beats{until: 2})
				writes(m, "sdb", beats{until: never})
				hasSlot(m)
			},
			second: 23, disk: allKeys,
		},
		"a slot, but no global heartbeat": {
			change: func(m *machine) { global(m); delete(m.volumes["sda"].beats, other); hasSlot(m) },
			second: 12, disk: withoutOther,
		},
		"a global heartbeat":                 {change: global, second: 12, disk: withoutOther},
		"a global heartbeat has awaited it":  {change: func(m *machine) { global(m); tally(m) }, second: 6, disk: withoutOther},
		"a local heartbeat has awaited it":   {change: tally, second: 12, disk: withoutOther},
		"this node is fenced":                {change: fenceMe, disk: withoutMe, err: "reboot this node"},
		"the disk is not reserved":           {change: unreserve, disk: "[0 1 2]"},
		"the keys cannot be read":            {change: failDisk, second: timeout, disk: allKeys, err: expired},
		"unread keys without a silent node":  {change: func(m *machine) { failDisk(m); m.linkedUntil = never }, disk: allKeys},
		"the slot map cannot be read":        {change: func(m *machine) { m.volumes["sda"].slotsErr = unix.EIO }, second: timeout, disk: allKeys, err: expired},
		"no global region can be read":       {change: func(m *machine) { global(m); m.volumes["sda"].readErr = unix.EIO }, second: timeout, disk: allKeys, err: expired},
		"an unread region on another disk":   {change: func(m *machine) { unreadRegion(m, m.sdb) }, second: 5, disk: allKeys},
		"an unread region on this disk":      {change: func(m *machine) { unreadRegion(m, m.sda) }, second: timeout, disk: allKeys, err: expired},
		"an unread global region, this disk": {change: func(m *machine) { global(m); unreadRegion(m, m.sda) }, second: 5, disk: allKeys},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout*time.Second)
			defer cancel()
			m.useSda()
			writes(m, "sda", beats{})
			tt.change(m)
			checkError(t, AwaitFenced(ctx, m.self, "sda", func(string, string) {}), tt.err)
			if got := m.second(); got < tt.second || got > tt.second+2 {
				t.Errorf("it returns in second %d, want %d", got, tt.second)
			}
			m.sda.expect(t, tt.disk)
		})
	}
}

func TestAwaitFencedOnAllMounts(t *testing.T) {
	play(t, "silent", func(t *testing.T, m *machine) {
		m.useSda()
		m.volumes["sda"].beats[other] = beats{}
		checkError(t, AwaitFenced(t.Context(), m.self, "", func(string, string) {}), "")
		m.sda.expect(t, withoutOther)
	})
}

// The other node is silent on sda, which refuses to remove its key. Both nodes also use sdb.
func TestAwaitFencedWhileDiskRefuses(t *testing.T) {
	const expired = "deadline exceeded"
	for name, tt := range map[string]struct {
		device string
		beats  beats
		err    string
	}{
		"that disk":                {device: "sda", err: expired},
		"another disk":             {device: "sdb"},
		"confirmed before":         {device: "sda", beats: beats{until: -1, fence: volume.Confirmed}},
		"confirmed in the wait":    {device: "sda", beats: beats{fence: volume.Confirmed, delay: 30}},
		"a watchdog is not enough": {device: "sda", beats: beats{fence: volume.Watchdog}, err: expired},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
			defer cancel()
			m.useSda()
			m.register(m.sdb)
			m.beat("sdb")
			m.mount("sdb")
			m.sda.preemptErr = unix.EIO
			m.volumes["sda"].beats[other] = tt.beats
			m.volumes["sdb"].beats[other] = beats{}
			checkError(t, AwaitFencedBelow(ctx, m.self, []string{tt.device}, func(string, string) {}), tt.err)
			m.sda.expect(t, allKeys)
		})
	}
}

// A late fence of the last boot must not hit this one.
func TestJoinReplacesOldKey(t *testing.T) {
	for name, change := range map[string]func(*machine){"reserved": asIs, "unreserved": unreserve} {
		play(t, name, func(t *testing.T, m *machine) {
			change(m)
			_, _ = m.sda.Register(firstKey(me))
			checkError(t, Join(t.Context(), m.self, "sda"), "")
			own := RegisteredBelow(m.self, "both")
			if slices.Contains(m.sda.keys, firstKey(me)) || len(own) != 1 || !slices.Contains(m.sda.keys, own[0]) {
				t.Errorf("the disk has %x, and this node has recorded %x", m.sda.keys, own)
			}
		})
	}
}

// Remove skips the disks that are not recorded as reserved, so Join must keep that record right.
func TestJoinRecordsReservation(t *testing.T) {
	play(t, "reserved later, then cleared", func(t *testing.T, m *machine) {
		for _, step := range []struct {
			change func(*machine)
			want   []string
		}{
			{func(m *machine) { unreserve(m); m.register(m.sda) }, nil},
			{func(m *machine) { m.sda.reserved = true }, []string{"sda"}},
			{func(m *machine) { _ = m.sda.Clear(0) }, nil},
		} {
			step.change(m)
			checkError(t, Join(t.Context(), m.self, "sda"), "")
			if got := Reserved(m.self); !slices.Equal(got, step.want) {
				t.Errorf("sda is %s, and the reserved disks are %v", m.sda, got)
			}
		}
		if Registered(m.self) {
			t.Error("this node has not forgotten its key")
		}
	})
}

// Adding a path or renewing a key writes a key to the disk. A node without one must do neither.
func TestJoinAddsPath(t *testing.T) {
	for name, hasKey := range map[string]bool{"with a key": true, "without a key": false} {
		play(t, name, func(t *testing.T, m *machine) {
			m.register(m.sda)
			m.sda.paths = []string{"sdx"}
			if !hasKey {
				m.sda.otherType = true
				fenceMe(m)
			}
			checkError(t, Join(t.Context(), m.self, "sda"), "")
			if m.sda.pathAdded != hasKey || m.sda.renewed {
				t.Errorf("path added: %t, renewed: %t", m.sda.pathAdded, m.sda.renewed)
			}
		})
	}
}

// The administrator may have cleared the disk on purpose. It must then wait for the keys of all nodes again.
func TestJoinForgetsReservationOfUnusedDisk(t *testing.T) {
	play(t, "cleared", func(t *testing.T, m *machine) {
		m.configure("O2CB_STORAGE_FENCING=true")
		m.register(m.sda)
		_ = m.sda.Clear(0)
		checkError(t, Join(t.Context(), m.self, "sda"), "")
		m.beat("sda")
		m.serve(settings.Settings{})
		m.runUntil(15)
		m.sda.expect(t, "[1]")
	})
}

func TestUnconnected(t *testing.T) {
	play(t, "one of two nodes is connected", func(t *testing.T, m *machine) {
		m.linkedUntil = never
		if got := Unconnected(m.self, m.cluster); !slices.Equal(got, []int{third}) {
			t.Errorf("the unconnected nodes are %v", got)
		}
	})
}

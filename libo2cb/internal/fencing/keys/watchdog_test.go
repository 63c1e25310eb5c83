// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestExclude(t *testing.T) {
	const accepts = "does not refuse its writes"
	for name, tt := range map[string]struct {
		change    func(*machine)
		expired   bool
		disk, err string
	}{
		"the proof is valid":    {change: asIs, disk: withoutOther},
		"the proof has expired": {change: asIs, expired: true, disk: allKeys, err: accepts},
		"the node has booted":   {change: func(m *machine) { m.sda.keys[0]++ }, disk: allKeys, err: accepts},
		"the disk is not reserved": {
			change: func(m *machine) { unreserve(m); m.sda.Unregister(firstKey(other)) },
			disk:   "[1 2]", err: accepts,
		},
		"this node is fenced": {change: fenceMe, disk: withoutMe, err: "reboot this node"},
		"the disk is no longer used": {
			change: func(m *machine) { m.mounts, m.cluster.Regions = nil, nil },
			disk:   allKeys, err: "no longer uses",
		},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			m.useSda()
			tt.change(m)
			e := Exclusion{
				Node:  other,
				Keys:  []uint64{firstKey(other), firstKey(third)}, // a node cannot give away the key of another one
				Disks: []string{"sda"},
				Valid: func() bool { return !tt.expired },
			}
			checkError(t, e.Apply(t.Context(), m.self, m.cluster), tt.err)
			m.sda.expect(t, tt.disk)
		})
	}
}

// With a timeout of 10 s, a fence can begin until second 24.2. Its write can take the dead time of 12 s.
func TestJoinAwaitsWatchdogFence(t *testing.T) {
	const lastStart, lastWrite = 25, 37
	for name, tt := range map[string]struct {
		off    bool // the setting
		change func(*machine, *fakeVolume)
		second int
	}{
		"after a crash":              {change: func(*machine, *fakeVolume) {}, second: lastWrite},
		"the old key is still there": {change: func(m *machine, _ *fakeVolume) { m.sda.keys = append(m.sda.keys, firstKey(me)) }, second: lastStart},
		"after a clean stop":         {change: func(_ *machine, v *fakeVolume) { v.beats[me] = stopped }},
		"another node has crashed":   {change: func(_ *machine, v *fakeVolume) { v.beats = map[int]beats{other: {}} }},
		"an unreserved disk":         {change: func(m *machine, _ *fakeVolume) { unreserve(m) }},
		"no reservations":            {change: func(m *machine, _ *fakeVolume) { m.sda.readErr = reservation.ErrUnsupported }},
		"unreadable keys":            {change: func(m *machine, _ *fakeVolume) { failDisk(m) }, second: lastWrite},
		"unreadable heartbeats":      {change: func(_ *machine, v *fakeVolume) { v.readErr = unix.EIO }, second: lastWrite},
		"an unreadable volume":       {change: func(_ *machine, v *fakeVolume) { v.openErr = unix.EIO }, second: lastWrite},
		"other data":                 {change: func(_ *machine, v *fakeVolume) { v.openErr = volume.ErrNotOCFS2 }},
		"this boot has a key":        {change: func(m *machine, _ *fakeVolume) { m.register(m.sda) }},
		"this boot has checked the volume": {change: func(m *machine, v *fakeVolume) {
			v.beats[me] = stopped
			checkError(m.t, Join(m.t.Context(), m.self, "sda"), "")
			v.beats[me] = beats{}
		}},
		"a volume was activated later": {second: lastWrite, change: func(m *machine, v *fakeVolume) {
			v.beats[me] = stopped
			checkError(m.t, Join(m.t.Context(), m.self, "sda"), "")
			m.addVolume(m.sda, "sda2").beats[me] = beats{}
		}},
		"no promise":                  {off: true, change: func(*machine, *fakeVolume) {}},
		"no promise, unreadable keys": {off: true, change: func(m *machine, _ *fakeVolume) { failDisk(m) }},
		"no promise, but a note": {
			off:    true,
			change: func(_ *machine, v *fakeVolume) { v.beats[me] = beats{until: -1, fence: volume.Watchdog} },
			second: 12,
		},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			if !tt.off {
				m.configure("O2CB_WATCHDOG_FENCING=10")
			}
			m.volumes["sda"].beats[me] = beats{}
			tt.change(m, m.volumes["sda"])
			checkError(t, Join(t.Context(), m.self, "sda"), "")
			if got := m.second(); got != tt.second {
				t.Errorf("it returns in second %d, want %d", got, tt.second)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// A reserved disk changes while the service restarts, as in a boot.
func TestChangedLogicalVolumes(t *testing.T) {
	const kept = "reserved [0 1 2]"
	shrunk := func(m *machine) { m.sda.risk = reservation.ErrHiddenVolumes }
	otherData := func(m *machine) { m.addVolume(m.sda, "sda2").openErr = volume.ErrNotOCFS2 }
	for name, tt := range map[string]struct {
		before, change func(*machine)
		required       bool
		disk, problem  string
	}{
		"no change":           {change: asIs, disk: kept},
		"free space":          {change: shrunk, disk: "[]", problem: "inactive"},
		"another file system": {change: otherData, disk: "[]", problem: "also holds"},
		"another volume":      {change: func(m *machine) { m.addVolume(m.sda, "sda2") }, disk: kept},
		"a failed read":       {change: func(m *machine) { m.sda.risk = unix.EIO }, disk: kept},
		"the setting is true": {change: shrunk, required: true, disk: kept},
		"it was never full":   {before: shrunk, change: asIs, disk: kept},
		"no LVM": {
			before: func(m *machine) {
				fixture.Write(m.t, m.self.Root, map[string]string{"sys/class/block/sda/dm/uuid": "CRYPT-1"})
			},
			change: otherData, disk: kept,
		},
		"a fenced node": {
			change: func(m *machine) { shrunk(m); m.sda.Unregister(firstKey(third)) },
			disk:   "reserved [0 1]", problem: "mounted a volume of it on third",
		},
		"a foreign key": {
			change: func(m *machine) { shrunk(m); m.sda.keys = append(m.sda.keys, foreignKey) },
			disk:   "reserved [0 1 2 x]", problem: "another program",
		},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			fixture.Write(t, m.self.Root, map[string]string{"sys/class/block/sda/dm/uuid": "LVM-1"})
			m.useSda()
			serve := func(set settings.Settings, until int) Report {
				ctx, cancel := context.WithCancel(t.Context())
				s := New(watch.New(ctx, m.self, m.cluster), new(messages))
				s.OnLostKey = func(string) { t.Error("the node resets") }
				s.Follow(ctx, &set)
				m.runUntil(until)
				report := s.Reports()[0]
				cancel()
				m.runUntil(until + 1)
				return report
			}
			if tt.before != nil {
				tt.before(m)
			}
			serve(settings.Settings{}, 10)
			tt.change(m)
			got := serve(settings.Settings{StorageFencing: tt.required}, 20)
			m.sda.expect(t, tt.disk)
			if !strings.Contains(got.Problem, tt.problem) || (got.Problem == "") != (tt.problem == "") {
				t.Errorf("the state is %s, with the problem %q", got.State, got.Problem)
			}
		})
	}
}

func TestReleaseOnLVM(t *testing.T) {
	for want, risk := range map[string]error{"[0 1 2]": nil, "reserved [0 1 2]": reservation.ErrHiddenVolumes} {
		play(t, want, func(t *testing.T, m *machine) {
			fixture.Write(t, m.self.Root, map[string]string{"sys/class/block/sda/dm/uuid": "LVM-1"})
			m.configure("O2CB_STORAGE_FENCING=true")
			m.register(m.sda)
			m.sda.risk = risk
			v := &diskView{Machine: m.self, disk: m.sda.disk(), cluster: m.cluster, facts: facts{own: key(firstKey(me))}}
			_, err := v.release(t.Context())
			checkError(t, err, "")
			m.sda.expect(t, want)
		})
	}
}

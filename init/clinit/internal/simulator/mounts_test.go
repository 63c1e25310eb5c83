// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/internal/mounts/mountsource"
)

// TestUnequalMounts: node1 has other storage at /srv than the owner, which then dies.
func TestUnequalMounts(t *testing.T) {
	type source = mountsource.Source
	shared := source{UUID: "A", Folder: "/"}
	for name, c := range map[string]struct {
		mount              member.Mount
		standby, takesOver bool
		lasts              time.Duration // until the death
	}{
		"equal":          {member.Mount{Source: shared}, true, true, time.Minute},
		"unknown UUID":   {member.Mount{Source: source{Folder: "/"}}, true, true, time.Minute},
		"read-only":      {member.Mount{Source: source{UUID: "A", Folder: "/", ReadOnly: true}}, false, true, time.Minute},
		"another folder": {member.Mount{Source: source{UUID: "A", Folder: "/b"}}, false, true, time.Minute},
		"a proven copy":  {member.Mount{Source: shared, Absent: []string{"node0"}}, false, false, 6 * time.Minute},
		"maybe a copy":   {member.Mount{Source: shared, Absent: []string{"node0"}}, false, true, time.Minute},
		"another volume": {member.Mount{Source: source{UUID: "B", Folder: "/"}}, false, false, time.Minute},
		"a local disk":   {member.Mount{Source: source{Local: "ext4"}}, false, false, time.Minute},
	} {
		for _, group := range []string{"g0", "g1"} {
			t.Run(name+"/"+group, func(t *testing.T) {
				w := newWatched(t, 1, 2)
				w.group = group
				for i, m := range []member.Mount{{Source: shared, Absent: []string{"node1"}}, c.mount} {
					d := w.nodes[i].daemon
					d.post(func() { d.placement.SetChecks(placement.Checks{Mounts: map[string]member.Mount{"/srv": m}}) })
				}
				w.expectUntouched(func() { w.with(c.lasts) })
				if ready, blocked := w.nodes[0].daemon.placement.Standby("g0"); len(ready) > 0 != c.standby {
					t.Fatalf("ready: %v, blocked: %v", ready, blocked)
				}
				w.powerOff(0, "a power cut", time.Hour)
				w.with(5 * time.Minute)
				if !c.takesOver {
					w.expectOn(-1)
					d := w.nodes[1].daemon
					d.post(func() { d.placement.Clear(group) })
					w.with(longestMove)
				}
				w.expectOn(1)
			})
		}
	}
}

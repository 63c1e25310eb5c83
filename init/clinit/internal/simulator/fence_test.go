// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// TestStartWaitsForFence: a group does not start while the fence fails, also after the death of the waiting daemon. Each
// node says why.
func TestStartWaitsForFence(t *testing.T) {
	w := newWatched(t, 1, 3)
	w.with(5 * time.Second)
	w.expectOn(0)
	w.fenceError = "the disk refuses"
	w.powerOff(0, "a power cut", time.Hour)
	for round := range 2 {
		if round > 0 {
			w.killDaemon(&w.nodes[1], 5*time.Second)
		}
		w.with(5 * time.Minute)
		if w.runs(0) >= 0 {
			t.Fatalf("the group runs on node%d", w.runs(0))
		}
		for i := 1; i < len(w.nodes); i++ {
			d := w.nodes[i].daemon
			_, state := d.placement.Status(d.here(0))
			if trouble := d.placement.Outcome(d.here(0)).Trouble; state != group.Waiting || !strings.Contains(trouble, "cannot start") {
				t.Errorf("node%d has the group %s, with the trouble %q", i, state, trouble)
			}
		}
	}
	if volumes := w.nodes[1].daemon.member.plan.Volumes["g0"]; !slices.Equal(volumes, []string{"/srv"}) {
		t.Errorf("the fence is for the volumes %q", volumes)
	}

	w.fenceError = ""
	for i := 1; i < len(w.nodes); i++ {
		for g := range localGroup {
			w.nodes[i].daemon.member.update(g, func(v *member.Group) {
				v.Unfenced = false
				v.FenceError = ""
			})
		}
	}
	w.with(longestMove)
	w.expectAll("the fence")
}

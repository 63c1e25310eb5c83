// SPDX-License-Identifier: Apache-2.0

package await

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// restarted answers when the stop of a restart has ended, or cannot begin.
func (w *Wait) restarted(g engine.Group) *Result {
	placed, inCluster := w.p.Group(g.Name)
	result, ended := w.p.RestartResult(w.ID)
	switch obstacle := w.p.Obstacle(g); {
	case ended && result.State == "":
		// The owner has refused the restart.
		return refuse(Impossible, "%s", result.Why)
	case ended:
		return &Result{State: group.State(result.State), Node: placed.Holder, Why: result.Why}
	case !inCluster:
		// A local group depends on no other node, so keep waiting.
	case slices.Contains(w.p.View().Hung, placed.Holder):
		return w.refuseHung(placed.Holder)
	case w.HasTimeout:
		// Another command can still resolve the cases below, and the client has its own limit.
	case w.absent(placed.Holder) && w.persists("absent"):
		return refuseAbsent(placed.Holder)
	case obstacle != "" && w.persists(obstacle):
		return refuse(Impossible, "%s", obstacle)
	}
	return nil
}

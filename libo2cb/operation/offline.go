// SPDX-License-Identifier: Apache-2.0

package operation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/plan"
)

// NeedsOfflineError reports that the running cluster differs from the configuration in a way that
// the kernel cannot change while the cluster is online.
type NeedsOfflineError struct {
	Cluster string
	Steps   []plan.Step // the steps that need it offline
}

// Error returns one line with the steps and what to do.
func (e *NeedsOfflineError) Error() string {
	steps := make([]string, len(e.Steps))
	needs := map[plan.Need]bool{}
	for i, s := range e.Steps {
		steps[i] = s.String()
		needs[s.Needs] = true
	}
	why, fix := "it needs to be offline", fmt.Sprintf("o2cb_ctl offline %s, then online again", e.Cluster)
	switch {
	case slices.ContainsFunc(e.Steps, plan.Step.AllNodes):
		fix = "nodes that differ in this do not connect, so change it on all nodes together: o2cb_ctl offline " + e.Cluster + " on each, then o2cb_ctl online on each"
	case len(needs) == 1 && needs[plan.PeerDown]:
		why, fix = "that node is connected", "take the node offline there first"
	case len(needs) == 1 && needs[plan.Unmount]:
		why, fix = "it is in use", "unmount its volumes and end the programs with locks first"
	}
	return fmt.Sprintf("cluster %s cannot be changed now, because %s: %s; %s", e.Cluster, why, strings.Join(steps, "; "), fix)
}

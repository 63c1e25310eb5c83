// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"cmp"
	"context"

	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// labeling is the task of giving an SELinux label to a volume that a node has mounted already. A new mount gets its
// label from machine.StepMount.
type labeling struct {
	node *node
	machine.Labeling
}

// missingLabels returns a labeling for each node on which a mount point has no label. If another node sees one, an
// administrator has set it there. It is on the disk already, and the default must not replace it.
func missingLabels(nodes []*node, path string) (missing []labeling) {
	want := machine.Labeling{Path: path}
	for _, n := range nodes {
		if label := n.facts.SELinuxLabels[path]; !lsm.IsUnlabeled(label) {
			want.Label = cmp.Or(want.Label, label)
		}
	}
	for _, n := range nodes {
		if lsm.IsUnlabeled(n.facts.SELinuxLabels[path]) {
			missing = append(missing, labeling{n, want})
		}
	}
	return missing
}

// checkOldSockets adds a problem for each member that the new node would connect to, and whose listening socket is
// old in the sense of [lsm.OldListener]. A service that runs on that member could then crash it. A node connects to
// the nodes with lower numbers.
func checkOldSockets(members []*node, added *node, found *Problems) {
	for _, n := range members {
		if n.facts.OldSocket && n.number < added.number {
			found.Add(n.name, lsm.OldListener.Problem(), lsm.OldListener.Fix())
		}
	}
}

func addLabelSteps(steps []Step, labelings []labeling) []Step {
	for _, l := range labelings {
		steps = AddStep(steps, l.node.name, "give the folder "+l.Path+" an SELinux label")
	}
	return steps
}

func setLabels(ctx context.Context, labelings []labeling) error {
	for _, l := range labelings {
		if err := do(ctx, []*node{l.node}, machine.StepLabel, l.Labeling); err != nil {
			return err
		}
	}
	return nil
}

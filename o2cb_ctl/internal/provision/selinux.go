// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// labeling gives a volume that a node has mounted already its SELinux label. A new mount gets it from machine.StepMount.
type labeling struct {
	node *node
	path string
}

// missingLabels returns a labeling for each of these mount points that has no label on the node.
func missingLabels(n *node, paths ...string) (missing []labeling) {
	for _, path := range paths {
		if slices.Contains(n.facts.Unlabeled, path) {
			missing = append(missing, labeling{n, path})
		}
	}
	return missing
}

func addLabelSteps(steps []Step, labelings []labeling) []Step {
	for _, l := range labelings {
		steps = addStep(steps, l.node, "give the folder "+l.path+" an SELinux label")
	}
	return steps
}

func setLabels(ctx context.Context, labelings []labeling) error {
	for _, l := range labelings {
		if err := do(ctx, []*node{l.node}, machine.StepLabel, l.path); err != nil {
			return err
		}
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/internal/lsm"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// On some machines an AppArmor profile forbids lsblk to use the network. If lsblk needs a cluster lock there, the
// kernel's request is denied, and the node can crash. This file adds the missing rule to that profile.

// confiningLsblk returns the nodes that lsblk can crash because of its AppArmor profile.
func confiningLsblk(nodes []*node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n.facts.Lsblk == nil })
}

// addLsblkSteps describes what allowLsblk does.
func addLsblkSteps(steps []Step, nodes []*node) []Step {
	for _, n := range nodes {
		if n.facts.Lsblk.Repairable() {
			steps = addStep(steps, n, `add "`+lsm.SendRule+`" to `+lsm.LsblkLocalFile+
				" and reload that AppArmor profile, so that lsblk -f cannot crash the node")
		}
	}
	return steps
}

// allowLsblk adds the rule on each node whose profile can be repaired. For the other nodes, and for those where the
// repair fails, it leaves a warning. It must run before the first mount.
func (s *session) allowLsblk(ctx context.Context, nodes []*node) error {
	failures := make([]string, len(nodes)) // by node: why the rule was not added, or ""
	err := each(nodes, func(n *node) (err error) {
		if n.facts.Lsblk.Repairable() {
			failures[slices.Index(nodes, n)], err = call(ctx, n, machine.StepAllowLsblk, *n.facts.Lsblk)
		}
		return err
	})
	for i, n := range nodes {
		const warning = "Warning: " + lsm.LsblkProblem + ". "
		switch profile := n.facts.Lsblk; {
		case failures[i] != "":
			s.leave(n, warning+"The rule against that was not added: "+failures[i]+". Correct that, and type there:",
				profile.Command())
		case profile.File == "", profile.DeniedIn != "":
			s.leave(n, warning+"To prevent that, "+profile.Fix()+".")
		case !profile.Repairable():
			s.leave(n, warning+"To prevent that, type there:", profile.Command())
		}
	}
	return err
}

// SPDX-License-Identifier: Apache-2.0

package provision

// offerAppArmorRule leaves a command for each node that a confined program can crash. The installation has added the
// rule where it could. A rule that also allows connections needs the administrator's consent.
func (s *session) offerAppArmorRule(nodes []*node) {
	for _, n := range nodes {
		if denial := n.facts.AppArmor; denial != nil {
			s.leave(n, "Warning: "+denial.Problem()+"; "+denial.Advice()+", type there:", denial.Command())
		}
	}
}

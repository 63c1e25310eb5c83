// SPDX-License-Identifier: Apache-2.0

package board

// Stored returns the latest desired state of a group on this node's disk. The cluster may have a newer one.
//
// The disk has two copies: the last state that another node has stored too (Replicated), and one that was set here and
// may not have reached another node (Pending). The higher serial is the newer one.
func (s *Store) Stored(group string) (DesiredState, error) {
	c, err := s.load(group)
	if c.Pending.Serial > c.Replicated.Serial {
		return c.Pending, err
	}
	return c.Replicated, err
}

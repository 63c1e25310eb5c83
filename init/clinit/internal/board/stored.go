// SPDX-License-Identifier: Apache-2.0

package board

// Stored returns the latest wish for a group on this node's disk. The cluster may have a newer one.
//
// The disk has two copies: the last wish that another node has stored too (Replicated), and one that was set here and
// may not have reached another node (Pending). The higher serial is the newer one.
func (w *Wishes) Stored(group string) (Wish, error) {
	c, err := w.load(group)
	if c.Pending.Serial > c.Replicated.Serial {
		return c.Pending, err
	}
	return c.Replicated, err
}

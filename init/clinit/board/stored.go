// SPDX-License-Identifier: Apache-2.0

package board

// Stored returns the latest wish for a group on this node's disk. The cluster may have a newer one.
func (w *Wishes) Stored(group string) (Wish, error) {
	c, err := w.load(group)
	if c.Pending.Serial > c.Replicated.Serial {
		return c.Pending, err
	}
	return c.Replicated, err
}

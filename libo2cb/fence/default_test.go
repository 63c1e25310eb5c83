// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"
	"time"
)

// TestDefault: with empty settings, a disk is reserved once all nodes have keys, and a dead node loses its key. After
// the disk was cleared, the reservation does not return without that node, which may come back with ocfs2-tools.
func TestDefault(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(3, false, "sda")
		for _, n := range w.nodes {
			n.settings = ""
		}
		w.nodes[2].settings = switchedOff
		w.start(func(*node) []string { return []string{"sda"} })
		a, c := w.nodes[0].boot, w.nodes[2].boot
		expect := func(when string, state State, missing int) {
			d := a.status().Disks[0]
			w.expect(d.State == state && len(d.Missing) == missing && d.Losses == 0 && d.Problem == "", "%s: %+v", when, d)
		}
		expect("beside a node without a key", Waiting, 1)

		c.configure("O2CB_STORAGE_FENCING=\n")
		time.Sleep(10 * time.Second)
		expect("with all keys", Protected, 0)

		c.powerCut()
		time.Sleep(2 * time.Minute)
		expect("after a death", Protected, 1)

		w.do(func() { clear(w.disks[0].keys); w.disks[0].reserved = false })
		time.Sleep(time.Minute)
		expect("after it was cleared", Waiting, 1)
	})
}

// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestTrap shows that libvirt alone starts a guest on two hosts, and that Guest.Inspect finds the lost writes.
// Before that, the same check passes after a migration.
func TestTrap(t *testing.T) {
	rig.Soak(t)
	h := virt.Start(t, virt.Debian12, 2)
	alpha, beta := h.Node(0), h.Node(1)
	booted.Together(t, h.Nodes(), "o2cb_ctl libvirt disable")
	g := h.NewGuest(t, "vm1")
	g.Define(t, alpha, beta)
	alpha.MustRun("virsh", "start", g.Name)
	g.AwaitWrites(t, alpha)
	alpha.MustRun("virsh", "migrate", "--live", g.Name, virt.URI(beta))
	g.AwaitWrites(t, beta)
	g.Shutdown(t, beta)
	g.Verify(t, beta)
	g.WantBoots(t, 1)

	for _, n := range h.Nodes() {
		n.MustRun("virsh", "start", g.Name)
		g.AwaitWrites(t, n)
	}
	for _, n := range h.Nodes() {
		n.MustRun("virsh", "destroy", g.Name)
	}
	r := g.Inspect(t, alpha)
	t.Logf("after two starts: %+v", r)
	if r.Lost == 0 {
		t.Error("two instances wrote, and no record is lost")
	}
}

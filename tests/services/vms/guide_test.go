// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

const page = "docs/virtual-machines.md"

// TestLibvirtGuide types docs/virtual-machines.md on Debian 12. The guest boots once, and keeps all its writes
// through a refused start, a migration by virsh, its adoption by clinit and a migration by clinit.
func TestLibvirtGuide(t *testing.T) {
	h := virt.Machines(t, virt.Debian12, 2)
	booted.Init(t, h.Nodes(), h.Disk(0))
	alpha, beta := h.Node(0), h.Node(1)
	g := h.NewGuest(t, "vm1")
	g.Define(t, alpha)
	p := booted.Read(t, page, map[string][]*lab.Node{"on every node": h.Nodes(), "on alpha": {alpha}, "on beta": {beta}})
	for _, b := range p.Blocks {
		p.Type(t, b)
		switch {
		case t.Failed():
			t.FailNow()
		case strings.Contains(b.Text, "virsh start"):
			g.AwaitWrites(t, alpha)
			typeRefusedStart(t, beta)
		case strings.Contains(b.Text, "virsh migrate"):
			g.AwaitWrites(t, beta)
		}
	}
	g.AwaitWrites(t, alpha)
	alpha.MustRun("clinit", "remove", g.Name)
	g.Verify(t, beta)
	g.WantBoots(t, 1)
}

// typeRefusedStart types the command that the page shows with its error.
func typeRefusedStart(t *testing.T, n *lab.Node) {
	t.Helper()
	shown, err := guide.Section(page, "1. Allow one host at a time")
	if err != nil || len(shown) != 2 {
		t.Fatalf("%s shows %q, want a command and its error: %v", page, shown, err)
	}
	command, want := strings.TrimPrefix(shown[0], "# "), strings.TrimPrefix(shown[1], "error: ... ")
	r := n.Shell(command)
	if r.Status == 0 || !strings.Contains(r.Stderr, want) {
		t.Fatalf("%s: status %d, want the error %q", command, r.Status, want)
	}
}

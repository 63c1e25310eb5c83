// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

const page = "docs/virtual-machines.md"

// TestLibvirtGuide types docs/virtual-machines.md on Debian 12. The guest keeps all its writes through a refused start,
// a migration by virsh, its adoption by clinit, a migration by clinit, and a restart after a snapshot.
func TestLibvirtGuide(t *testing.T) {
	h := virt.Machines(t, virt.Debian12, 2)
	booted.Init(t, h.Nodes(), h.Disk(0))
	alpha, beta := h.Node(0), h.Node(1)
	g := h.NewGuest(t, "vm1", "cache='writeback'", "cache='none'")
	g.Define(t, alpha)
	base, backedUp := g.Image, 0
	p := booted.Read(t, page, map[string][]*lab.Node{"on every node": h.Nodes(), "on alpha": {alpha}, "on beta": {beta}}, "vda", "hda")
	for _, b := range p.Blocks {
		p.Type(t, b)
		switch {
		case t.Failed():
			t.FailNow()
		case strings.Contains(b.Text, "virsh start"):
			g.AwaitWrites(t, alpha)
			typeRefusedStart(t, alpha)
			beta.MustShell(failingProgram)
			beta.MustShell("lsattr " + g.Image + " | grep '^-*S'")
		case strings.Contains(b.Text, "virsh migrate"):
			g.AwaitWrites(t, beta)
		case strings.Contains(b.Text, "clinit add"):
			g.AwaitWrites(t, alpha)
			g.WantBoots(t, 1)
			backedUp = len(g.Events(virt.Wrote))
		case strings.Contains(b.Text, "backup-begin"):
			alpha.MustShell(snapshot + "top")
			g.AwaitWrites(t, alpha)
			beta.MustShell(`sed -i "s/cache='none'/& io='native'/" /etc/clinit/vm1.xml && clbuild --yes`)
			alpha.MustShell("clinit --wait vm1 stop && clinit --wait move vm1 beta && clinit --wait vm1 run")
			g.AwaitWrites(t, beta)
			beta.MustShell(`virsh dumpxml vm1 | grep "io='threads'"`)
			alpha.MustShell("clinit --wait vm1 stop")
			g.Image = virt.Volume + "/vm1.top"
			g.Verify(t, beta)
		}
	}
	rig.Until(t, "the restored guest boots", func() bool { return len(g.Events(virt.Booted)) == 3 })
	alpha.MustRun("clinit", "remove", g.Name)
	g.Image = base
	if r := g.Inspect(t, beta); r.Lost == 0 || r.Acknowledged-r.Lost < backedUp || r.Corruptions > 0 {
		t.Errorf("after the restore: %+v, want the first %d writes, and not those after the snapshot", r, backedUp)
	}
}

// failingProgram gives the hook XML that its program cannot read. Only the guest on the volume is refused. Without any
// XML, a start is refused too.
const failingProgram = `prepare() { printf "<disk type='file'>\n<source file='$1'/>\n" | /etc/libvirt/hooks/qemu.d/o2cb vm2 prepare begin -; }
	prepare /etc/hostname && ! prepare /srv/data/vm1.qcow2 && test $(stat -c %a /srv/data/vm1.qcow2) = 600 &&
	! /etc/libvirt/hooks/qemu.d/o2cb vm2 prepare begin - </dev/null && /etc/libvirt/hooks/qemu.d/o2cb vm2 reconnect begin - </dev/null`

// typeRefusedStart types the command that the page shows with its error.
func typeRefusedStart(t *testing.T, n *lab.Node) {
	t.Helper()
	shown, err := guide.Section(page, "1. Start a guest")
	if err != nil || len(shown) != 2 {
		t.Fatalf("%s shows %q, want a command and its error: %v", page, shown, err)
	}
	command, want := strings.TrimPrefix(shown[0], "# "), strings.TrimPrefix(shown[1], "error: ... ")
	r := n.Shell(command)
	if r.Status == 0 || !strings.Contains(r.Stderr, want) {
		t.Fatalf("%s: status %d, want the error %q", command, r.Status, want)
	}
}

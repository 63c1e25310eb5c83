// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestPackageUpgrade: a guest runs on a volume whose disk comes from clnbd. The three machines get today's package over
// the last release, one at a time. The guest keeps writing, keeps its lock, and loses nothing.
func TestPackageUpgrade(t *testing.T) {
	rig.Soak(t) // CI has boot.TestLiveUpgrade and distributions.TestRPMUpgrade, without a guest and a disk
	t.Run("deb", func(t *testing.T) { upgradeHosts(t, ".deb", rig.Deb(t), "dpkg --install") })
	t.Run("rpm", func(t *testing.T) {
		upgradeHosts(t, ".rpm", rig.RPM(t), "rpm --dbpath /opt/rpm --nodeps --force --upgrade")
	})
}

func upgradeHosts(t *testing.T, extension, today, installer string) {
	h := virt.WithoutPackage(t, virt.Debian12, 3)
	hosts, server := h.Nodes()[:2], h.Node(2)
	install := func(n *lab.Node, file string) {
		n.Push(file, "/root/package"+extension)
		n.MustShell(installer + " /root/package" + extension)
	}
	released := rig.BuildRelease(t, rig.LastRelease(t)).Package(t, extension)
	for _, n := range h.Nodes() {
		install(n, released)
	}
	server.MustShell(fmt.Sprintf("echo 'server data 10809 %s --allow %s,%s' >/etc/clnbd.conf && systemctl start clnbd",
		h.Disk(0), hosts[0].Addr(), hosts[1].Addr()))
	booted.Together(t, hosts, "echo 'client data /dev/nbd0 "+server.Addr()+" 10809' >/etc/clnbd.conf && systemctl start clnbd && clnbd status")
	virt.Form(t, hosts, "/dev/nbd0")
	r := &hookRig{t, h, hosts[0], hosts[1], h.NewGuest(t, "vm1")}
	r.g.Define(t, hosts...)
	r.start(r.alpha)

	for _, n := range []*lab.Node{r.alpha, server, r.beta} {
		install(n, today)
		booted.Together(t, hosts, "clnbd status")
		r.g.AwaitWrites(t, r.alpha)
		r.heldBy(r.alpha)
	}
	r.g.WantBoots(t, 1)
	r.g.Shutdown(t, r.alpha)
	r.g.Verify(t, r.beta)
}

// SPDX-License-Identifier: Apache-2.0

package guide_test

import (
	"os"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestNFSHazards: clinit add refuses the hazards of hanfs(8), and finds none on a clean Debian.
func TestNFSHazards(t *testing.T) {
	rig.Soak(t)
	if os.Getuid() != 0 {
		t.Skip("a clean Debian needs root")
	}
	c := booted.Machines(t, "bookworm-systemd-installed", 2, prepareMachine, lab.Names("alpha", "beta"), lab.Disk("data", "192M"))
	o := operator{T: t, alpha: c.Node(0), beta: c.Node(1), both: c.Nodes()}
	rig.Trust(o.alpha, o.beta)
	booted.Together(t, o.both, "apt-get -qq install nfs-kernel-server /root/o2cb_*.deb && systemctl disable --now nfs-server")
	o.says("o2cb_ctl init web alpha beta --disk "+c.Disk(0)+" --erase "+c.Disk(0)+" && mkdir -m 777 /srv/data/home", 0)
	booted.Together(t, o.both, "mount -o remount,sync,commit=1 /srv/data")
	add := func(clients, state string) string {
		return "o2cb_ctl hanfs sample --address 10.9.0.8 --export '/srv/data/home " + clients + "' --state /srv/data/" + state +
			" >/etc/hanfs/nfs.conf && clinit add nfs --nfs"
	}
	const network = "10.9.0.0/24(rw,fsid=0)"
	o.says(add(network, "home"), 1, "is or contains the export")
	o.says(add(network, "home/.hanfs"), 1, "chmod go-w /srv/data/home")
	o.says(add("10.9.0.0/24 rw", ".hanfs"), 1, "is an option, not a client")
	o.says(add("10.9.0.0/24(rw,sec=krb5)", ".hanfs"), 1, "needs gssproxy or rpc.svcgssd")
	o.says(add(network, ".hanfs")+" && hanfs check nfs", 0)
}

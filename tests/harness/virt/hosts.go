// SPDX-License-Identifier: Apache-2.0

package virt

import (
	"os"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// The releases that the hosts can have.
const (
	Debian12 = "bookworm"
	Debian13 = "trixie"
)

// Volume is where the hosts mount the shared disk.
const Volume = "/srv/data"

var names = []string{"alpha", "beta", "gamma", "delta"}

// prepare runs before the first boot with systemd. libvirt starts each QEMU program once to ask for its
// features, which takes seconds, so only one is left. With D-Bus, libvirt puts each guest into a scope of systemd,
// as on a real host.
const prepare = rig.FewGenerators + `
rm -f /usr/bin/qemu-system-i386 /etc/systemd/system/dbus.socket /etc/systemd/system/dbus.service
mkdir -p ` + Volume

const installPackage = "\ndpkg -i /root/o2cb_*.deb >/dev/null"

// Hosts are machines with libvirt. Their names are alpha, beta, gamma and delta.
type Hosts struct {
	*lab.Cluster
}

// Start boots count hosts that form a cluster with the default timeouts, and mount Volume now and at each boot.
// Root can log in from each to the others. They have the hook, and clinit is not enabled.
func Start(t *testing.T, release string, count int, options ...lab.Option) *Hosts {
	t.Helper()
	h := Machines(t, release, count, options...)
	Form(t, h.Nodes(), h.Disk(0))
	return h
}

// Machines is Start without the cluster and the volume.
func Machines(t *testing.T, release string, count int, options ...lab.Option) *Hosts {
	t.Helper()
	return machines(t, release+"-systemd-libvirt", prepare+installPackage, count, options...)
}

// WithoutPackage is Machines before our package is installed. The hosts also have rpm.
func WithoutPackage(t *testing.T, release string, count int) *Hosts {
	t.Helper()
	return machines(t, release+"-systemd-libvirt-rpm", prepare, count)
}

func machines(t *testing.T, root, script string, count int, options ...lab.Option) *Hosts {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("a clean Debian needs root")
	}
	options = append([]lab.Option{lab.Names(names[:count]...), lab.Disk("data", "512M")}, options...)
	c := booted.Machines(t, root, count, script, options...)
	booted.Trust(t, c.Nodes())
	return &Hosts{c}
}

// Form makes a cluster of the nodes, formats the disk, and mounts it on Volume.
func Form(t *testing.T, nodes []*lab.Node, disk string) {
	t.Helper()
	for _, n := range nodes {
		n.WriteFile(rig.ConfigPath, []byte(rig.ConfigOf(nodes, 1)), 0o644)
	}
	booted.Together(t, nodes, "o2cb_ctl configure --no-start --enabled=true --cluster "+rig.Name+" && systemctl restart o2cb")
	nodes[0].MustRun("mkfs.ocfs2", "-q", "-x", "-N", "4", "-J", "size=16M", "-L", "data", "--cluster-stack=o2cb", "--cluster-name="+rig.Name, disk)
	// Tests cut the power, so all that the next boot needs is synced.
	booted.Together(t, nodes, "echo '"+disk+" "+Volume+" ocfs2 _netdev,defaults 0 0' >>/etc/fstab && systemctl daemon-reload && mount "+Volume+" && sync")
}

// PowerOn boots a host that is off, and waits until it has mounted the volume.
func PowerOn(t *testing.T, n *lab.Node) {
	t.Helper()
	booted.Boot(t, n, "systemd")
	booted.Await(t, n, "mountpoint -q "+Volume)
}

// URI returns the address of a host's libvirt, for virsh migrate.
func URI(n *lab.Node) string { return "qemu+ssh://" + n.Name() + "/system" }

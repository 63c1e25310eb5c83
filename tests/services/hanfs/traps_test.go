// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestTraps: what costs clients their locks or shows them old data, and says nothing, is found by
// check or monitor. Where they are not heard the harm is done: so each is needed.
func TestTraps(t *testing.T) {
	c := start(t, 4, strings.Replace(settings, "GRACE=15", "GRACE=10\nINTERVAL=1", 1))
	here, there, client, other := c.Node(0), c.Node(1), c.Node(2), c.Node(3)
	anotherServer(t, here)
	here.WriteFile("/etc/hanfs/node.conf", []byte(strings.Replace(settings, address, there.Addr(), 1)), 0o644)
	refused(t, here, "hanfs check node", "is the address of node "+there.Name())
	here.MustRun("rm", "/etc/hanfs/node.conf")
	traceCalls(here)
	logOrder(t, "start", here, startSteps)
	mount(client)
	first := client.StartSelf("hold", "/mnt/first")
	first.WaitLine("held")

	// Another node writes what is exported.
	there.MustShell("echo old > /srv/data/home/news")
	client.MustShell("grep old /mnt/news")
	there.MustShell("echo new > /srv/data/home/news")
	await(t, client, "grep -q new /mnt/news")

	// Two machines of one name.
	m := monitor(here)
	await(t, here, "grep -q -w "+client.Name()+" /run/hanfs/nfs/names")
	other.MustRun("hostname", client.Name())
	mount(other)
	m.WaitLine("both use the client name Linux NFSv4.2 " + client.Name())
	first.WaitLine("lost")
	other.MustShell("umount /mnt; hostname " + other.Name())

	// Promises that this node alone cannot keep.
	there.MustShell("echo old > /srv/data/home/promised")
	here.MustShell("echo 1 > /proc/sys/fs/leases-enable")
	failed(t, m, "fs.leases-enable is not 0")
	client.MustShell("grep old /mnt/promised")
	there.MustShell("echo new > /srv/data/home/promised")
	time.Sleep(3 * time.Second) // three times as long as the client believes its cache
	if r := client.Shell("grep old /mnt/promised"); r.Status != 0 {
		t.Error("with leases the client reads what another node has written: the monitor need not insist")
	}
	here.MustShell("echo 0 > /proc/sys/fs/leases-enable && hanfs start nfs")

	// Nobody writes down who holds locks.
	second := client.StartSelf("hold", "/mnt/second")
	second.WaitLine("held")
	m = monitor(here)
	here.MustShell("kill -9 $(cat /run/hanfs/nfs/nfsdcld)")
	failed(t, m, "nfsdcld does not run")
	mount(other)
	third := other.StartSelf("hold", "/mnt/third")
	third.WaitLine("held")
	logOrder(t, "stop", here, stopSteps)
	there.MustRun("hanfs", "start", "nfs")
	third.WaitLine("lost")

	// Another name of the server.
	there.MustRun("hanfs", "stop", "nfs")
	here.MustShell("echo SCOPE=$(hostname) >> /etc/hanfs/nfs.conf")
	refused(t, here, "hanfs start nfs", "clients know this server as nfs")
	here.MustRun("hanfs", "start", "--force", "nfs")
	second.WaitLine("lost")
}

// anotherServer has the distribution's own server in the way.
func anotherServer(t *testing.T, n *lab.Node) {
	t.Helper()
	n.MustRun("systemctl", "enable", "nfs-server.service")
	refused(t, n, "hanfs start nfs", "systemctl disable --now nfs-server.service")
	n.MustRun("systemctl", "disable", "nfs-server.service")
	n.MustShell("echo '/srv *(rw)' > /etc/exports")
	refused(t, n, "hanfs start nfs", "/etc/exports has entries: move them to EXPORT lines")
	n.MustShell("echo '# /srv *(rw)' > /etc/exports")
}

// monitor watches the package.
func monitor(n *lab.Node) *lab.Process {
	return n.Start(lab.Command{Args: []string{"sh", "-c", "exec hanfs monitor nfs 2>&1"}, Limit: rig.Patience})
}

// failed waits until a monitor has ended, and expects the reason.
func failed(t *testing.T, m *lab.Process, why string) {
	t.Helper()
	if r := m.Wait(); r.Status != 1 || !strings.Contains(r.Stdout, why) {
		t.Errorf("the monitor has ended with %d, want 1 and %q: %s", r.Status, why, r.Stdout)
	}
}

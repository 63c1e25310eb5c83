// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// nothingLeft fails unless a node has stopped a package completely.
func nothingLeft(t *testing.T, n *lab.Node, name string) {
	t.Helper()
	const look = "cat /proc/fs/nfsd/threads /proc/sys/fs/leases-enable; exportfs -s; pgrep -a -r D,R,S,T 'nfsdcld|rpc.mountd|rpc.statd|hanfs-commit|hanfs-sync'; ls -d /run/hanfs/.serving /run/hanfs/"
	if r := n.Shell(look + name); r.Stdout != "0\n1\n" {
		t.Errorf("left of %s is %s", name, r.Stdout)
	}
}

// failedStarts: a start that fails at its last step, or whose daemon ends, says why and leaves nothing running.
func failedStarts(t *testing.T, n *lab.Node) {
	t.Helper()
	n.WriteFile("/etc/hanfs/broken.conf", []byte(strings.Replace(settings, address, address+"/24@eth9", 1)), 0o644)
	refused(t, n, "hanfs check broken", "no interface eth9")
	refused(t, n, "hanfs start --force broken", "broken does not start")
	nothingLeft(t, n, "broken")

	interruptedStart(t, n)
	portmapper(n)
	longGrace(t, n)
	n.WriteFile("/etc/hanfs/broken.conf", []byte(settings+"NFSV3=yes\n"), 0o644)
	n.MustShell(`printf '[statd]\nport=111\n' >>/etc/nfs.conf`) // rpcbind has that port
	refused(t, n, "hanfs start --force broken", "rpc.statd does not work")
	nothingLeft(t, n, "broken")
	n.MustRun("rm", "/etc/hanfs/broken.conf")
}

// interruptedStart: a signal leaves no server behind whose grace period would end without the clients.
func interruptedStart(t *testing.T, n *lab.Node) {
	t.Helper()
	n.WriteFile("/etc/hanfs/broken.conf", []byte(settings), 0o644)
	wrap(n, "rpc.nfsd", `case "$*" in *-G*) if rm /tmp/interrupt 2>/dev/null; then kill -TERM $PPID; fi ;; esac`)
	refused(t, n, "touch /tmp/interrupt && hanfs start --force broken", "broken does not start")
	nothingLeft(t, n, "broken")
}

// longGrace: the kernel refuses GRACE for NFSv3 locks. They get the longest time that it accepts.
func longGrace(t *testing.T, n *lab.Node) {
	t.Helper()
	n.WriteFile("/etc/hanfs/broken.conf", []byte(strings.Replace(settings, "GRACE=15", "GRACE=300\nNFSV3=yes", 1)), 0o644)
	n.MustRun("hanfs", "start", "--force", "broken")
	if got := n.MustRun("cat", "/proc/sys/fs/nfs/nlm_grace_period").Stdout; got != "240\n" {
		t.Errorf("with GRACE=300 the grace period for NFSv3 locks is %s", got)
	}
	n.MustRun("hanfs", "stop", "broken")
}

// reservedNames: a package can have the name of a file that hanfs keeps for itself.
func reservedNames(t *testing.T, n *lab.Node) {
	t.Helper()
	for _, name := range []string{"nfsd", "leases"} {
		n.MustShell("name=" + name + "; cp /etc/hanfs/nfs.conf /etc/hanfs/$name.conf && hanfs start --force $name && hanfs stop $name && rm /etc/hanfs/$name.conf")
		nothingLeft(t, n, name)
	}
}

// TestFailedStart: a start fails at its last step, and the administrator needs longer than GRACE. The clients keep their locks.
func TestFailedStart(t *testing.T) {
	c := start(t, 3, strings.Replace(settings, "GRACE=15", settingsV3, 1))
	here, there, client := c.Node(0), c.Node(1), c.Node(2)
	for _, n := range c.Nodes() {
		portmapper(n)
		n.MustShell("echo " + address + " nfs >> /etc/hosts")
	}
	here.MustRun("hanfs", "start", "nfs")
	client.MustShell("mkdir /v3 /v4 && mount -t nfs -o vers=3,hard " + address + ":/srv/data/home /v3 && mount -t nfs4 -o vers=4.2,hard " + address + ":/ /v4")
	holders := []*lab.Process{client.StartSelf("hold", "/v3/three"), client.StartSelf("hold", "/v4/four")}
	for _, h := range holders {
		h.WaitLine("held")
	}
	here.MustRun("hanfs", "stop", "nfs")
	there.MustShell("sed -i 's#^ADDRESS=.*#&/24@eth9#' /etc/hanfs/nfs.conf")
	refused(t, there, "hanfs start --force nfs", "no interface eth9")
	there.MustShell("sleep 35; hanfs stop nfs")
	here.MustRun("hanfs", "start", "nfs")
	keepsLocks(t, here, client, "a failed start")
	for _, h := range holders {
		h.Kill(syscall.SIGTERM)
		if r := h.Wait(); r.Status != 0 {
			t.Errorf("a holder: %s%s", r.Stdout, r.Stderr)
		}
	}
}

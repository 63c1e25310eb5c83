// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// leftover is what "systemctl disable --now nfs-server" leaves running on Debian: nfs-server.service only
// wants these daemons. It first makes its database, and hears the kernel once it watches the pipes.
const leftover = `modprobe nfsd
	mountpoint -q /proc/fs/nfsd || mount -t nfsd nfsd /proc/fs/nfsd
	mkdir -p /run/rpc_pipefs /var/lib/nfs/nfsdcld
	mountpoint -q /run/rpc_pipefs || mount -t rpc_pipefs sunrpc /run/rpc_pipefs
	pgrep -x nfsdcld || nfsdcld -p /run/rpc_pipefs -s /var/lib/nfs/nfsdcld
	until ls -l "/proc/$(pgrep -x nfsdcld)/fd" | grep anon_inode:inotify; do sleep 0.1; done
`

// alone starts a node with a package that has no cluster: "hanfs start --force" serves it.
func alone(t *testing.T, settings string, options ...lab.Option) *lab.Node {
	t.Helper()
	n := lab.Start(t, append(options, lab.Nodes(1), lab.BootLimit(patience), lab.RunLimit(patience))...).Node(0)
	install(t, n, settings)
	n.MustShell("mount -t tmpfs none /srv/data && mkdir /srv/data/home")
	return n
}

// TestSlowTracker: the kernel waits for nfsdcld for one second and then serves without a list of clients, and rpc.nfsd
// ends with 0. The package does not serve with such a server.
func TestSlowTracker(t *testing.T) {
	n := alone(t, strings.Replace(settings, "*(", "2001:db8::/32(rw) 2001:db8::5 *(", 1))
	// The first call that starts the server halts nfsdcld.
	wrap(n, "rpc.nfsd", `case "$*" in
*--help* | 0) ;;
*)
	if ! [ -e /tmp/halted ]; then
		touch /tmp/halted
		kill -STOP "$(cat /run/hanfs/nfs/nfsdcld)"
		$real "$@"
		status=$?
		kill -CONT "$(cat /run/hanfs/nfs/nfsdcld)"
		exit $status
	fi
	;;
esac`)
	n.MustShell(leftover)
	// What the system's own server is told is not for the package.
	n.WriteFile("/etc/nfs.conf", []byte("[nfsd]\nvers4=n\nscope=other\n[mountd]\nthreads=4\n"), 0o644)
	if r := n.MustRun("hanfs", "start", "--force", "nfs"); !strings.Contains(r.Stderr, "nfsdcld of the system's own NFS server still runs") {
		t.Errorf("hanfs start says nothing of the other nfsdcld: %s", r.Stderr)
	}
	if r := n.MustRun("pgrep", "-c", "-x", "nfsdcld"); r.Stdout != "1\n" {
		t.Errorf("%s nfsdcld run", r.Stdout)
	}
	if r := n.Shell("test -e /tmp/halted && ls -l /proc/$(cat /run/hanfs/nfs/nfsdcld)/fd | grep nfsd/cld"); r.Status != 0 {
		t.Errorf("the server does not ask nfsdcld: %s", n.Shell("dmesg | grep NFSD").Stdout)
	}
	// Habits of people who know NFS, and what an upgrade of nfs-common does.
	n.MustShell("exportfs -r; umount /proc/fs/nfsd && mount -t nfsd nfsd /proc/fs/nfsd")
	if r := n.MustShell("cat /proc/fs/nfsd/threads"); r.Stdout != "8\n" {
		t.Errorf("the server has %s threads", r.Stdout)
	}
	// Networks and addresses as exports(5) has them.
	if r := n.MustRun("exportfs", "-s"); strings.Count(r.Stdout, "2001:db8::") != 2 || strings.Count(r.Stdout, "/srv/data/home") != 3 {
		t.Errorf("exported is %s", r.Stdout)
	}
	m := monitor(n)
	n.MustShell("exportfs -ua")
	m.WaitLine("renewed the exports")
	await(t, n, "exportfs -s | grep 2001:db8::5")
	// monitor ends with the package.
	n.MustRun("hanfs", "stop", "nfs")
	if r := m.Wait(); r.Status != 1 {
		t.Errorf("the monitor has ended with %d", r.Status)
	}
	failedStarts(t, n)
	reservedNames(t, n)
	// Without its volume the directory can still be there.
	n.MustRun("hanfs", "start", "--force", "nfs")
	m = monitor(n)
	n.MustShell("umount -l /srv/data && mkdir -p /srv/data/home")
	failed(t, m, "/srv/data/home is not on its volume any more")
}

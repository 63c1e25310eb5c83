// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"testing"
)

// TestNamespace: a package with a namespace of its own is watched there. The monitor exports its directories again, notices
// a dead daemon, and ends when the package stops.
func TestNamespace(t *testing.T) {
	n := alone(t, strings.Replace(settings, "GRACE=15", "GRACE=10\nINTERVAL=1\nNAMESPACE=yes", 1))
	n.MustRun("hanfs", "start", "--force", "nfs")
	// The namespace needs these as mount points.
	n.MustShell("rm -r /etc/exports /etc/exports.d && hanfs status nfs && hanfs stop nfs && hanfs start --force nfs")
	m := monitor(n)
	inside := "nsenter --net --mount --target $(cat /run/hanfs/nfs/rpc.mountd) "
	n.MustShell(inside + "exportfs -ua")
	m.WaitLine("renewed the exports")
	n.MustShell(inside + "exportfs -s | grep /srv/data/home")
	n.MustShell("kill -KILL $(cat /run/hanfs/nfs/rpc.mountd)")
	failed(t, m, "rpc.mountd does not run")
	failed(t, monitor(n), "has failed: rpc.mountd does not run") // until it is started again

	n.MustRun("hanfs", "start", "--force", "nfs")
	m = monitor(n)
	n.MustShell(inside + "exportfs -ua")
	m.WaitLine("renewed the exports")
	n.MustRun("hanfs", "stop", "nfs")
	failed(t, m, "")
}

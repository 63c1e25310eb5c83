// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// testProcessOne: a leader exits as process 1 of a container that has only /dlm. The node passes its lease on.
// While the sweep is stopped, the verdict names the lease, and the fix frees it. A lease without PassOn is no fault,
// and stays.
func testProcessOne(t *testing.T, c *lab.Cluster) {
	n, other := c.Node(0), c.Node(1)
	wantBusy := func(lease string) {
		t.Helper()
		if r := other.MustRun(locker, "try", "leaders", lease); r.Stdout != "false\n" {
			t.Fatalf("%s has won the lease %s", other.Name(), lease)
		}
	}
	in := container(withRun, "/dlm")
	n.MustShell(in(n, "stay leaders database"))
	n.MustShell(in(n, "pass-on leaders chief"))
	other.MustRun(locker, "pass-on", "leaders", "chief")

	defer stopSweep(n)()
	n.MustShell(in(n, "pass-on leaders boss"))
	wantBusy("boss")
	rig.AwaitProblem(t, n, `lease "boss" in domain "leaders"`)
	rig.TypeFix(t, n, `in domain "leaders"`)
	other.MustRun(locker, "pass-on", "leaders", "boss")
	wantBusy("database")
}

// testProcSubset: without the boot ID, a lease with PassOn works, and any other fails with the setting's name.
func testProcSubset(t *testing.T, n *lab.Node) {
	in := unit("ReadWritePaths=/dlm", "ProcSubset=pid")
	n.MustShell(in(n, "pass-on leaders subset"))
	if r := n.Shell(in(n, "stay leaders subset")); r.Status == 0 || !strings.Contains(r.Stdout, "ProcSubset=pid") {
		t.Errorf("a lease without PassOn: %+v", r)
	}
}

// stopSweep stops the process that passes leases on, until resume is called.
func stopSweep(n *lab.Node) (resume func()) {
	n.MustShell("pkill -STOP -x o2cb-sweep")
	return func() { n.MustShell("pkill -CONT -x o2cb-sweep") }
}

// testHungSweep: systemd restarts o2cb-fence without waiting for a sweep that cannot end.
func testHungSweep(t *testing.T, n *lab.Node) {
	n.MustShell(`set -e; old=$(pgrep -x o2cb-sweep)
		test -z "$(grep o2cb-fence /proc/$old/cgroup)"
		kill -STOP $old
		timeout 9 systemctl restart o2cb-fence
		kill -CONT $old
		echo $old >/tmp/old-sweep`)
	rig.Await(t, n, "only the new sweep runs", `new=$(pgrep -x o2cb-sweep) && test "$new" -ne $(cat /tmp/old-sweep)`, "ps -ef")
}

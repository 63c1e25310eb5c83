// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// testProcessOne: a leader exits as process 1 of a container that has only /dlm. The verdict names its
// lease, and the fix frees it. A lease without PassOn is no fault, and stays.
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

// SPDX-License-Identifier: Apache-2.0

package users

import (
	"flag"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "6") // guests that mostly wait; the command line has its own
	lab.Main(m, map[string]func([]string) int{"day": playDay, "act": playAct, "measure": measure,
		"fcntl": playFcntl, "lease": playLease, "as-nobody": playAsNobody})
}

// end ends processes and what they have started.
func end(processes ...*lab.Process) {
	for _, p := range processes {
		p.Kill(unix.SIGKILL)
		p.Wait()
	}
}

func tool(t testing.TB, n *lab.Node, args ...string) lab.Result {
	t.Helper()
	return n.Run(rig.Tool(t, "o2cb_ctl"), args...)
}

// must is tool for what has to succeed.
func must(t testing.TB, n *lab.Node, args ...string) string {
	t.Helper()
	r := tool(t, n, args...)
	if r.Status != 0 {
		t.Fatalf("o2cb_ctl %q: status %d: %s%s", args, r.Status, r.Stderr, r.Stdout)
	}
	return r.Stdout
}

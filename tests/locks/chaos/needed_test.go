// SPDX-License-Identifier: Apache-2.0

package chaos

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// shortcuts leave out what costs time for each lock.
var shortcuts = []fault{
	{"no gate", []piece{
		{"\tif q.gated && q.level == Exclusive {\n", "\tif false {\n"},
		{"\tif !gatedWriter && !isNew && !readsAtGate && b.queues == nil {\n\t\tb.showWaiter()\n\t\treturn b.openLock(false)\n", "\tif true || gatedWriter {\n\t\treturn b.openLock(isNew)\n"},
	}},
	{"no claim", []piece{
		{"\terr = lockfd.SetRange(file.FD, lockfd.Range(unix.F_WRLCK, at, ClaimByte, 1))\n", ""},
	}},
}

// TestNeeded shows that the gate and the claim are needed. Without either, all locks soon hang
// in the kernel, although no program was killed and no node has died.
func TestNeeded(t *testing.T) {
	rig.Soak(t)
	for _, f := range shortcuts {
		t.Run(f.name, func(t *testing.T) {
			outlive(t, cluster, func(tb lab.TB, c *lab.Cluster) { testStuck(tb, c, f) })
		})
	}
}

// testStuck waits until no program gets a lock. Programs that have failed get none either, and nor do
// those on a stalled host. So the nodes must answer meanwhile, and have a thread that waits in the kernel.
func testStuck(tb lab.TB, c *lab.Cluster, f fault) {
	const (
		patience = 10 * time.Minute
		interval = 10 * time.Second
	)
	r := begin(tb, c, build(tb, f), f.name)
	for began := time.Now(); time.Since(began) < patience; {
		operations, waiting := r.recorded(), r.waitingThreads()
		time.Sleep(interval)
		still := slices.DeleteFunc(r.waitingThreads(), func(thread string) bool { return !slices.Contains(waiting, thread) })
		if r.recorded() == operations && len(still) > 0 {
			tb.Logf("stuck within %v, after %d operations:\n%s", time.Since(began).Round(time.Second), operations, strings.Join(still, "\n"))
			return
		}
	}
	tb.Errorf("%d operations on locks in %v, and the locks do not hang in the kernel", r.recorded(), patience)
}

// waitingThreads returns a line for each thread that is in an uninterruptible wait.
func (r *run) waitingThreads() (threads []string) {
	r.tb.Helper()
	for _, g := range r.guests {
		for line := range strings.Lines(g.node.MustRun(installed(r.worker), "waits").Stdout) {
			threads = append(threads, g.node.Name()+": "+strings.TrimSpace(line))
		}
	}
	return threads
}

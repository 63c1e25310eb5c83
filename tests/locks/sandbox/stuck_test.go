// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"encoding/json"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// hold takes a lock until the end of the test.
func hold(n *lab.Node, path string) {
	start(n, "exec 3<>"+path+"; echo held; exec sleep infinity").WaitLine("held")
}

// sleepIn starts a script, and waits until its process sleeps in dlmfs.
func sleepIn(t *testing.T, n *lab.Node, script string) {
	t.Helper()
	stack := start(n, "echo /proc/$$/stack; "+script).WaitLine("stack")
	rig.Await(t, n, script+" sleeps", "grep -q user_dlm_ "+stack+" && ! grep -qF '[ocfs2_dlm]' "+stack, "cat "+stack)
}

// tryOpen begins a script that opens a lock with O_NONBLOCK.
const tryOpen = "exec dd count=0 iflag=nonblock if="

// startOrdinaryWaits makes threads of both nodes sleep for each reason that a live holder can give.
func startOrdinaryWaits(t *testing.T, c *lab.Cluster) {
	t.Helper()
	waiter, holder := c.Node(0), c.Node(1)
	rig.Together(t, c.Nodes(), "mkdir /dlm/ordinary")
	const lock = "/dlm/ordinary/held"
	waiter.MustShell(": <>" + lock)
	hold(holder, "/dlm/ordinary/slow")
	start(waiter, "exec "+locker+" time-out ordinary slow").WaitLine("timed out")
	hold(holder, lock)
	sleepIn(t, waiter, "exec 3<>"+lock)
	sleepIn(t, waiter, tryOpen+lock)
	sleepIn(t, waiter, "exec rm "+lock)
	sleepIn(t, holder, tryOpen+lock)
}

// hang makes calls of locker hang on node 0, each in a domain with the name of the call.
func hang(t *testing.T, c *lab.Cluster, calls ...string) {
	t.Helper()
	path := func(call string) string { return "/dlm/" + call + "/lost-" + call }
	for _, call := range calls {
		for _, n := range c.Nodes() {
			n.MustShell("mkdir /dlm/" + call)
		}
		hold(c.Node(1), path(call)) // the first user becomes the master
	}
	c.Delay(0, 1, 500*time.Millisecond)
	defer c.Heal()
	var hanging []*lab.Process
	for _, call := range calls {
		hanging = append(hanging, start(c.Node(0), "exec "+locker+" hang "+call+" "+path(call)))
	}
	for _, p := range hanging {
		p.WaitLine("hangs")
	}
}

var stuckText = regexp.MustCompile(`in domain "(.*)" is stuck`)

// stuckDomains returns the sorted domains of the stuck requests that a verb of o2cb_ctl reports, and its verdict.
func stuckDomains(t *testing.T, n *lab.Node, verb string) (domains []string, verdict string) {
	t.Helper()
	var report struct {
		Verdict  string
		Problems []struct{ Found string }
	}
	r := n.Shell("o2cb_ctl " + verb + " --json")
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil {
		t.Fatalf("%s: %v: %+v", verb, err, r)
	}
	for _, p := range report.Problems {
		if m := stuckText.FindStringSubmatch(p.Found); m != nil {
			domains = append(domains, m[1])
		}
	}
	slices.Sort(domains)
	return domains, report.Verdict
}

// wantStuck waits until node 0 reports the calls of hang. The ordinary waits are older, and no node may report them.
func wantStuck(t *testing.T, c *lab.Cluster, calls ...string) {
	t.Helper()
	n := c.Node(0)
	for _, verb := range []string{"status", "locks"} {
		var domains []string
		var verdict string
		rig.Poll(rig.Patience, 10*time.Second, func() bool {
			domains, verdict = stuckDomains(t, n, verb)
			return len(domains) >= len(calls)
		})
		if !slices.Equal(domains, calls) || verdict == "healthy" {
			t.Fatalf("%s says %q, with stuck requests in %q, want %q\n%s", verb, verdict, domains, calls, n.BlockedTasks())
		}
	}
	rig.Await(t, n, "locks has the fix", "o2cb_ctl locks unlink | grep 'fix: reboot'", "o2cb_ctl locks unlink")
	if domains, _ := stuckDomains(t, c.Node(1), "status"); domains != nil {
		t.Errorf("the holder's node reports stuck requests in %q", domains)
	}
}

// Debian's kernel has debugfs, which also reveals a blocking request, and each processor has its own clock.
// Then the holder's node dies, and no wait counts as stuck before, during or after the recovery.
func TestStuckWithDebugfs(t *testing.T) {
	rig.Soak(t)
	program := build(t, "./locker")
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"), lab.QEMU(), lab.Processors(2))
	for _, n := range c.Nodes() {
		rig.Install(t, n)
		n.Push(program, locker)
	}
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	rig.Together(t, c.Nodes(), "mkdir /dlm/recovered")
	hold(c.Node(1), "/dlm/recovered/order")
	n := c.Node(0)
	waiter := start(n, "o2cb_ctl lock recovered order true")
	startOrdinaryWaits(t, c)
	hang(t, c, "cancelled", "try", "unlink", "wait")
	wantStuck(t, c, "cancelled", "try", "unlink", "wait")
	rig.AwaitProblem(t, n, `lock "lost-cancelled"`)

	c.Node(1).PowerOff()
	rig.Until(t, "the recovery grants the lock", func() bool {
		if domains, _ := stuckDomains(t, n, "locks"); slices.Contains(domains, "ordinary") || slices.Contains(domains, "recovered") {
			t.Fatalf("during the recovery, requests are stuck in %q", domains)
		}
		select {
		case <-waiter.Done():
			return true
		default:
			return false
		}
	})
	if r := waiter.Wait(); r.Status != 0 {
		t.Errorf("the waiter: %+v", r)
	}
}

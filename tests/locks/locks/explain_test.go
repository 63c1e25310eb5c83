// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// awaitShown waits until the output of o2cb_ctl locks matches the pattern, and returns the submatches.
func awaitShown(t *testing.T, n *lab.Node, pattern string) (match []string) {
	t.Helper()
	shown, want := "", regexp.MustCompile(pattern)
	defer func() { t.Logf("%s# o2cb_ctl locks\n%s", n.Name(), shown) }()
	rig.Until(t, "locks shows "+pattern, func() bool {
		shown = n.Run(rig.Tool(t, "o2cb_ctl"), "locks").Stdout
		match = want.FindStringSubmatch(shown)
		return match != nil
	})
	return match
}

// A program is stopped while it waits in the queue, and blocks a free lock. o2cb_ctl locks leads from the
// node that waits to that program, and its command ends the stall.
func testExplainStopped(t *testing.T, c *lab.Cluster) {
	cs := newClients(t, "explained")
	all := cs.startOnEach(c.Nodes()[:3])
	setContended(c.Nodes()[:3], domain, true)
	for _, p := range all {
		cs.send(p, "lock", "granted")
		cs.send(p, "release", "")
	}
	cs.send(all[0], "lock", "granted")
	cs.send(all[1], "lock", "waiting")
	awaitShown(t, c.Node(1), `explained .*\(in the kernel\) \(first in the queue\)\n`)
	cs.send(all[2], "lock", "waiting")
	pid := awaitShown(t, c.Node(2), `explained .* (\d+) \S+ \(in the kernel\) \(waiting in the queue\)\n`)[1]
	all[2].Kill(syscall.SIGSTOP)
	awaitShown(t, c.Node(2), `explained .*\(waiting in the queue\) \(stopped\)\n`)
	cs.send(all[0], "release", "")
	cs.drain(all[1])
	resume := awaitShown(t, c.Node(2), `explained +- +- +`+pid+` \S+ \(first in the queue\) \(stopped\)\n(?s:.*)process `+pid+` is stopped by a signal.* type: (.*)`)[1]

	var report libo2cb.LockReport
	if err := json.Unmarshal([]byte(c.Node(2).MustRun(rig.Tool(t, "o2cb_ctl"), "locks", "--json", domain).Stdout), &report); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(report.Domains[0].Resources, func(l libo2cb.LockResource) bool {
		return l.Name == cs.lock && len(l.Waiters) == 1 && l.Waiters[0].Queue == "first" && l.Waiters[0].Stopped == "signal" && l.Waiters[0].Resume == resume
	}) {
		t.Errorf("the JSON has %+v", report)
	}
	c.Node(2).MustShell(resume)
	cs.expect("granted", all[2])

	// The holder is in a cgroup whose parent is frozen.
	const cgroup = `'/tmp/cgroup/a\x2db'`
	c.Node(2).MustShell(fmt.Sprintf("mkdir /tmp/cgroup && mount -t cgroup2 none /tmp/cgroup && mkdir -p %s/job && echo %s >%[1]s/job/cgroup.procs && echo 1 >%[1]s/cgroup.freeze", cgroup, pid))
	cs.send(all[0], "lock", "")
	awaitShown(t, c.Node(0), `explained .*\(in the kernel\)(?s:.*)type on the other nodes: o2cb_ctl locks`)
	c.Node(2).MustShell(awaitShown(t, c.Node(2), `explained +exclusive +`+pid+` \S+ \(stopped\)(?s:.*)stopped by a cgroup.* type: (.*)`)[1])
	cs.send(all[2], "release", "")
	cs.drain(all[0])
	cs.stop(all...)
}

// The first waiter times out and is stopped. It keeps the gate, and o2cb_ctl locks shows it, also without Fair.
func testExplainGate(t *testing.T, c *lab.Cluster) {
	rig.Soak(t)
	cs := newClients(t, "explained-gate")
	holder, waiter := cs.start(c.Node(0)), cs.start(c.Node(1))
	cs.send(holder, "lock", "granted")
	cs.send(waiter, "lock", "waiting")
	awaitShown(t, c.Node(1), `explained-gate .*\(in the kernel\)\n`)
	cs.send(waiter, "cancel", "cancelled")
	waiter.Kill(syscall.SIGSTOP)
	awaitShown(t, c.Node(1), `explained-gate .*\(stopped\)`)
	cs.send(holder, "release", "")
	resume := awaitShown(t, c.Node(1), `explained-gate [^(\n]*\(stopped\)(?s:.*)is stopped by a signal.* type: (.*)`)[1]
	cs.send(holder, "lock", "")
	c.Node(1).MustShell(resume)
	cs.drain(holder)
	cs.stop(holder, waiter)
}

// A node dies that has nothing to do with a lock. A new name needs its answer, and o2cb_ctl locks names the node.
func testExplainDeadNode(t *testing.T, c *lab.Cluster) {
	dead := c.Node(2)
	mustSelf(t, dead, "act", "explained", "lock", "release") // it has to be in the domain
	cs := newClients(t, "explained-new")
	p := cs.start(c.Node(0), "fair")
	dead.PowerOff()
	cs.send(p, "lock", "")
	awaitShown(t, c.Node(0), `\(in the kernel\)(?s:.*)\nnode `+dead.Name()+` does not answer`)
}

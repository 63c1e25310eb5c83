// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// A backup reads the files of leases. cp waits for each lock as rsync does, and tar skips a busy one.
func TestBackup(t *testing.T) {
	program := build(t, "./locker")
	c := lab.Start(t, lab.Nodes(3), lab.Disk("data", "64M"))
	for _, n := range c.Nodes() {
		rig.Install(t, n)
		n.Push(program, locker)
	}
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	t.Run("leader", func(t *testing.T) {
		testBackupOfStandbys(t, c, "ends", func(leader *lab.Process) { leader.Kill(syscall.SIGTERM) })
	})
	t.Run("permit", func(t *testing.T) { testBackupOfPermit(t, c) })
	t.Run("dead owner", func(t *testing.T) { testBackupOfDeadOwner(t, c) })
	if rig.Soaking() {
		t.Run("power cut", func(t *testing.T) {
			testBackupOfStandbys(t, c, "dies", func(*lab.Process) { c.Node(0).PowerOff() })
		})
	}
}

func leads(p *lab.Process) bool { return strings.Contains(p.Stdout(), "leads") }

// awaitRefusal waits until a candidate has marked the file of a lease.
func awaitRefusal(t *testing.T, n *lab.Node, path string) {
	t.Helper()
	rig.Await(t, n, "the lease is refused", "test $(stat -c %Y "+path+") = 1", "ls -lAR /dlm")
}

// testBackupOfStandbys: both standbys get the shared level when the leader ends. One of them still becomes the leader.
func testBackupOfStandbys(t *testing.T, c *lab.Cluster, lease string, end func(leader *lab.Process)) {
	candidate, path := "exec "+locker+" lead jobs "+lease, "/dlm/jobs/"+lease
	leader := start(c.Node(0), candidate)
	leader.WaitLine("leads")
	var standbys []*lab.Process
	for _, n := range c.Nodes()[1:] {
		p := start(n, candidate)
		defer p.Kill(syscall.SIGTERM)
		standbys = append(standbys, p)
		awaitRefusal(t, n, path)
		sleepIn(t, n, "exec cp -a "+path+" /tmp")
	}
	rig.AwaitProblem(t, c.Node(1), `waits to read lock "`+lease+`"`)
	if slices.ContainsFunc(standbys, leads) {
		t.Fatal("a standby leads beside the leader")
	}
	end(leader)
	rig.Until(t, "a standby leads", func() bool { return slices.ContainsFunc(standbys, leads) })
	if leads(standbys[0]) && leads(standbys[1]) {
		t.Error("both standbys lead")
	}
}

// testBackupOfPermit: a node without a candidate frees a permit that a backup has read there. While its sweep is
// stopped, it blocks the permit. The waiter's node then says so, and its fix helps.
func testBackupOfPermit(t *testing.T, c *lab.Cluster) {
	const acquire, path = "exec " + locker + " permit pool slot", "/dlm/pool/slot.0"
	n, other := c.Node(0), c.Node(1)
	readFreePermit := func() {
		t.Helper()
		holder := start(n, acquire)
		holder.WaitLine("leads")
		other.MustRun(locker, "try", "pool", "slot.0")
		awaitRefusal(t, other, path)
		holder.Kill(syscall.SIGTERM)
		rig.Await(t, n, "the permit is free", "test ! -e "+path, "o2cb_ctl locks")
		other.MustShell("tar cf /tmp/backup.tar /dlm/pool")
	}
	readFreePermit()
	rig.Await(t, other, "the sweep has freed the permit", "test ! -e "+path, "o2cb_ctl locks")

	defer stopSweep(other)()
	readFreePermit()
	waiter := start(n, acquire)
	defer waiter.Kill(syscall.SIGTERM)
	rig.AwaitProblem(t, n, `lease "slot.0" in domain "pool" has no owner`)
	var fix string
	rig.Until(t, "locks has the fix", func() (found bool) {
		_, fix, found = strings.Cut(n.Shell("o2cb_ctl locks pool | grep fix:").Stdout, "on each other node: ")
		return found
	})
	rig.Together(t, c.Nodes()[1:], strings.TrimSpace(fix))
	waiter.WaitLine("leads")
	n.MustShell("! o2cb_ctl locks pool | grep fix:")
}

// testBackupOfDeadOwner: a lease without PassOn stays with the node of its dead owner, also after all nodes have read it.
func testBackupOfDeadOwner(t *testing.T, c *lab.Cluster) {
	const try = locker + " try jobs database"
	c.Node(0).MustRun(locker, "stay", "jobs", "database")
	for _, n := range c.Nodes()[1:] {
		n.MustShell(try)
		awaitRefusal(t, n, "/dlm/jobs/database")
	}
	wantRefused := func(nodes ...int) {
		t.Helper()
		for _, i := range nodes {
			if r := c.Node(i).MustShell(try); r.Stdout != "false\n" {
				t.Fatalf("node %d has won the lease", i)
			}
		}
	}
	resume1, resume2 := stopSweep(c.Node(1)), stopSweep(c.Node(2))
	rig.Together(t, c.Nodes(), "cp /dlm/jobs/database /tmp")
	wantRefused(0, 1, 2, 1, 2) // the owner's node too, because the others cache the shared level

	// The sweeps free what the backups have left, and nothing more.
	rig.Together(t, c.Nodes(), "test ! -e /dlm/jobs/database || cp /dlm/jobs/database /tmp")
	resume1()
	resume2()
	wantRefused(1, 2, 1, 2)
	c.Node(0).MustRun(locker, "stay", "jobs", "database")
}

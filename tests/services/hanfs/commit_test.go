// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// A committer needs the stock kernel, because User Mode Linux has no nftables for IP.

// slowCommit keeps the journal's timer from saving a change during a test.
const slowCommit = "barrier=1,sync,commit=600"

const (
	committer = "$(cat /run/hanfs/nfs/hanfs-commit)"
	holding   = "grep -q holding /run/hanfs/nfs/commit.state && kill -0 " + committer
)

// stockServer boots one node with a volume, and returns it with the command that mounts the volume. The node is its
// own client, because each emulated machine is slow.
func stockServer(t *testing.T, settings string) (n *lab.Node, mountVolume string) {
	t.Helper()
	c := lab.Start(t, lab.QEMU(), lab.Nodes(1), lab.Disk("data", "64M"), lab.BootLimit(patience), lab.RunLimit(patience))
	n = c.Node(0)
	install(t, n, settings)
	mountVolume = "mkdir -p /srv/data && mount -t ocfs2 -o " + slowCommit + " " + c.Disk(0) + " /srv/data"
	n.MustShell("mkfs.ocfs2 -q -x -M local -J size=4M " + c.Disk(0) + " && " + mountVolume + " && mkdir /srv/data/home")
	return n, mountVolume
}

// TestRenameSurvives: a power cut of the server loses no change that it has acknowledged.
func TestRenameSurvives(t *testing.T) {
	rig.Soak(t)
	n, mountVolume := stockServer(t, settings)
	n.MustShell("hanfs start nfs")
	mount(n)
	n.MustShell("cd /mnt && touch old gone && sync -f /srv/data && mkdir made && rm gone && chmod 600 old && mv old made/new")
	n.PowerOff()
	n.Boot()
	const want = "made/new 600\n"
	if got := n.MustShell(mountVolume + ` && find /srv/data/home -type f -printf '%P %m\n'`).Stdout; got != want {
		t.Errorf("after the power cut the files are %q, want %q", got, want)
	}
}

// TestCostOfCommitter compares the times of a client with the committer and without it.
func TestCostOfCommitter(t *testing.T) {
	rig.Soak(t)
	n, _ := stockServer(t, settings)
	n.MustShell("hanfs start nfs")
	mount(n)
	n.MustShell("mkdir /tmp/small && for i in $(seq 200); do echo $i >/tmp/small/$i; done && touch /mnt/after-grace")
	for _, job := range []struct{ name, script string }{
		{"200 small files", "cp -r /tmp/small $(mktemp -d -p /mnt)"},
		{"200 folders", "cd $(mktemp -d -p /mnt) && mkdir $(seq 200)"},
		{"8 MiB", "dd if=/dev/zero of=/mnt/large bs=1M count=8 conv=fsync"},
	} {
		measure := func(prepare string) time.Duration {
			n.MustShell(prepare)
			began := time.Now()
			n.MustShell(job.script)
			return time.Since(began)
		}
		var with, without time.Duration
		for range 2 {
			with += measure("hanfs start nfs && " + holding)
			without += measure("kill " + committer)
		}
		t.Logf("%s: %v with the committer, %v without: %.2f times", job.name, with/2, without/2, with.Seconds()/without.Seconds())
	}
}

// TestCommitter: neither an upgrade nor a fault of the committer closes a connection, or holds a reply for a whole lease.
func TestCommitter(t *testing.T) {
	rig.Soak(t)
	text := strings.Replace(settings, "GRACE=15", "GRACE=60\nINTERVAL=1", 1)
	n, _ := stockServer(t, text)
	downgrade(n, rig.BuildRelease(t, rig.LastRelease(t)))
	n.MustRun("hanfs", "start", "nfs")
	mount(n)
	n.MustShell("touch /mnt/0")
	const connections = "ss -Htn state established '( dport = 2049 )' | awk '{print $3}'"
	connection := strings.TrimSpace(n.MustShell(connections).Stdout)
	install(t, n, text)
	n.MustShell("hanfs start nfs && " + holding)

	renames := 0
	rename := func(fault string, least time.Duration) {
		t.Helper()
		began := time.Now()
		n.MustShell(fmt.Sprintf("%s && mv /mnt/%d /mnt/%d", fault, renames, renames+1))
		renames++
		took := time.Since(began)
		t.Logf("after %s, a rename takes %v", fault, took)
		const lease = 20 * time.Second
		if took < least || took > lease {
			t.Errorf("want %v to %v", least, lease)
		}
	}
	const syncer = "$(pgrep -P " + committer + ")"
	rename("true", 0)
	rename("kill -STOP "+syncer, 9*time.Second)
	n.MustShell("grep overdue /run/hanfs/nfs/commit.state && kill -CONT " + syncer)
	await(t, n, holding)
	rename("kill -STOP "+committer, 9*time.Second) // no monitor runs, so only the kernel can end this

	m := monitor(n)
	m.WaitLine("restarted hanfs-commit")
	rename("kill -KILL "+syncer, 0)
	m.WaitLine("restarted hanfs-commit: hanfs-sync has ended")
	if now := n.MustShell(connections).Stdout; !strings.Contains(now, connection) {
		t.Errorf("the client's connection was %s and is %s", connection, now)
	}

	// A stop does not wait for a sync that hangs.
	n.MustShell("umount /mnt && pid=" + syncer + " && kill -STOP $pid && hanfs stop nfs && ! pgrep -x -r D,R,S,T hanfs-commit && kill -KILL $pid")
	m.Wait()
}

// TestCommitterVerdict: the verdict is degraded while the committer does not run, and the package stays where it is.
// A kernel without the queue is no reason for that.
func TestCommitterVerdict(t *testing.T) {
	c := start(t, 2, settings+"INTERVAL=1\n")
	here := c.Node(0)
	for _, n := range c.Nodes() {
		n.MustShell("ln -sf o2cb_ctl /usr/sbin/clinit; ln -sf o2cb_ctl /usr/sbin/clstat")
		n.MustShell("o2cb_ctl hanfs sample --table >/etc/cltab; setsid clinit -d >/tmp/clinit.log 2>&1 </dev/null &")
		await(t, here, "pgrep -f '^[^ ]*hanfs monitor'")
	}
	await(t, here, "clstat")
	here.MustShell("hanfs check nfs | grep 'this kernel cannot hold replies'")
	const server = "cat /run/hanfs/nfs/nfsdcld"
	before := here.MustShell(server).Stdout

	// This is what a killed committer leaves. Maintenance keeps the monitor from restarting it.
	here.MustShell("cd /run/hanfs/nfs && touch maintenance && sleep 2 && echo holding >commit.state")
	await(t, here, "clstat | grep 'hanfs-commit does not run'")
	if r := here.Run("clstat"); r.Status != 1 {
		t.Errorf("clstat exits with %d, want 1 for degraded: %s", r.Status, r.Stdout)
	}
	here.MustRun("hanfs", "start", "nfs")
	await(t, here, "clstat")
	if here.MustShell(server).Stdout != before {
		t.Error("the server was restarted")
	}
}

// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestLiveUpgrade: two nodes run Debian's C tools and write to a volume. One gets the last release,
// and the other today's package. The first is upgraded, and both go back. Neither the mounts
// nor the writers notice, and no name that the kernel calls is missing at any time.
func TestLiveUpgrade(t *testing.T) {
	released := rig.BuildRelease(t, rig.LastRelease(t)).Package(t, ".deb")
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "128M"), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Configure(c)
	for _, n := range c.Nodes() {
		prepare(t, n)
		n.MustRun("/etc/init.d/o2cb", "online", rig.Name)
	}
	rig.Format(c)
	const options = "nosuid,noatime,dirsync,intr,commit=7,data=writeback,coherency=buffered,errors=panic,noacl"
	rig.Together(t, c.Nodes(), "mount -t ocfs2 -o "+options+" "+c.Disk(0)+" "+mountAt)
	before := state(c.Node(0))
	ours(t, c.Node(0), false)

	var watchers, writers []*lab.Process
	for _, n := range c.Nodes() {
		watchers = append(watchers, background(n, "watch", "/usr/sbin"))
		writers = append(writers, background(n, "write", mountAt+"/"+n.Name()))
	}
	mounts := mountsOf(c)

	deb := rig.Deb(t)
	install(t, c.Node(0), released)
	ours(t, c.Node(0), true)
	fenceProcess(t, c.Node(0))
	alive(t, c, "with the last release on one node")
	t.Run("refusals", func(t *testing.T) { checkRefusals(t, c.Node(0)) })
	install(t, c.Node(1), deb)
	ours(t, c.Node(1), true)
	isProtected(t, c.Node(1))
	alive(t, c, "with the last release and today's package")
	restartsFence(t, c.Node(0), func() { install(t, c.Node(0), deb) })
	ours(t, c.Node(0), true)
	alive(t, c, "with today's package on both")

	t.Run("reinstallations", func(t *testing.T) {
		n := c.Node(0)
		during := state(n)
		restartsFence(t, n, func() { install(t, n, deb) })
		keepsSettings(t, n)
		n.WriteFile("/etc/default/o2cb", []byte(settings), 0o644) // Debian's postinst wrote its own
		if after := state(n); after != during {
			t.Errorf("reinstalling both packages changed\n%s\nto\n%s", during, after)
		}
		ours(t, n, true)
	})
	t.Run("fence service", func(t *testing.T) { checkFenceScript(t, c.Node(0)) })
	t.Run("the manual", func(t *testing.T) { typeReplacePage(t, c, c.Node(1)) })
	t.Run("unmount and mount", func(t *testing.T) {
		// A third node would see the same: the helper of the one program ends what that of the other began.
		n := c.Node(1)
		stop(t, n, writers[1])
		n.MustRun("umount", mountAt)
		if r := n.MustShell("ls -d /sys/kernel/config/cluster/*/heartbeat/*/ 2>/dev/null || true"); r.Stdout != "" {
			t.Errorf("a heartbeat that the C program began is left: %s", r.Stdout)
		}
		n.MustRun("mount", "-t", "ocfs2", c.Disk(0), mountAt)
	})
	t.Run("failed installation", func(t *testing.T) {
		n := c.Node(1)
		dpkg(n, "--remove", "o2cb")
		n.MustShell("mkdir /usr/share/o2cb && mount -t tmpfs -o nr_inodes=1 none /usr/share/o2cb")
		r := n.Run("dpkg", "--install", filepath.Join(debFolder, filepath.Base(deb)))
		if r.Status == 0 || !strings.Contains(r.Stderr, "No space left") {
			t.Errorf("dpkg ends with %d: %s", r.Status, r.Stderr)
		}
		n.MustShell("umount /usr/share/o2cb; rmdir /usr/share/o2cb")
		if after := state(n); after != before {
			t.Errorf("a failed installation changed\n%s\nto\n%s", before, after)
		}
	})

	dpkg(c.Node(0), "--purge", "o2cb")
	ours(t, c.Node(0), false)
	noFence(t, c.Node(0), "after the removal")
	if after := state(c.Node(0)); after != before {
		t.Errorf("installation and removal changed\n%s\nto\n%s", before, after)
	}
	alive(t, c, "with the C programs again")
	c.Node(0).MustShell("grep -x 'net.ipv4.tcp_wmem = .* 2097152 .*' /etc/sysctl.d/20-o2cb.conf")
	if after := mountsOf(c)[0]; after != strings.Replace(mounts[0], ",errors=", ",barrier=1,errors=", 1) {
		t.Errorf("the mount changed from %q to %q", mounts[0], after)
	}
	stop(t, c.Node(0), writers[0])
	for i, n := range c.Nodes() {
		n.MustRun("umount", mountAt)
		n.MustRun("/etc/init.d/o2cb", "offline", rig.Name)
		watchers[i].Kill(syscall.SIGTERM)
		if r := watchers[i].Wait(); strings.Contains(r.Stdout, "gone ocfs2_hb_ctl\n") || strings.Contains(r.Stdout, "gone mount.ocfs2\n") || r.Stderr != "" {
			t.Errorf("%s was without %s or mount.ocfs2: %s%s", n.Name(), hbCtl, r.Stdout, r.Stderr)
		}
	}
	rig.Undamaged(t, c.Node(0), c.Disk(0))
}

// background starts a program of guest_test.go and waits until it works.
func background(n *lab.Node, role string, args ...string) *lab.Process {
	p := n.StartSelf(role, args...)
	p.WaitLine("ready")
	return p
}

// stop ends a writer, which has lost nothing and written all the time.
func stop(t *testing.T, n *lab.Node, writer *lab.Process) {
	t.Helper()
	writer.Kill(syscall.SIGTERM)
	r := writer.Wait()
	var count, longest int
	if _, err := fmt.Sscan(strings.TrimPrefix(r.Stdout, "ready\n"), &count, &longest); err != nil || r.Status != 0 || count == 0 {
		t.Fatalf("the writer on %s: status %d, %q: %s", n.Name(), r.Status, r.Stdout, r.Stderr)
	}
	t.Logf("%s wrote %d times, at most %d ms apart", n.Name(), count, longest)
}

// alive sees to it that both nodes are in the cluster and serve each other's files.
func alive(t *testing.T, c *lab.Cluster, when string) {
	t.Helper()
	for i, n := range c.Nodes() {
		n.MustRun("o2cb", "cluster-status", rig.Name)
		other := c.Node(1 - i)
		n.MustShell("echo " + n.Name() + " > " + mountAt + "/hello")
		if r := other.MustRun("cat", mountAt+"/hello"); r.Stdout != n.Name()+"\n" {
			t.Errorf("%s: %s reads %q", when, other.Name(), r.Stdout)
		}
	}
}

// mountsOf returns the line of the volume in each node's mountinfo, which has the
// mount's number: another mount has another.
func mountsOf(c *lab.Cluster) []string {
	var lines []string
	for _, n := range c.Nodes() {
		lines = append(lines, n.MustRun("grep", " "+mountAt+" ", "/proc/self/mountinfo").Stdout)
	}
	return lines
}

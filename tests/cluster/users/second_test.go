// SPDX-License-Identifier: Apache-2.0

package users

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestUsers has one pair of nodes for all its parts: a heartbeat takes ten seconds to
// start.
func TestUsers(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	rig.Configure(c) // with the kernel's own patience: no node dies here, but this machine may be busy
	for _, n := range c.Nodes() {
		must(t, n, "online")
	}
	rig.Format(c)
	rig.Heartbeat(t, c)
	for _, part := range []struct {
		name string
		test func(t *testing.T, c *lab.Cluster)
	}{
		{"a lock in another dlmfs", testAnotherMount},
		{"a lock behind an unmounted dlmfs", testUnmounted},
		{"a lock in another root directory", testJail},
		{"a domain that somebody has open", testOpenDomain},
		{"the recipe for locks without root", testLocksWithoutRoot},
		{"file locks on a volume", testFileLocks},
		{"a lock in a container and the last umount", testContainer},
		{"a volume that a user hides", testHidden},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.test(t, c) }) {
			t.FailNow()
		}
	}
}

// holder takes the lock of domain dom on node 0 as a script of root's.
func holder(t *testing.T, c *lab.Cluster, script string) *lab.Process {
	t.Helper()
	script = strings.ReplaceAll(script, "LOCK", rig.Tool(t, "o2cb_ctl")+" lock")
	p := c.Node(0).Start(lab.Command{Args: []string{"sh", "-ec", script}})
	p.WaitLine("held")
	return p
}

// excluded checks that the other node does not get the lock.
func excluded(t *testing.T, c *lab.Cluster) {
	t.Helper()
	// Nothing is left behind in the kernel: an unmount of dlmfs while another node waits
	// for a lock there can crash it.
	r := tool(t, c.Node(1), "lock", "--nonblock", "--grace", "0", "dom", "res", "--", "echo", "granted")
	if r.Status != 1 || r.Stdout != "" {
		t.Errorf("the other node got the lock: status %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
}

// refusesToStop checks that the last heartbeat goes on and the holder is named.
func refusesToStop(t *testing.T, c *lab.Cluster) {
	t.Helper()
	r := tool(t, c.Node(0), "heartbeat", "stop", c.Disk(0))
	if r.Status != 1 || !strings.Contains(r.Stderr, "lock domain dom is used by process") || !strings.Contains(r.Stderr, "with lock res") {
		t.Errorf("stop: status %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	excluded(t, c)
}

// testAnotherMount: each mount of dlmfs is a file system of its own.
func testAnotherMount(t *testing.T, c *lab.Cluster) {
	p := holder(t, c, "mkdir /dlm2; mount -t ocfs2_dlmfs none /dlm2; exec LOCK --mount /dlm2 dom res -- sh -c 'echo held; sleep 1000'")
	refusesToStop(t, c)
	end(p)
	// What nobody holds any more is left with the last heartbeat, there too.
	must(t, c.Node(0), "heartbeat", "stop", c.Disk(0))
	if left := c.Node(0).MustShell("ls /dlm2").Stdout; left != "" {
		t.Errorf("left is %q", left)
	}
	must(t, c.Node(0), "heartbeat", "start", c.Disk(0))
	c.Node(0).MustShell("umount /dlm2")
}

func testUnmounted(t *testing.T, c *lab.Cluster) {
	p := holder(t, c, "exec LOCK dom res -- sh -c 'echo held; sleep 1000'")
	c.Node(0).MustShell("umount -l /dlm")
	if out := must(t, c.Node(0), "locks"); !strings.Contains(out, "res") {
		t.Errorf("locks does not show it: %s", out)
	}
	refusesToStop(t, c)
	end(p)
	must(t, c.Node(0), "load")
}

// testJail: to its process the lock is on another path than the mount table has.
func testJail(t *testing.T, c *lab.Cluster) {
	p := c.Node(0).Start(lab.Command{Args: []string{"unshare", "-m", "sh", "-ec", `mkdir /jail; mount --rbind / /jail; mount --bind /dlm /jail/dlm
		exec chroot /jail ` + rig.Tool(t, "o2cb_ctl") + " lock dom res -- sh -c 'echo held; sleep 1000'"}})
	p.WaitLine("held")
	refusesToStop(t, c)
	end(p)
}

// testOpenDomain: the kernel stays in a domain as long as anybody has its directory, and
// two nodes would get one lock there after the heartbeat has stopped and started. So no
// user comes near it.
func testOpenDomain(t *testing.T, c *lab.Cluster) {
	n := c.Node(0)
	n.MustShell("mkdir -p /dlm/seen")
	const user = "setpriv --reuid=65534 --regid=65534 --clear-groups "
	if r := n.Shell(user + "sh -c 'cd /dlm/seen || exec 3</dlm/seen'"); r.Status == 0 {
		t.Error("a user has the directory of a domain open")
	}
	if out := n.MustShell(user + rig.Tool(t, "o2cb_ctl") + " status --details").Stdout; !strings.Contains(out, "seen") {
		t.Errorf("status of a user does not name the domain: %s", out)
	}
	n.MustShell(user + rig.Tool(t, "o2cb_ctl") + " locks")
	for script, says := range map[string]string{
		"cd /dlm/seen; echo held; exec sleep 1000":                                        "lock domain seen is used by process",
		"exec 3</dlm/seen; echo held; exec sleep 1000":                                    "lock domain seen is used by process",
		"exec unshare -m sh -c 'mount --bind /dlm/seen /mnt; echo held; exec sleep 1000'": "lock domain seen is still joined",
	} {
		n.MustShell("mkdir -p /dlm/seen") // a refused stop has removed it
		p := n.Start(lab.Command{Args: []string{"sh", "-ec", script}})
		p.WaitLine("held")
		if r := tool(t, n, "heartbeat", "stop", c.Disk(0)); r.Status != 1 || !strings.Contains(r.Stderr, says) {
			t.Errorf("%s: stop: status %d, %s%s", script, r.Status, r.Stdout, r.Stderr)
		}
		end(p)
	}
}

// testContainer has the kernel's helper at the last umount see a lock on a dlmfs that is
// mounted in the namespace of its holder only.
func testContainer(t *testing.T, c *lab.Cluster) {
	n := c.Node(0)
	mountVolume(t, c)
	must(t, n, "heartbeat", "stop", c.Disk(0)) // the mount has a user of its own
	p := n.Start(lab.Command{Args: []string{"unshare", "-m", "sh", "-ec", "umount /mnt; umount /dlm; mount -t ocfs2_dlmfs none /dlm; exec " +
		rig.Tool(t, "o2cb_ctl") + " lock dom res -- sh -c 'echo held; sleep 1000'"}})
	p.WaitLine("held")
	n.MustShell("umount /mnt")
	refusesToStop(t, c)
	end(p)
}

func mountVolume(t *testing.T, c *lab.Cluster) {
	t.Helper()
	c.Node(0).MustShell("echo " + rig.Tool(t, "ocfs2_hb_ctl") + " >/proc/sys/fs/ocfs2/nm/hb_ctl_path; mount -t ocfs2 " + c.Disk(0) + " /mnt")
}

// testHidden has a user keep a copy of the volume's mount in a namespace of his own, below
// another mount, where nobody can unmount it. Force ends him, and all others that it ends it
// does not end in vain.
func testHidden(t *testing.T, c *lab.Cluster) {
	n := c.Node(0)
	mountVolume(t, c)
	p := n.Start(lab.Command{Args: []string{"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "unshare", "-Urm", "--propagation", "private",
		"sh", "-ec", `d=$(mktemp -d); mkdir -p $d/a/v; mount --bind /mnt $d/a/v; mount -t tmpfs none $d/a; echo hidden; exec sleep 1000`}})
	p.WaitLine("hidden")
	if r := tool(t, n, "offline", "--force", "--grace", "1s"); r.Status != 0 || !strings.Contains(r.Stdout, "(sleep)") {
		t.Errorf("offline --force: status %d, %s%s", r.Status, r.Stderr, r.Stdout)
	}
	end(p)
}

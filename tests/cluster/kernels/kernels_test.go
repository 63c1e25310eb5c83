// SPDX-License-Identifier: Apache-2.0

package kernels

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// TestUserMode is a cluster's life on the release's User Mode Linux.
func TestUserMode(t *testing.T) {
	rig.Soak(t) // CI runs mixed.TestDebianFirst and stack.TestStockKernel
	live(t)
}

// live brings a cluster of two nodes up and down again.
func live(t *testing.T, options ...lab.Option) {
	tool := rig.Tool(t, "o2cb_ctl")
	c := lab.Start(t, append(options, lab.Nodes(2), lab.Disk("data", "64M"))...)
	first, second := c.Node(0), c.Node(1)
	t.Logf("Linux %s, ocfs2-tools %s", text(first, "uname", "-r"), text(first, "sh", "-c", "mkfs.ocfs2 -V 2>&1"))

	rig.Online(t, c)
	rig.Format(c)
	for _, n := range c.Nodes() {
		n.MustShell("mkdir -p /mnt/volume && mount -t ocfs2 " + c.Disk(0) + " /mnt/volume")
	}
	first.MustShell("echo hello > /mnt/volume/file")
	if got := text(second, "cat", "/mnt/volume/file"); got != "hello" {
		t.Errorf("the other node reads %q", got)
	}

	holder := first.Start(lab.Command{Args: []string{tool, "lock", "life", "turn", "--", "sh", "-c", "echo locked; sleep 3"}})
	holder.WaitLine("locked")
	if r := second.Run(tool, "lock", "--timeout", "0", "life", "turn", "--", "true"); r.Status == 0 {
		t.Error("two nodes have one lock")
	}
	begun := time.Now()
	second.MustRun(tool, "lock", "life", "turn", "--", "true")
	t.Logf("the lock changed nodes after %v", time.Since(begun).Round(time.Millisecond))
	if r := holder.Wait(); r.Status != 0 {
		t.Errorf("the holder ends with %d: %s", r.Status, r.Stderr)
	}

	for _, n := range c.Nodes() {
		if status := text(n, tool, "status", "--details"); !strings.Contains(status, "web") {
			t.Errorf("status of %s:\n%s", n.Name(), status)
		}
		n.MustRun("umount", "/mnt/volume")
		n.MustRun(tool, "offline")
		n.MustRun(tool, "unload")
		if left := n.Run("grep", "ocfs2", "/proc/modules"); left.Stdout != "" {
			t.Errorf("left on %s: %s", n.Name(), left.Stdout)
		}
	}
}

// text is what a command prints.
func text(n *lab.Node, command string, args ...string) string {
	return strings.TrimSpace(n.MustRun(command, args...).Stdout)
}

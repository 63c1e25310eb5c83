// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestWhy ends the four nodes of a cluster, each in another way. The console of each says why.
func TestWhy(t *testing.T) {
	t.Parallel()
	rig.Soak(t) // CI runs resets.TestResets and resets.TestRecords
	c := lab.Start(t, lab.Nodes(4), lab.Disk("data", "64M"))
	rig.Online(t, c)
	rig.Format(c)
	hung := c.Node(3)
	startDisk(c, hung)
	var starts []*lab.Process
	for _, n := range c.Nodes() {
		device := c.Disk(0)
		if n == hung {
			device = disk
		}
		starts = append(starts, n.Start(lab.Command{Args: []string{rig.Tool(t, "o2cb_ctl"), "heartbeat", "start", device}}))
	}
	for i, p := range starts {
		if r := p.Wait(); r.Status != 0 {
			t.Fatalf("heartbeat on %s: %+v", c.Node(i).Name(), r)
		}
	}
	rig.Until(t, "all nodes are connected", func() bool {
		for _, n := range c.Nodes() {
			if strings.Count(n.MustShell("dmesg").Stdout, "o2net: Connected to node")+strings.Count(n.MustShell("dmesg").Stdout, "o2net: Accepted connection") < 3 {
				return false
			}
		}
		return true
	})
	witness := c.Node(0)
	witness.MustShell("mkdir -p /var/log && busybox syslogd -O /var/log/messages && busybox klogd")
	for _, end := range []struct {
		node    int
		do      func(*lab.Node)
		cause   string
		summary string
	}{
		{3, func(n *lab.Node) { stall(t, n) }, "disk", "dm-0 had not answered for "},
		{2, func(*lab.Node) { c.Cut(2, 0); c.Cut(2, 1) }, "network", "it had lost the network to "},
		{1, func(n *lab.Node) { n.Start(lab.Command{Args: []string{"sh", "-c", "echo c > /proc/sysrq-trigger"}}) }, "panic", "sysrq triggered crash"},
		{0, func(n *lab.Node) {
			n.Start(lab.Command{Args: []string{"sh", "-c", "echo '<10>o2cb: this node resets itself: a test wants it' > /dev/kmsg; echo b > /proc/sysrq-trigger"}})
		}, "clinit", "a test wants it"},
	} {
		n := c.Node(end.node)
		n.ExpectOff()
		end.do(n)
		select {
		case <-n.Off():
		case <-time.After(2 * time.Minute):
			t.Fatalf("%s: the node lives", end.cause)
		}
		out, err := exec.CommandContext(t.Context(), rig.Tool(t, "o2cb_ctl"), "why", "--json", "--log", n.Console()).Output()
		var v struct{ Cause, Summary string }
		if err == nil {
			err = json.Unmarshal(out, &v)
		}
		if err != nil || v.Cause != end.cause || !strings.Contains(v.Summary, end.summary) {
			t.Fatalf("%v, want %s, %q; the console is %s:\n%s", err, end.cause, end.summary, n.Console(), out)
		}
		if n == hung { // it cannot be asked, but another node has seen it
			rig.Until(t, "what the other node saw", func() bool {
				r := witness.Run(rig.Tool(t, "o2cb_ctl"), "why", n.Name(), "--no-peers", "--ssh", "false", "--json")
				return r.Status == 0 && strings.Contains(r.Stdout, `"cause": "disk"`)
			})
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestStatusAnswers has daemons, the network, a disk and another node hang, one after the other. status
// waits for none of them as long as the kernel does with the usual timeouts of the cluster, and sees that
// a connection is lost before the kernel does.
func TestStatusAnswers(t *testing.T) {
	t.Parallel()
	tool := rig.Tool(t, "o2cb_ctl")
	c := lab.Start(t, lab.Nodes(3), lab.Disk("data", "64M"))
	n := c.Node(0)
	rig.Configure(c)
	rig.Format(c)
	startDisk(c, n)
	devices := []string{disk, c.Disk(0), c.Disk(0)}
	starts := make([]*lab.Process, len(devices))
	for i, device := range devices {
		starts[i] = c.Node(i).Start(lab.Command{Args: []string{"sh", "-ec", tool + " online " + rig.Name + "; " + tool + " heartbeat start " + device}})
	}
	for i, p := range starts {
		if r := p.Wait(); r.Status != 0 {
			t.Fatalf("%s: %s", c.Node(i).Name(), r.Stderr)
		}
	}
	rig.Until(t, "all is well", func() bool { return strings.HasPrefix(n.Run(tool, "status").Stdout, "healthy\n") })
	usual := quickest(t, n, tool+" status")

	answers := func(what, says string) {
		t.Helper()
		took := quickest(t, n, tool+" status")
		t.Logf("%s: %v, usually %v", what, took, usual)
		if took > usual+20*time.Second { // the kernel waits for 30 s and more
			t.Errorf("%s: status takes %v, usually %v", what, took, usual)
		}
		if text := n.Run(tool, "status").Stdout; !strings.Contains(text, says) {
			t.Errorf("%s: status does not say %q:\n%s", what, says, text)
		}
	}
	n.MustShell(`: > /etc/cltab
		setsid ` + rig.Tool(t, "clinit") + ` -d > /tmp/clinit.log 2>&1 < /dev/null &
		` + rig.Tool(t, "o2hbmonitor") + ` -w 33
		until ` + rig.Tool(t, "clinit") + ` -v; do sleep 0.1; done
		killall -STOP clinit o2hbmonitor`)
	answers("daemons are stopped", "\nnode0 ") // the verdict changes when clinit has been silent for some seconds

	c.Cut(0, 1)
	rig.Until(t, "the lost connection", func() bool {
		return strings.Contains(n.Run(tool, "status", "--check").Stdout, "node1 has a heartbeat, but does not answer")
	})
	if log := n.MustShell("dmesg").Stdout; strings.Contains(log, "has been idle for") {
		t.Error("the kernel gave up the connection before status did")
	}
	answers("the network is cut", "node1 has a heartbeat, but does not answer")

	c.Node(2).PowerOff()
	answers("a node is dead", "")
	stall(t, n)
	answers("the disk hangs", "")
}

// quickest returns how long the quickest of some runs of a command takes, to its end.
func quickest(t *testing.T, n *lab.Node, command string) time.Duration {
	t.Helper()
	best := time.Hour
	for range 3 {
		r := n.MustShell("begin=$(date +%s%N); " + command + " >/dev/null; echo $(($(date +%s%N) - begin))")
		ns, err := strconv.ParseInt(strings.TrimSpace(r.Stdout), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		best = min(best, time.Duration(ns))
	}
	return best.Round(time.Millisecond)
}

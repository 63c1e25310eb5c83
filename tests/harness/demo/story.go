// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// rounds is how often each program of the story adds one to the counter.
const rounds = 500

const initScript = "/etc/init.d/o2cb"

// story runs the demo's commands and prints them as a person would see them.
type story struct {
	tb    lab.TB
	out   io.Writer
	start time.Time
}

func newStory(tb lab.TB, out io.Writer) *story {
	return &story{tb: tb, out: out, start: time.Now()}
}

// tell tells the whole story on a freshly booted cluster.
func (s *story) tell(c *lab.Cluster) {
	for _, n := range c.Nodes() {
		rig.Install(s.tb, n)
		n.Push(repo.Path("init/sysv/o2cb"), initScript)
	}
	s.describe(c)
	s.mistake(c.Node(0))
	s.online(c)
	s.heartbeat(c)
	s.count(c)
	s.survive(c)
	s.say("The demo took %.0f s. To continue, read README.md, or type `make lab-shell` for a shell in such a cluster.",
		time.Since(s.start).Seconds())
}

func (s *story) describe(c *lab.Cluster) {
	s.say("One file describes the whole cluster. o2cb_ctl writes it:")
	alpha := c.Node(0)
	s.must(alpha, "o2cb_ctl -C -n "+rig.Name+" -t cluster")
	for i, n := range c.Nodes() {
		// From 1: where there is a node 0, the second mount hangs on Linux 5.8 to 5.18.
		s.must(alpha, fmt.Sprintf("o2cb_ctl -C -n %s -t node -a cluster=%s -a number=%d -a ip_address=%s -a ip_port=7777", n.Name(), rig.Name, i+1, n.Addr()))
	}
	s.say("Every node needs the same file, so beta gets a copy:")
	c.Node(1).WriteFile(rig.ConfigPath, alpha.Pull(rig.ConfigPath), 0o644)
	s.must(c.Node(1), "cat "+rig.ConfigPath)
}

func (s *story) mistake(n *lab.Node) {
	s.say("o2cb_ctl check finds all errors in a file at once. This file announces three nodes, describes two, and has an\n" +
		"invalid port:")
	wrong := strings.Replace(string(n.Pull(rig.ConfigPath)), "node_count = 2", "node_count = 3", 1)
	wrong = strings.Replace(wrong, "ip_port = 7777", "ip_port = 77777", 1)
	n.WriteFile("/tmp/wrong.conf", []byte(wrong), 0o644)
	r := s.run(n, "o2cb_ctl check /tmp/wrong.conf")
	for _, mistake := range []string{"node-count", "port-range"} {
		if r.Status == 0 || !strings.Contains(r.Stdout, mistake) {
			s.tb.Fatalf("check did not find the mistake %s", mistake)
		}
	}
}

func (s *story) online(c *lab.Cluster) {
	s.say("On each node, the init script loads the kernel's modules and brings the cluster online:")
	for _, n := range c.Nodes() {
		s.must(n, initScript+" load")
		s.must(n, initScript+" online "+rig.Name)
	}
	s.say("configure makes each boot do the same. Without options, it asks for the settings.")
	for _, n := range c.Nodes() {
		s.must(n, initScript+" configure --enabled --cluster "+rig.Name+" --no-start")
		rig.Hasten(n)
	}
}

func (s *story) heartbeat(c *lab.Cluster) {
	s.say("Each node writes a heartbeat to a shared disk. The others then know that it is alive. They declare a node dead\n" +
		"that is silent for 60 seconds. The demo shortens this to 8 seconds, which status shows as set by hand.")
	s.command(c.Node(0), rig.Format(c)...)
	for _, n := range c.Nodes() {
		s.command(n, "o2cb_ctl", "heartbeat", "start", c.Disk(0))
	}
	rig.Heartbeat(s.tb, c)
	s.must(c.Node(0), "o2cb_ctl status --details")
	s.say("The ? means that alpha cannot tell what beta has mounted. This demo uses only locks, and mounts no volume.")
}

func (s *story) count(c *lab.Cluster) {
	s.say("A Go program on each node adds 1 to a number on a shared disk, %d times. It takes a lock around each addition.\n"+
		"Without the lock, some additions would be lost.", rounds)
	programs := make([]*lab.Process, len(c.Nodes()))
	for i, n := range c.Nodes() {
		programs[i] = n.StartSelf("count", c.Disk(1), fmt.Sprint(rounds))
	}
	for i, p := range programs {
		r := p.Wait()
		if r.Status != 0 {
			s.tb.Fatalf("the program on %s: %s", c.Node(i).Name(), r.Stderr)
		}
		s.quote(c.Node(i).Name() + ": " + r.Stdout)
	}
	total, err := readCounter(c.DiskFile(1))
	if err != nil {
		s.tb.Fatalf("%v", err)
	}
	if want := uint64(rounds * len(programs)); total != want {
		s.tb.Fatalf("the number on the disk is %d, not %d: additions were lost", total, want)
	}
	s.say("The number on the disk is %d, as expected.", total)
}

func (s *story) survive(c *lab.Cluster) {
	s.say("beta holds a lock, and alpha waits for it. Then beta loses its power.")
	c.Node(1).StartSelf("hold").WaitLine("held")
	s.quote("beta: holds the lock")
	waiter := c.Node(0).Start(lab.Command{Args: []string{"o2cb_ctl", "lock", "demo", "flag", "--", "echo", "alpha has the lock now"}})
	s.command(c.Node(0), "o2cb_ctl", "lock", "demo", "flag", "--", "echo", "alpha has the lock now")
	select {
	case <-waiter.Done():
		s.tb.Fatalf("alpha had the lock while beta held it: %s", waiter.Stdout())
	case <-time.After(2 * time.Second): // long enough for a person to see that alpha waits
	}
	c.Node(1).PowerOff()
	off := time.Now()
	s.quote("beta: *power cut*")
	r := waiter.Wait()
	if r.Status != 0 {
		s.tb.Fatalf("lock on alpha: status %d: %s", r.Status, r.Stderr)
	}
	s.quote(r.Stdout)
	s.say("alpha waited %.1f s: %d to %d s until beta is declared dead, and up to 5 s until the kernel recovers its locks.",
		time.Since(off).Seconds(), (rig.DeadThreshold-1)*2, (rig.DeadThreshold+1)*2)
}

// say prints a paragraph of the story.
func (s *story) say(format string, args ...any) {
	fmt.Fprintf(s.out, "\n"+format+"\n\n", args...)
}

// quote prints what a file or a program says, indented.
func (s *story) quote(text string) {
	for line := range strings.Lines(strings.TrimRight(text, "\n") + "\n") {
		fmt.Fprint(s.out, "    ", line)
	}
}

// command prints a command line at the prompt of a node.
func (s *story) command(n *lab.Node, words ...string) {
	fmt.Fprintf(s.out, "    %s# %s\n", n.Name(), strings.Join(words, " "))
}

// run types a command line at a node and prints its answer.
func (s *story) run(n *lab.Node, line string) lab.Result {
	s.command(n, line)
	r := n.Shell(line + " 2>&1")
	if r.Stdout != "" {
		s.quote(r.Stdout)
	}
	return r
}

// must is run, and ends the story if the command fails.
func (s *story) must(n *lab.Node, line string) {
	if r := s.run(n, line); r.Status != 0 {
		s.tb.Fatalf("%s failed with status %d", line, r.Status)
	}
}

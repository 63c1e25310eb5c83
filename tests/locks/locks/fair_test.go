// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestFair covers JoinOptions.Fair. A holder releases only when the test has seen the others wait, so the
// order does not depend on scheduling. In such lockstep the kernel's faults need two waiters for the same
// lock. That takes three nodes without the gate, and four with it.
func TestFair(t *testing.T) {
	c := lab.Start(t, lab.Nodes(4), lab.ExactTimers(), lab.Disk("heartbeat", "64M"), lab.RunLimit(10*time.Minute))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	runParts(t, c, []part{
		{"turns", func(t *testing.T, c *lab.Cluster) { testFairTurns(t, c.Nodes(), "turns", "lock") }},
		{"exclusive only", func(t *testing.T, c *lab.Cluster) { testFairTurns(t, c.Nodes()[:3], "only", "lock", "exclusive-only") }},
		{"mutex", func(t *testing.T, c *lab.Cluster) { testFairTurns(t, c.Nodes(), "mutex", "mutex") }},
		{"retries", testFairRetries},
		{"readers", testFairReaders},
		{"uncontended", testFairUncontended},
		{"calms down", testFairCalmsDown},
		{"new writer", testNewWriter},
		{"cancel and kill", testFairLeavers},
		{"leaver behind a stopped process", testFairBehindStopped},
		{"foreign value and remove", testFairRemove},
		{"without the option or configfs", testFairBypass},
		{"locks explains a stopped process", testExplainStopped},
		{"locks explains a stopped holder of the gate", testExplainGate},
		{"locks explains a dead node", testExplainDeadNode}, // last, because the node stays off
	})
}

// event is a line that a client has printed.
type event struct {
	from *client
	line string
}

// clients are processes in the role fairClient that use one lock.
type clients struct {
	t      *testing.T
	lock   string
	events chan event
}

type client struct {
	*lab.Process
	node  *lab.Node
	input *io.PipeWriter
	lines []string // printed and not yet expected
}

func newClients(t *testing.T, lock string) *clients {
	return &clients{t: t, lock: lock, events: make(chan event, 1000)}
}

func self(t *testing.T, role string, args ...string) lab.Command {
	t.Helper()
	command, err := lab.Self(role, args...)
	if err != nil {
		t.Fatal(err)
	}
	return command
}

func (cs *clients) startOnEach(nodes []*lab.Node, options ...string) (all []*client) {
	for _, n := range nodes {
		all = append(all, cs.start(n, append(options, "fair")...))
	}
	return all
}

func (cs *clients) start(n *lab.Node, options ...string) *client {
	command := self(cs.t, "fair", append([]string{cs.lock}, options...)...)
	in, input := io.Pipe()
	command.Stdin = in
	p := &client{Process: n.Start(command), node: n, input: input}
	go func() {
		for line := range p.Lines() {
			cs.events <- event{p, line}
		}
		in.Close()
	}()
	return p
}

// send sends a command and waits for an answer that starts with want. It does not wait if want is empty.
func (cs *clients) send(p *client, command, want string) (answer string) {
	cs.t.Helper()
	if _, err := fmt.Fprintln(p.input, command); err != nil {
		cs.t.Fatalf("%s: %s: %v: %s", p.node.Name(), command, err, p.Stderr())
	}
	if want != "" {
		_, answer = cs.expect(want, p)
	}
	return answer
}

// expect waits until one of the clients has printed a line that starts with want.
func (cs *clients) expect(want string, from ...*client) (*client, string) {
	cs.t.Helper()
	for timeout := time.After(3 * time.Minute); ; {
		for _, p := range from {
			if at := slices.IndexFunc(p.lines, func(l string) bool { return strings.HasPrefix(l, want) }); at >= 0 {
				line := p.lines[at]
				p.lines = p.lines[at+1:]
				return p, line
			}
		}
		select {
		case e := <-cs.events:
			e.from.lines = append(e.from.lines, e.line)
		case <-timeout:
			cs.t.Fatalf("no %q; %s has printed:\n%s%s", want, from[0].node.Name(), from[0].Stdout(), from[0].Stderr())
		}
	}
}

// drain lets each waiter acquire and release the lock, in any order.
func (cs *clients) drain(waiters ...*client) {
	cs.t.Helper()
	for range waiters {
		p, _ := cs.expect("granted", waiters...)
		cs.send(p, "release", "")
	}
}

// stop ends the clients, which then check that they have left no thread or file behind.
func (cs *clients) stop(all ...*client) {
	cs.t.Helper()
	for _, p := range all {
		p.input.Close()
	}
	for _, p := range all {
		good(cs.t, p.Process)
	}
}

// checkShares fails unless the least served node had 80 % of an equal share.
func checkShares(t *testing.T, turns []int) {
	t.Helper()
	t.Logf("turns %v: the least served node had %d %% of an equal share", turns, leastShare(turns))
	if leastShare(turns) < 80 {
		t.Error("want at least 80 %")
	}
}

func leastShare(turns []int) (percent int) {
	total := 0
	for _, n := range turns {
		total += n
	}
	return 100 * slices.Min(turns) * len(turns) / total
}

// rotate has each client request the lock in its own way, and again after each release. It returns their turns
// from the moment when all have joined the queue.
// The first client's node becomes the master of a new lock, and the other nodes start as newcomers.
func (cs *clients) rotate(all []*client, how ...string) []int {
	cs.t.Helper()
	const startRounds, rounds = 15, 10
	request := func(p *client, want string) { cs.send(p, how[slices.Index(all, p)%len(how)], want) }
	holder := all[0]
	request(holder, "granted")
	for _, p := range all[1:] {
		request(p, "waiting")
	}
	turns := make([]int, len(all))
	handOver := func() {
		turns[slices.Index(all, holder)]++
		cs.send(holder, "release", "")
		previous := holder
		holder, _ = cs.expect("granted", all...)
		request(previous, "waiting")
	}
	// A node's first wait is outside the queue. It races with each ticket, so its length is random, but it must end.
	for count := 0; slices.Min(turns) < 2; count++ {
		if count == startRounds*len(all) {
			cs.t.Fatalf("turns %v: a node outside the queue starves", turns)
		}
		handOver()
	}
	clear(turns)
	for range rounds * len(all) {
		handOver()
	}
	cs.send(holder, "release", "")
	cs.drain(slices.DeleteFunc(slices.Clone(all), func(p *client) bool { return p == holder })...)
	return turns
}

func testFairTurns(t *testing.T, nodes []*lab.Node, lock, how string, options ...string) {
	cs := newClients(t, "fair "+lock)
	all := cs.startOnEach(nodes, options...)
	checkShares(t, cs.rotate(all, how))
	cs.stop(all...)
}

// A caller that retries after a timeout keeps its place, and so gets its share.
func testFairRetries(t *testing.T, c *lab.Cluster) {
	cs := newClients(t, "fair-retries")
	all := cs.startOnEach(c.Nodes()[:3])
	cs.send(all[0], "lock", "granted")
	cs.send(all[1], "lock", "waiting")
	rig.Await(t, c.Node(1), "the first waiter has the gate", "ls -l /proc/[0-9]*/task/*/fd | grep -qF "+dlmfs.Gate(cs.lock), "true")
	cs.send(all[2], "lock", "waiting")
	cs.send(all[1], "cancel", "cancelled")
	cs.send(all[1], "lock", "waiting")
	cs.send(all[0], "release", "")
	next, _ := cs.expect("granted", all[1:]...)
	if next != all[1] {
		t.Fatal("the first waiter has lost its place")
	}
	cs.send(next, "release", "")
	cs.drain(all[2])
	if rig.Soaking() { // on a slow machine, a grant can come between two calls
		checkShares(t, cs.rotate(all, "lock", "lock", "retry"))
	}
	cs.stop(all...)
}

// A reader on the master takes turns with two writers, and queued readers hold the lock together.
func testFairReaders(t *testing.T, c *lab.Cluster) {
	cs := newClients(t, "fair readers")
	all := cs.startOnEach(c.Nodes()[:3])
	checkShares(t, cs.rotate(all, "rlock", "lock", "lock"))
	cs.send(all[1], "lock", "granted")
	cs.send(all[0], "rlock", "waiting")
	cs.send(all[2], "rlock", "waiting")
	cs.send(all[1], "release", "")
	cs.expect("granted", all[0])
	cs.expect("granted", all[2])
	cs.send(all[0], "release", "")
	cs.send(all[2], "release", "")
	cs.stop(all...)
}

// A waiter that is cancelled or killed, at the front or behind it, blocks neither the other waiter nor its own node.
func testFairLeavers(t *testing.T, c *lab.Cluster) {
	cs := newClients(t, "fair leavers")
	all := cs.startOnEach(c.Nodes()[:3])
	setContended(c.Nodes()[:3], domain, true) // this lasts for the tests that follow
	for _, kill := range []bool{false, true} {
		for _, leaver := range []int{1, 2} {
			cs.send(all[0], "lock", "granted")
			cs.send(all[1], "lock", "waiting")
			cs.send(all[2], "lock", "waiting")
			if kill {
				all[leaver].Kill(syscall.SIGKILL)
				all[leaver] = cs.start(c.Node(leaver), "fair")
			} else {
				cs.send(all[leaver], "cancel", "cancelled")
			}
			cs.send(all[leaver], "lock", "")
			cs.send(all[0], "release", "")
			cs.drain(all[1:]...)
		}
	}
	checkShares(t, cs.rotate(all, "lock"))
	cs.stop(all...)
}

// A request is cancelled or killed while it waits for the slot of a stopped process. The lock is free, and the
// other programs of its node get it.
func testFairBehindStopped(t *testing.T, c *lab.Cluster) {
	rig.Soak(t)
	for _, kill := range []bool{false, true} {
		cs := newClients(t, fmt.Sprint("behind-stopped-", kill))
		all := cs.startOnEach(c.Nodes())
		plain := cs.start(c.Node(3))
		setContended(c.Nodes(), domain, true)
		for _, p := range append(all, all...) { // a ticket that needs new names may time out
			cs.send(p, "lock", "granted")
			cs.send(p, "release", "")
		}
		cs.send(all[0], "lock", "granted")
		for i, place := range []string{"first", "waiting", "waiting"} {
			cs.send(all[i+1], "lock", "waiting")
			awaitShown(t, c.Node(i+1), cs.lock+` .*\(in the kernel\) \(`+place+` in the queue\)\n`)
		}
		all[2].Kill(syscall.SIGSTOP)
		awaitShown(t, c.Node(2), cs.lock+` .*\(stopped\)\n`)
		cs.send(all[0], "release", "")
		cs.drain(all[1])
		if kill {
			all[3].Kill(syscall.SIGKILL)
			all = all[:3]
		} else {
			cs.send(all[3], "cancel", "cancelled")
		}
		cs.send(plain, "lock", "granted")
		cs.send(plain, "release", "")
		cs.send(plain, "remove", "removed") // it must not wait behind the leaver with the claim
		cs.send(plain, "lock", "granted")
		cs.send(plain, "release", "")
		all[2].Kill(syscall.SIGCONT)
		cs.drain(all[2])
		cs.stop(append(all, plain)...)
	}
}

// The queue recovers from a foreign value block. o2cb_ctl hides the helper locks, and Remove deletes them, also without the option.
func testFairRemove(t *testing.T, c *lab.Cluster) {
	cs := newClients(t, "fair-remove")
	prefix := "/dlm/" + domain + "/" + dlmfs.Queue(cs.lock)
	c.Node(1).MustShell("head -c 64 /dev/urandom >'" + prefix + "'")
	all := cs.startOnEach(c.Nodes()[:3])
	checkShares(t, cs.rotate(all, "lock"))

	cs.send(all[0], "lock", "granted")
	cs.send(all[1], "lock", "waiting")
	cs.send(all[2], "lock", "waiting")
	shown := c.Node(2).MustRun(rig.Tool(t, "o2cb_ctl"), "locks", domain).Stdout
	if strings.Contains(shown, ".gate") || !strings.Contains(shown, cs.lock) {
		t.Errorf("o2cb_ctl locks shows helper locks, or not the lock:\n%s", shown)
	}
	t.Log(shown)
	cs.send(all[2], "cancel", "cancelled")
	if got := cs.send(all[2], "remove", "removed"); !strings.Contains(got, "in use") {
		t.Errorf("with a cancelled request in the queue: %s", got)
	}
	cs.send(all[0], "release", "")
	cs.drain(all[1])
	cs.stop(all...)

	for i, options := range [][]string{{"fair"}, nil} {
		p := cs.start(c.Node(i), options...)
		// On a busy machine Remove may return before the kernel has answered.
		rig.Until(t, "Remove succeeds", func() bool { return cs.send(p, "remove", "removed") == "removed <nil>" })
		cs.stop(p)
		if left := c.Node(i).Shell("ls -d '" + prefix + "'*").Stdout; left != "" {
			t.Errorf("left after Remove with the options %q:\n%s", options, left)
		}
	}
}

// A program without the option, and one that cannot see configfs, are excluded and create no helper locks.
func testFairBypass(t *testing.T, c *lab.Cluster) {
	cs := newClients(t, "fair bypass")
	all := []*client{cs.start(c.Node(0), "fair"), cs.start(c.Node(1)), cs.start(c.Node(2), "fair", "no-configfs")}
	cs.send(all[0], "lock", "granted")
	cs.send(all[1], "lock", "waiting")
	cs.send(all[2], "lock", "waiting")
	cs.send(all[0], "release", "")
	cs.send(all[0], "lock", "")
	cs.drain(all...)
	cs.stop(all...)
	for _, n := range c.Nodes()[1:] {
		if files := n.Shell("ls -d '/dlm/" + domain + "/" + dlmfs.Queue(cs.lock) + "'*").Stdout; files != "" {
			t.Errorf("%s has helper locks:\n%s", n.Name(), files)
		}
	}
}

// A lock that only moves between nodes never uses the queue.
func testFairUncontended(t *testing.T, c *lab.Cluster) {
	cs := newClients(t, "fair-uncontended")
	all := cs.startOnEach(c.Nodes()[:3])
	exists := func(n *lab.Node, prefix string) bool {
		return n.Shell("ls -d '/dlm/"+domain+"/"+prefix+"'*").Status == 0
	}
	for i := range 3 * len(all) {
		cs.send(all[i%len(all)], "lock", "granted")
		cs.send(all[i%len(all)], "release", "")
		if !exists(c.Node(i%len(all)), dlmfs.Gate(cs.lock)) {
			t.Errorf("use %d took no gate", i+1)
		}
	}
	cs.stop(all...)
	for _, p := range all {
		if exists(p.node, dlmfs.Queue(cs.lock)) {
			t.Errorf("%s has helper locks", p.node.Name())
		}
	}
}

// A node stops using the queue when the contention has ended, although the lock keeps moving.
func testFairCalmsDown(t *testing.T, c *lab.Cluster) {
	rig.Soak(t)
	cs := newClients(t, "fair calms down")
	all := cs.startOnEach(c.Nodes()[:3])
	cs.rotate(all, "lock")
	for _, p := range all { // as after a very long wait; without the first bytes, stayContended does not repeat it
		p.node.MustShell("yes | head -c 65528 | dd bs=8 seek=1 conv=notrunc of=/run/o2cb/dlm/" + domain)
	}
	usesQueue := func() (used bool) {
		for i, p := range all {
			next := all[(i+1)%len(all)]
			cs.send(p, "lock", "granted")
			used = cs.send(next, "lock", "waiting") == "waiting in the queue" || used
			cs.send(p, "release", "")
			cs.drain(next)
		}
		return used
	}
	if !usesQueue() {
		t.Error("no node uses the queue after contention")
	}
	if !rig.Poll(rig.Patience, 0, func() bool { return !usesQueue() }) {
		t.Fatal("the nodes still use the queue")
	}
	setContended(c.Nodes()[:3], domain, false)
	cs.stop(all...)
}

// A writer on a node that is new to the lock keeps new readers out. So it does if an earlier process of its node was refused.
func testNewWriter(t *testing.T, c *lab.Cluster) {
	for _, refused := range []bool{false, true} {
		cs := newClients(t, fmt.Sprint("new writer ", refused))
		all := cs.startOnEach(c.Nodes()[:3], "no-grace")
		for _, how := range []string{"lock", "rlock"} {
			for _, p := range all[:2] {
				cs.send(p, how, "granted")
				if how == "lock" {
					cs.send(p, "release", "")
				}
			}
		}
		if refused {
			cs.send(all[2], "try", "cancelled")
			cs.stop(all[2])
			all[2] = cs.start(c.Node(2))
		}
		cs.send(all[2], "lock", "waiting")
		rig.Until(t, "a reader has to wait", func() bool {
			cs.send(all[0], "release", "")
			fmt.Fprintln(all[0].input, "rlock")
			_, answer := cs.expect("", all[0])
			return strings.HasPrefix(answer, "waiting")
		})
		cs.send(all[1], "release", "")
		cs.drain(all[0], all[2])
		cs.stop(all...)
	}
}

// setContended makes all locks of a domain count as contended on the nodes, so that each waiter with Fair uses the
// queue. With false it ends that, as the passing of time does. See IsContended in libo2dlm/internal/claim.
func setContended(nodes []*lab.Node, domain string, contended bool) {
	size := map[bool]string{true: "65536", false: "0"}[contended]
	for _, n := range nodes {
		n.MustShell("mkdir -p /run/o2cb/dlm && yes | head -c " + size + " >'/run/o2cb/dlm/" + domain + "'")
	}
}

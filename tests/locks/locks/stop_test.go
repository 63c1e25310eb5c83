// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// stamp RESOURCE… prints each lock's value, or "lost", and a new token. Then it sets the value.
func stamp(d *libo2dlm.Domain, args []string) error {
	for _, name := range args {
		h, err := d.Lock(context.Background(), name, libo2dlm.Exclusive)
		if err != nil {
			return err
		}
		value, err := h.Value()
		if errors.Is(err, libo2dlm.ErrValueLost) {
			value, err = []byte("lost"), nil
		}
		fmt.Println(string(value), h.Token())
		if err := errors.Join(err, h.SetValue([]byte("kept")), h.Release()); err != nil {
			return err
		}
	}
	return nil
}

// lead run|acquire waits for a lease or a permit, prints "granted", and keeps it until it is killed.
func lead(d *libo2dlm.Domain, args []string) error {
	work := func(ctx context.Context) error {
		fmt.Println("granted")
		<-d.Lost()
		return libo2dlm.ErrOffline
	}
	fmt.Println("asking")
	if args[0] == "run" {
		return d.Lease("leader", nil).Run(context.Background(), nil, work)
	}
	if _, err := d.Semaphore("permit", 1).Acquire(context.Background()); err != nil {
		return err
	}
	return work(context.Background())
}

// TestStoppedNodes stops three nodes in different ways, and looks at the one that stays. The
// heartbeats of the last two come from mounts, with the C ocfs2_hb_ctl.
func TestStoppedNodes(t *testing.T) {
	c := lab.Start(t, lab.Nodes(4), lab.ExactTimers(), lab.Disk("data", "64M"))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	tool := rig.Tool(t, "o2cb_ctl")
	stays, byService, byForce, byUnmount := c.Node(0), c.Node(1), c.Node(2), c.Node(3)
	heartbeat := lab.Command{Args: []string{tool, "heartbeat", "start", c.Disk(0)}}
	starts := []*lab.Process{stays.Start(heartbeat), byService.Start(heartbeat)}
	for _, n := range []*lab.Node{byForce, byUnmount} {
		n.MustRun("mount", "-t", "ocfs2", c.Disk(0), "/mnt")
	}
	for _, p := range starts {
		good(t, p)
	}
	t.Run("once", func(t *testing.T) { testOnce(t, stays, byService) })
	t.Run("lock takes turns", func(t *testing.T) { testFairCommand(t, c) })
	t.Run("service stop", func(t *testing.T) {
		testCleanStop(t, stays, byService, fmt.Sprintf("%s heartbeat stop %s && %[1]s service stop", tool, c.Disk(0)))
	})
	t.Run("offline --force", func(t *testing.T) {
		stop := tool + " offline --force"
		if rig.Soaking() { // a program joins the domain between the two leaves of the handover
			stop = "until mkdir /dlm/" + domain + " 2>&-; do sleep 0.05; done & " + stop
		}
		testCleanStop(t, stays, byForce, stop)
	})
	t.Run("waiters lose the heartbeat", func(t *testing.T) { testWaitersLoseHeartbeat(t, stays, byUnmount) })
}

// TestTwoNodesStop: while the first node hands a value over, the second writes a newer one, and stops too.
func TestTwoNodesStop(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(3), lab.Disk("data", "64M"))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	tool, first, second, stays := rig.Tool(t, "o2cb_ctl"), c.Node(0), c.Node(1), c.Node(2)
	var starts []*lab.Process
	for _, n := range c.Nodes() {
		starts = append(starts, n.Start(lab.Command{Args: []string{tool, "heartbeat", "start", c.Disk(0)}}))
	}
	for _, p := range starts {
		good(t, p)
	}
	// The first user of a lock is its master. The order of the others decides which node succeeds it.
	users := map[string][]*lab.Node{"a": {first, second, stays, first}, "b": {first, stays, second, first}}
	for name, order := range users {
		for _, n := range order {
			mustSelf(t, n, "put", name, "old")
		}
	}
	stop := lab.Command{Args: []string{tool, "heartbeat", "stop", c.Disk(0)}}
	stopUntilLeft := func(number int) *lab.Process {
		p := c.Node(number).Start(stop)
		stays.MustShell(fmt.Sprintf("until dmesg | grep -q 'Node %d leaves domain %s '; do sleep 0.1; done", number, domain))
		return p
	}
	firstStop := stopUntilLeft(0)
	firstStop.Kill(syscall.SIGSTOP) // it must join again after the second node has left, and before that one joins again
	for name := range users {
		mustSelf(t, second, "put", name, "new")
	}
	secondStop := stopUntilLeft(1)
	secondStop.Kill(syscall.SIGSTOP)
	firstStop.Kill(syscall.SIGCONT)
	good(t, firstStop)
	secondStop.Kill(syscall.SIGCONT)
	good(t, secondStop)
	for name := range users {
		value, _, _ := strings.Cut(stays.RunSelf("stamp", name).Stdout, " ")
		if value != "new" && value != "lost" {
			t.Errorf("after both stops, the value of %s is %q", name, value)
		}
	}
	for _, n := range []*lab.Node{first, second} {
		if domains := n.MustRun("ls", "/dlm").Stdout; domains != "" {
			t.Errorf("%s is still in %s", n.Name(), domains)
		}
	}
}

// put RESOURCE VALUE sets a lock's value, and issues no token.
func put(d *libo2dlm.Domain, args []string) error {
	h, err := d.Lock(context.Background(), args[0], libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	return errors.Join(h.SetValue([]byte(args[1])), h.Release())
}

// once runs lock --once with a period of ten years, so that none ends during the test.
func once(t *testing.T, n *lab.Node, args ...string) lab.Result {
	return n.Run(rig.Tool(t, "o2cb_ctl"), append([]string{"lock", "--once=87600h"}, args...)...)
}

func testOnce(t *testing.T, a, b *lab.Node) {
	tool := rig.Tool(t, "o2cb_ctl")
	want := func(what string, r lab.Result, status int, stdout string) {
		t.Helper()
		if r.Status != status || r.Stdout != stdout || (status == 0) != (r.Stderr == "") {
			t.Errorf("%s: status %d, %q, %q", what, r.Status, r.Stdout, r.Stderr)
		}
	}
	b.WriteFile("/tmp/job", []byte("#!/bin/sh\necho ran\n"), 0o755)
	want("without the script", once(t, a, domain, "job", "/tmp/job"), 127, "")
	holder := a.StartSelf("hold", "job")
	holder.WaitLine("held")
	want("beside a holder", once(t, b, "-w", "1", domain, "job", "/tmp/job"), 1, "")
	want("after a waiter has given up", once(t, a, "-n", domain, "job", "/tmp/job"), 1, "")
	holder.Kill(syscall.SIGTERM)
	good(t, holder)
	want("with the script", once(t, b, domain, "job", "/tmp/job"), 0, "ran\n")
	want("again", once(t, a, domain, "job", "/tmp/job"), 0, "")
	want("another command", once(t, a, domain, "job", "echo", "other"), 1, "")

	nightly := tool + " lock --once " + domain + " nightly echo ran"
	want("with a wrong clock", b.Shell("date -s '+14 days' >/dev/null; "+nightly+"; date -s '-14 days' >/dev/null"), 0, "ran\n")
	want("after the clock was corrected", b.Shell(nightly), 71, "")
	r := a.Shell(nightly)
	want("on the other node", r, 71, "")
	_, fix, _ := strings.Cut(r.Stderr, "type on every node: o2cb_ctl")
	a.MustShell(tool + fix)
	want("after the reset", b.Shell(nightly), 0, "ran\n")
}

// Each node runs job after job until all have run three. With --fair=false the lock's master starves.
func testFairCommand(t *testing.T, c *lab.Cluster) {
	loop := fmt.Sprintf("for ((i = 1; ; i++)); do [ ! -e /tmp/enough ] || exit 0; %s lock %s loop sleep 0.1 || exit; echo job $i; done",
		rig.Tool(t, "o2cb_ctl"), domain)
	var loops []*lab.Process
	for _, n := range c.Nodes() {
		loops = append(loops, n.Start(lab.Command{Args: []string{"bash", "-c", loop}}))
	}
	for _, p := range loops {
		p.WaitLine("job 3")
	}
	for _, n := range c.Nodes() {
		n.WriteFile("/tmp/enough", nil, 0o644)
	}
	for _, p := range loops {
		good(t, p)
	}
}

// The first user of a lock is its master, and the last one caches it.
func testCleanStop(t *testing.T, stays, stops *lab.Node, stop string) {
	stops.MustRun("date", "-s", "+5 min")
	nodes, last := map[rune]*lab.Node{'a': stays, 'b': stops}, map[string]uint64{}
	use := func(n *lab.Node, order string) (value string, token uint64) {
		r := n.RunSelf("stamp", stops.Name()+order)
		value, number, _ := strings.Cut(strings.TrimSpace(r.Stdout), " ")
		token, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			t.Fatal(err, r.Stderr)
		}
		return value, token
	}
	for _, order := range []string{"ab", "ba", "bab", "aba"} {
		for _, node := range order {
			_, last[order] = use(nodes[node], order)
		}
	}
	job := []string{domain, stops.Name(), "echo", "ran"}
	if out := once(t, stops, job...).Stdout + once(t, stays, job...).Stdout + once(t, stops, job...).Stdout; out != "ran\n" {
		t.Errorf("the job printed %q", out)
	}
	stays.MustShell("rm /run/o2cb/dlm/.once.* /var/lib/o2cb/once/*") // the record itself must survive

	start := time.Now()
	stops.MustShell(stop)
	t.Logf("the stop took %v", time.Since(start))
	for order, before := range last {
		if value, token := use(stays, order); value != "kept" || token != (before|1)+1 {
			t.Errorf("order %s: the value is %s, and token %d follows %d", order, value, token, before)
		}
	}
	if r := once(t, stays, job...); r.Status != 0 || r.Stdout != "" {
		t.Errorf("the job after the stop: status %d, %q, %q", r.Status, r.Stdout, r.Stderr)
	}
}

// The node of the waiters unmounts its last volume. Its kernel then grants what the other node holds.
func testWaitersLoseHeartbeat(t *testing.T, holds, waits *lab.Node) {
	job := lab.Command{Args: []string{rig.Tool(t, "o2cb_ctl"), "lock", domain, "held", "-c", "echo granted; exec sleep 1000"}}
	holders := []*lab.Process{holds.StartSelf("lead", "run"), holds.StartSelf("lead", "acquire"), holds.Start(job)}
	for _, p := range holders {
		p.WaitLine("granted")
		defer p.Kill(syscall.SIGKILL)
	}
	waiters := []*lab.Process{waits.StartSelf("lead", "run"), waits.StartSelf("lead", "acquire"), waits.Start(job)}
	rig.Await(t, waits, "all have asked", fmt.Sprintf("cd /dlm/%s && ls leader permit.0 held", domain), "ls -a /dlm/"+domain)
	waits.MustRun("umount", "/mnt")
	for i, p := range waiters {
		if r := p.Wait(); r.Status == 0 || strings.Contains(r.Stdout, "granted") || !strings.Contains(r.Stderr, "heartbeat") {
			t.Errorf("waiter %d: status %d, %q, %q", i, r.Status, r.Stdout, r.Stderr)
		}
	}
}

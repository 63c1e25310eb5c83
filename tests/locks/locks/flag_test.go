// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestFlags checks that a call which gives up leaves no request and no file, and that a free lock is still granted.
func TestFlags(t *testing.T) {
	c := boot(t)
	rig.OnlineWithDefaults(t, c)
	runParts(t, c, []part{
		{"queue", testRefusedWorker},
		{"commands", testRefusedCommands},
		{"cron", testCron},
		{"value", testRefusalKeepsValue},
		{"late grant", testLateGrant},
		{"mutex", testRefusedMutex},
		{"many pollers", testManyPollers},
		{"stopped sweep", testStoppedSweep},
		{"offline", testOfflineAfterRefusal},
	})
}

// jobs N holds that many locks, says "held", and drops them at SIGTERM.
func jobs(d *libo2dlm.Domain, args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	count, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	var holds []*libo2dlm.Hold
	for i := range count {
		h, err := d.Lock(ctx, fmt.Sprint("job", i), libo2dlm.Exclusive)
		if err != nil {
			return err
		}
		holds = append(holds, h)
	}
	fmt.Println("held")
	<-ctx.Done()
	for _, h := range holds {
		err = errors.Join(err, h.ReleaseAndDrop())
	}
	return err
}

// refusedJobs N asks for each lock of the role jobs, with one of the calls that give up. It fails if it gets one.
func refusedJobs(d *libo2dlm.Domain, args []string) error {
	count, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	ask := func(i int) (err error) {
		ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
		defer cancel()
		switch name := fmt.Sprint("job", i); i % 10 {
		case 0:
			_, err = d.Lock(ctx, name, libo2dlm.Exclusive)
		case 1:
			_, err = d.TryLockContext(ctx, name, libo2dlm.Exclusive)
		case 2:
			_, err = d.TryLock(name, libo2dlm.Shared)
		default:
			_, err = d.TryLock(name, libo2dlm.Exclusive)
		}
		if errors.Is(err, libo2dlm.ErrBusy) || errors.Is(err, context.DeadlineExceeded) {
			return nil
		}
		return fmt.Errorf("job %d was not refused: %v", i, err)
	}
	const workers = 7
	errs := make([]error, workers)
	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			for i := worker; i < count; i += workers {
				errs[worker] = errors.Join(errs[worker], ask(i))
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// awaitJobs N waits for each lock of the role jobs at the same time, with a deadline. It says "polling" when all do.
func awaitJobs(d *libo2dlm.Domain, args []string) error {
	count, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	errs := make([]error, count)
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() {
			var h *libo2dlm.Hold
			if h, errs[i] = d.Lock(ctx, fmt.Sprint("job", i), libo2dlm.Exclusive); errs[i] == nil {
				errs[i] = h.ReleaseAndDrop()
			}
		})
	}
	for d.Stats().Requests < count {
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(time.Second) // for the first tests
	fmt.Println("polling")
	all.Wait()
	return errors.Join(errs...)
}

// listen RESOURCE locks and calls Contended, so its hold has no flag. It says "held" and "wanted", and releases at SIGTERM.
func listen(d *libo2dlm.Domain, args []string) error {
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	defer signal.Stop(term)
	h, err := d.Lock(context.Background(), args[0], libo2dlm.Exclusive)
	if err != nil {
		return err
	}
	wanted := h.Contended()
	fmt.Println("held")
	<-wanted
	fmt.Println("wanted")
	<-term
	return h.Release()
}

// writeMutex RESOURCE locks a Mutex that it has cached, says "held", and unlocks at SIGTERM. It then writes without a
// pause, each time long enough for a flag, until the next SIGTERM.
func writeMutex(d *libo2dlm.Domain, args []string) error {
	term := make(chan os.Signal, 1)
	signal.Notify(term, syscall.SIGTERM)
	defer signal.Stop(term)
	m := d.Mutex(args[0], nil).Locker()
	m.Lock()
	//lint:ignore SA2001 the first write only fills the cache
	m.Unlock()
	m.Lock()
	fmt.Println("held")
	<-term
	m.Unlock()
	for len(term) == 0 {
		m.Lock()
		time.Sleep(200 * time.Millisecond)
		m.Unlock()
	}
	return nil
}

// timedMutex RESOURCE TIMEOUT calls RLock and then Lock of a Mutex, and says for each "locked" or "timeout".
func timedMutex(d *libo2dlm.Domain, args []string) error {
	timeout, err := time.ParseDuration(args[1])
	if err != nil {
		return err
	}
	m := d.Mutex(args[0], nil)
	call := func(lock func(context.Context) error, unlock func()) error {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		switch err := lock(ctx); {
		case err == nil:
			unlock()
			fmt.Println("locked")
		case errors.Is(err, context.DeadlineExceeded):
			fmt.Println("timeout")
		default:
			return err
		}
		return nil
	}
	return errors.Join(call(m.RLock, m.RUnlock), call(m.Lock, m.Unlock))
}

const (
	domainDir = "/dlm/" + domain + "/"
	listFiles = "ls -A " + domainDir
	sweepPID  = "$(pgrep -x o2cb-sweep)"

	// noRequest succeeds if no thread of a lock command waits in the kernel.
	noRequest = "! pgrep -f '^o2cb_ctl wait-for-lock'"
)

func flagPath(lock string) string { return "'" + domainDir + dlmfs.Flag(lock) + "'" }

func awaitFlag(t *testing.T, n *lab.Node, lock string) {
	t.Helper()
	rig.Await(t, n, "the flag is raised", "ls -l /proc/[0-9]*/fd 2>&- | grep -qF "+flagPath(lock), listFiles)
}

// lockCommand returns the command line of o2cb_ctl lock.
func lockCommand(t *testing.T, options, lock, command string) string {
	return fmt.Sprintf("%s lock %s %s %s -- %s", rig.Tool(t, "o2cb_ctl"), options, domain, lock, command)
}

// startJob runs a long job under a lock, in a process group of its own. It returns the shell word for that group.
func startJob(t *testing.T, n *lab.Node, options, lock string) (group string) {
	t.Helper()
	pid := "/tmp/" + lock + ".pid"
	n.MustShell("setsid " + lockCommand(t, options, lock, "sleep 1000") + " >/dev/null 2>&1 & echo $! >" + pid)
	rig.Await(t, n, "the job runs", "pgrep -g $(cat "+pid+") -x sleep", listFiles)
	return "-$(cat " + pid + ")"
}

// wantRefusal runs a lock command that must give up, and leave no process behind.
func wantRefusal(t *testing.T, n *lab.Node, options, lock string) {
	t.Helper()
	if r := n.Shell(lockCommand(t, options, lock, "true")); r.Status != 1 {
		t.Fatalf("lock %s %s: %+v", options, lock, r)
	}
	rig.Await(t, n, "the command has left no request", noRequest, "ps -eLo stat,wchan:30,args")
}

// A worker that is refused many locks exits while they are still held. No node keeps a file.
func testRefusedWorker(t *testing.T, c *lab.Cluster) {
	for _, n := range c.Nodes() {
		rig.Await(t, n, "the sweep runs", "test -e /run/o2cb/sweep", "ps -ef")
	}
	count := 40
	if rig.Soaking() {
		count = 200
	}
	holder := c.Node(0).StartSelf("jobs", strconv.Itoa(count))
	holder.WaitLine("held")
	awaitFlag(t, c.Node(0), fmt.Sprint("job", count-1))
	mustSelf(t, c.Node(1), "refusedjobs", strconv.Itoa(count))
	holder.Kill(syscall.SIGTERM)
	good(t, holder)
	for _, n := range c.Nodes()[:2] {
		if files := n.MustShell(listFiles).Stdout; files != "" {
			t.Errorf("%s has these files:\n%s", n.Name(), files)
		}
	}
}

// The command gives up cleanly whatever the holder does, and gets the lock of a holder that was killed.
func testRefusedCommands(t *testing.T, c *lab.Cluster) {
	holder, other := c.Node(0), c.Node(1)
	for i, options := range []string{"-x", "-s", "-F"} {
		lock := fmt.Sprint("command", i)
		group := startJob(t, holder, options, lock)
		holder.MustShell("kill -STOP " + group)
		wantRefusal(t, other, "-n", lock)
		if options != "-s" { // only a request in the kernel keeps new readers out
			wantRefusal(t, other, "-w 0.5", lock)
			wantRefusal(t, other, "-n -s", lock)
		}
		rig.Await(t, other, "the refusals have left no file", "! "+listFiles+" | grep "+lock, listFiles)
		holder.MustShell("kill -KILL " + group)
		other.MustShell(lockCommand(t, "-n --grace 1m", lock, "true"))
	}

	// A third node has the gate, and waits in the kernel.
	first, second := holderAndWaiter(t, holder, c.Node(2), "queue")
	awaitFlag(t, holder, "queue")
	wantRefusal(t, other, "-n", "queue")
	killed(t, first, second)

	// A waiter with a limit shows as one, and gets the lock.
	group := startJob(t, holder, "", "limit")
	waiter := other.Start(lab.Command{Args: []string{"sh", "-c", lockCommand(t, "-w 5m", "limit", "true")}})
	rig.Await(t, other, "locks shows the waiter", rig.Tool(t, "o2cb_ctl")+" locks "+domain+" | grep 'limit .*o2cb_ctl: true *$'",
		rig.Tool(t, "o2cb_ctl")+" locks")
	holder.MustShell("kill -TERM " + group)
	good(t, waiter)

	// One that is terminated leaves no file.
	group = startJob(t, holder, "", "ended")
	waiter = other.Start(lab.Command{Args: []string{"sh", "-c", "exec " + lockCommand(t, "-w 5m", "ended", "true")}})
	rig.Await(t, other, "the waiter polls", "ls -l /proc/[0-9]*/task/*/fd 2>&- | grep -q 'o2cb-wait .*/ended'", listFiles)
	waiter.Kill(syscall.SIGTERM)
	rig.Await(t, other, "the waiter has left no file", noRequest+" && ! "+listFiles+" | grep ended", listFiles)
	holder.MustShell("kill -TERM " + group)
}

// All nodes try a lock at the same moment. One gets it, and the others exit while its job runs.
func testCron(t *testing.T, c *lab.Cluster) {
	for round := range 4 {
		lock := fmt.Sprint("cron", round/2) // new, and then cached
		job := "sh -c 'touch /tmp/won; until test -e /tmp/end; do sleep 0.2; done'"
		rig.Together(t, c.Nodes(), "rm -f /tmp/won /tmp/lost /tmp/end; ("+lockCommand(t, "-n --grace 1s", lock, job)+" || touch /tmp/lost; rm -f /tmp/won) >/dev/null 2>&1 &")
		winners := 0
		for _, n := range c.Nodes() {
			rig.Await(t, n, "the command has its answer, and no request", "{ test -e /tmp/won || test -e /tmp/lost; } && "+noRequest, "ps -eLo stat,wchan:30,args")
			if n.Shell("test -e /tmp/won").Status == 0 {
				winners++
			}
		}
		if winners != 1 {
			t.Errorf("%d nodes run the job %s", winners, lock)
		}
		rig.Together(t, c.Nodes(), "touch /tmp/end; while test -e /tmp/won; do sleep 0.1; done")
	}
}

// A refusal removes only files that it has created. Here the older file of the refused node is all that keeps the value.
func testRefusalKeepsValue(t *testing.T, c *lab.Cluster) {
	const lock = "kept value"
	mustSelf(t, c.Node(1), "act", lock, "lock", "set=precious", "release")
	holder := c.Node(0).StartSelf("act", lock, "lock", "pause", "drop")
	holder.WaitLine("pause")
	mustSelf(t, c.Node(1), "act", lock, "try-busy")
	c.Node(1).MustShell("test -e '" + domainDir + lock + "'")
	holder.Kill(syscall.SIGTERM)
	good(t, holder)
	c.Node(1).StartSelf("act", lock, "lock", "read", "release").WaitLine("value precious")
}

// A holder that listens for requests hears of a try. The late grant of that try leaves no file.
func testLateGrant(t *testing.T, c *lab.Cluster) {
	holder := c.Node(0).StartSelf("listen", "late")
	holder.WaitLine("held")
	try := c.Node(1).StartSelf("act", "late", "try-busy")
	holder.WaitLine("wanted")
	try.WaitLine("try-busy")
	holder.Kill(syscall.SIGTERM)
	good(t, holder)
	good(t, try)
	c.Node(1).MustShell("! " + listFiles + " | grep late")
}

// A program whose calls of a Mutex have timed out exits while the writer continues. Endless writes do not starve such calls.
func testRefusedMutex(t *testing.T, c *lab.Cluster) {
	const lock = "shard"
	want := func(timeout, output string) {
		t.Helper()
		if r := c.Node(1).RunSelf("timedmutex", lock, timeout); r.Status != 0 || r.Stdout != output {
			t.Fatalf("calls with a timeout of %s, want %q: %+v", timeout, output, r)
		}
	}
	want("1m", "locked\nlocked\n") // a node's first request would pass the gate in any case
	writer := c.Node(0).StartSelf("writemutex", lock)
	writer.WaitLine("held")
	awaitFlag(t, c.Node(0), lock)
	want("300ms", "timeout\ntimeout\n")
	writer.Kill(syscall.SIGTERM)
	want("1m", "locked\nlocked\n")
	writer.Kill(syscall.SIGTERM)
	good(t, writer)
}

// Calls that poll many flags must not make each other's tests late, or none would see its flag go.
func testManyPollers(t *testing.T, c *lab.Cluster) {
	rig.Soak(t)
	holder := c.Node(0).StartSelf("jobs", "300")
	holder.WaitLine("held")
	awaitFlag(t, c.Node(0), "job299")
	waiter := c.Node(1).StartSelf("awaitjobs", "300")
	waiter.WaitLine("polling")
	released := time.Now()
	holder.Kill(syscall.SIGTERM)
	good(t, holder)
	good(t, waiter)
	t.Logf("all were granted within %v", time.Since(released))
}

// While the sweep is stopped, only a killed holder leaves a flag. It holds up no call without a deadline, and no
// lock of clinit. The next user of the lock on that node removes it, and so does the start of a new sweep.
func testStoppedSweep(t *testing.T, c *lab.Cluster) {
	n, other := c.Node(0), c.Node(1)
	leaveFlag := func(lock string) {
		t.Helper()
		group := startJob(t, n, "", lock)
		n.MustShell("kill -KILL " + group)
		wantRefusal(t, other, "-n", lock)
	}
	n.MustShell("kill -STOP " + sweepPID)
	n.MustShell(lockCommand(t, "", "own", "test -e "+flagPath("own")) + " && test ! -e " + flagPath("own"))
	n.MustShell(rig.Tool(t, "o2cb_ctl") + " lock " + dlmfs.ClinitDomain + ` note -- test ! -e '/dlm/clinit/` + dlmfs.Flag("note") + "'")

	leaveFlag("stale")
	other.MustShell(lockCommand(t, "", "stale", "true"))
	mustSelf(t, n, "act", "stale", "lock", "release")
	n.MustShell("test ! -e " + flagPath("stale"))

	leaveFlag("restart")
	n.MustShell("kill -KILL " + sweepPID)
	other.MustShell(lockCommand(t, "-n --grace 1m", "restart", "true"))
}

// A node goes offline after a refusal, while the other node's job runs. It is the master of the gate, so the gate
// loses its value. The third node must still find the flag.
func testOfflineAfterRefusal(t *testing.T, c *lab.Cluster) {
	c.Node(1).MustShell(lockCommand(t, "", "last", "true"))
	group := startJob(t, c.Node(0), "", "last")
	wantRefusal(t, c.Node(1), "-n", "last")
	c.Node(1).MustRun(rig.Tool(t, "o2cb_ctl"), "offline", "--force")
	rig.Await(t, c.Node(1), "the sweep ends with the service", "! pgrep -x o2cb-sweep", "ps -ef")
	wantRefusal(t, c.Node(2), "-w 1", "last")
	c.Node(0).MustShell("kill -TERM " + group)
}

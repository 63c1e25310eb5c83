// SPDX-License-Identifier: Apache-2.0

package locks

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// often is how the tests use a Lease.
var often = &libo2dlm.LeaseOptions{Poll: 100 * time.Millisecond}

// campaign NAME INFO owns a lease until SIGTERM, or until it is asked to resign, and says
// so. It ends as a program does, that waits for nothing which is left.
func campaign(args []string) int {
	d, err := libo2dlm.Join(context.Background(), domain, nil)
	if err == nil {
		err = errors.Join(campaignIn(d, args), d.Close())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

func campaignIn(d *libo2dlm.Domain, args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	l := d.Lease(args[0], often)
	fmt.Println("campaigns", os.Getpid())
	err := l.Campaign(ctx, []byte(args[1]))
	if errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		return err
	}
	token, err := l.Token()
	fmt.Println("owns", token, "left", l.Left())
	select {
	case <-ctx.Done():
	case <-l.Asked():
	}
	err = errors.Join(err, l.Resign(context.Background()))
	fmt.Println("resigned")
	return err
}

// watch NAME prints who owns a lease, until SIGTERM.
func watch(d *libo2dlm.Domain, args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	for o, err := range d.Lease(args[0], often).Watch(ctx) {
		switch {
		case errors.Is(err, libo2dlm.ErrNoOwner):
			fmt.Println("owner: nobody")
		case errors.Is(err, libo2dlm.ErrOwnerUnknown):
			fmt.Println("owner: unknown")
		case err != nil:
			return err
		default:
			fmt.Printf("owner: %s\n", o.Info)
		}
	}
	return nil
}

// ask NAME asks the owner of a lease to resign.
func ask(d *libo2dlm.Domain, args []string) error {
	return d.Lease(args[0], often).Ask(context.Background())
}

// A lease passes on: at once when its owner resigns, and to a process of its node when the
// owner is killed.
func testLease(t *testing.T, c *lab.Cluster) {
	const name = "lease"
	watcher := c.Node(2).StartSelf("watch", name)
	watcher.WaitLine("owner: nobody")
	first := c.Node(0).StartSelf("campaign", name, "first")
	last := number(first.WaitLine("owns"))
	watcher.WaitLine("owner: first")

	neighbour := c.Node(0).StartSelf("campaign", name, "neighbour")
	neighbour.WaitLine("campaigns")
	elsewhere := c.Node(1).StartSelf("campaign", name, "elsewhere")
	elsewhere.WaitLine("campaigns")
	killed := time.Now()
	first.Kill(syscall.SIGKILL)
	line := neighbour.WaitLine("owns")
	t.Logf("taken over on the node %v after the kill", time.Since(killed))
	if token := number(line); token <= last || !strings.Contains(line, fmt.Sprint("left ", libo2dlm.LeftProcesses)) {
		t.Errorf("after token %d: %s", last, line)
	} else {
		last = token
	}
	first.Wait()
	watcher.WaitLine("owner: neighbour")
	if strings.Contains(elsewhere.Stdout(), "owns") {
		t.Error("another node has the lease of a process that was killed")
	}

	mustSelf(t, c.Node(2), "ask", name)
	asked := time.Now()
	neighbour.WaitLine("resigned")
	line = elsewhere.WaitLine("owns")
	t.Logf("passed on %v after it was asked for", time.Since(asked))
	if token := number(line); token <= last || !strings.Contains(line, fmt.Sprint("left ", libo2dlm.LeftNothing)) {
		t.Errorf("after token %d: %s", last, line)
	}
	good(t, neighbour)
	watcher.WaitLine("owner: elsewhere")

	candidate := c.Node(0).StartSelf("campaign", name, "candidate")
	candidate.WaitLine("campaigns")
	told := time.Now()
	candidate.Kill(syscall.SIGTERM)
	good(t, candidate)
	t.Logf("a candidate has ended %v after SIGTERM", time.Since(told))
	elsewhere.Kill(syscall.SIGTERM)
	good(t, elsewhere)
	watcher.WaitLine("owner: nobody")
	watcher.Kill(syscall.SIGTERM)
	good(t, watcher)
}

// testLastLeaderKilled: an observer on another node learns of a leader's death, although no candidate takes over.
func testLastLeaderKilled(t *testing.T, c *lab.Cluster) {
	leader := c.Node(0).StartSelf("lead", "run")
	leader.WaitLine("granted")
	watcher := c.Node(1).StartSelf("watch", "leader")
	if line := watcher.WaitLine("owner:"); strings.TrimSpace(line) != "owner:" { // the leader publishes no info
		t.Errorf("beside a live leader: %s", line)
	}
	leader.Kill(syscall.SIGKILL)
	leader.Wait()
	watcher.WaitLine("owner: nobody")
	watcher.Kill(syscall.SIGTERM)
	good(t, watcher)
}

// testLeaseTwoKilled: an owner is killed, and then a candidate of his node whose request is under way.
// What the owner has left may still run, so the lease stays with the node.
func testLeaseTwoKilled(t *testing.T, c *lab.Cluster) {
	const name = "twice"
	n := c.Node(0)
	owner := n.StartSelf("campaign", name, "owner")
	owner.WaitLine("owns")
	elsewhere := c.Node(1).StartSelf("campaign", name, "elsewhere")
	elsewhere.WaitLine("campaigns")
	candidate := n.StartSelf("campaign", name, "candidate")
	pid := number(candidate.WaitLine("campaigns"))

	// The process that makes the candidate's requests is stopped with one in its socket.
	const agents = "pgrep -P %d"
	rig.Await(t, n, "the candidate asks", fmt.Sprintf(agents, pid), "ps -ef")
	agent := strings.TrimSpace(n.MustShell(fmt.Sprintf(agents, pid)).Stdout)
	n.MustRun("kill", "-STOP", agent)
	time.Sleep(10 * often.Poll)
	for _, p := range []*lab.Process{owner, candidate} {
		p.Kill(syscall.SIGKILL)
		p.Wait()
	}
	n.MustRun("kill", "-CONT", agent)
	rig.Await(t, n, "the request is over", "! kill -0 "+agent, "ps -ef")

	time.Sleep(10 * often.Poll)
	if strings.Contains(elsewhere.Stdout(), "owns") {
		t.Fatal("another node has the lease while processes of a killed owner may run")
	}
	next := n.StartSelf("campaign", name, "next")
	if line := next.WaitLine("owns"); !strings.Contains(line, fmt.Sprint("left ", libo2dlm.LeftProcesses)) {
		t.Errorf("the next one of the node %s", line)
	}
	next.Kill(syscall.SIGTERM)
	good(t, next)
	elsewhere.WaitLine("owns")
	elsewhere.Kill(syscall.SIGTERM)
	good(t, elsewhere)
}

// contend NAME DISK CANDIDATES SECONDS campaigns with many goroutines. Each owner writes who he
// is to the disk, and looks whether that stays.
func contend(d *libo2dlm.Domain, args []string) error {
	candidates, err := strconv.Atoi(args[2])
	if err != nil {
		return err
	}
	seconds, err := strconv.Atoi(args[3])
	if err != nil {
		return err
	}
	disk, err := openCounter(args[1])
	if err != nil {
		return err
	}
	defer disk.disk.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(seconds)*time.Second)
	defer cancel()
	var owned atomic.Int64
	errs := make(chan error, candidates)
	var all sync.WaitGroup
	for range candidates {
		all.Go(func() {
			l := d.Lease(args[0], often)
			for ctx.Err() == nil {
				if err := l.Campaign(ctx, nil); err != nil {
					if !errors.Is(err, context.DeadlineExceeded) {
						errs <- err
					}
					return
				}
				owned.Add(1)
				token := rand.Uint64()
				if err := alone(disk, token); err != nil {
					errs <- err
					return
				}
				// The lease is given up whatever came of it, and the machine may be busy.
				if err := l.Resign(context.Background()); err != nil && !errors.Is(err, context.DeadlineExceeded) {
					errs <- err
					return
				}
			}
		})
	}
	all.Wait()
	close(errs)
	for e := range errs {
		err = errors.Join(err, e)
	}
	fmt.Println("owned", owned.Load())
	return err
}

// contendedBlock is where owners write.
const contendedBlock = 64 * blockSize

// alone writes a number that nobody else writes, and fails when it does not stay.
func alone(disk *counter, mine uint64) error {
	write := func(block []byte) error {
		binary.LittleEndian.PutUint64(block, mine)
		_, err := disk.disk.WriteAt(block, contendedBlock)
		return err
	}
	if err := disk.block(contendedBlock, write); err != nil {
		return err
	}
	for range 3 {
		got, err := disk.at(contendedBlock)
		if err != nil {
			return err
		}
		if got != mine {
			return fmt.Errorf("two owners: %d and %d", mine, got)
		}
	}
	return nil
}

// A hundred candidates on three nodes: never two owners.
func testContenders(t *testing.T, c *lab.Cluster) {
	const candidates = 34 // on each node
	var running []*lab.Process
	for _, n := range c.Nodes() {
		running = append(running, n.StartSelf("contend", "contended", c.Disk(1), fmt.Sprint(candidates), "5"))
	}
	owned := 0
	for _, p := range running {
		good(t, p)
		owned += number(line(p.Stdout(), "owned"))
	}
	t.Logf("owned %d times", owned)
	if owned == 0 {
		t.Error("nobody had the lease")
	}
}

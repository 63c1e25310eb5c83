// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/claim"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockflag"
)

// A request is polite if its call may give up: it is a try, or a Lock with a deadline. The kernel cannot cancel a
// request, so a polite one does not ask for a lock whose flag is raised (see flag.go):
//
//   - A try tests the flag before it waits for the gate, because another waiter may have the gate for a long time.
//     It tests again at the gate. If the flag is raised, it gives the gate up, and polls until its grace ends.
//   - A Lock polls while it holds the gate. That keeps its place, and it can close the gate at any time.
//
// A polite request that fails, or is granted too late, also removes the files that it has created.
// A caller without a hold could not.

const (
	// The pause between two tests of a flag is minPoll, plus a part of the time that the request has polled. A Lock
	// so gets the lock at most a sixteenth of its waiting time late.
	minPoll      = 2 * time.Millisecond
	maxPoll      = 200 * time.Millisecond
	lockPollPart = 16
	tryPollPart  = 2

	// lateTests is how many tests without an answer make a Lock go on, unless it has seen the flag. So a dead node
	// that never used the lock delays it by less than two seconds.
	lateTests = 3

	// maxFirstTests is how many requests of a domain can make their first test at the same time.
	maxFirstTests = 4

	// retryTime is how long a request keeps the gate for a caller that may call Lock again after a timeout.
	retryTime = 20 * time.Millisecond
)

// errFlagged is the result of a try's request that has found the flag raised.
var errFlagged = fmt.Errorf("%w: another node holds it", ErrBusy)

// flagAnswer is the result of the test of a flag.
type flagAnswer uint8

const (
	flagIsUnknown flagAnswer = iota // the request proceeds as if there were no flags
	flagIsDown
	flagIsUp
	flagIsLate // there was no answer in time, because a node is dead or overloaded
)

// mayBeUp reports whether a request that expects a flag must still hold back. Otherwise an overloaded node would
// leave requests in the kernel.
func (a flagAnswer) mayBeUp() bool { return a == flagIsUp || a == flagIsLate }

// testQueue limits the tests of flags that run at the same time.
type testQueue struct {
	// A test has a turn while its request waits for the answer. Without this limit, many tests would make each other
	// late, and never end.
	turns chan struct{}

	// A test has a slot (see chore.go) until it ends, even if it is late.
	slots chan struct{}

	// late counts the tests that have a slot, and that have taken longer than lockflag.Timeout.
	late *atomic.Int32
}

func newTestQueue(turns int) testQueue {
	return testQueue{turns: make(chan struct{}, turns), slots: newSlots(), late: new(atomic.Int32)}
}

// testFlag finds out whether another node holds the lock at a level that excludes this one. It waits for a turn,
// and then takes lockflag.Timeout at most. It may be called on a wait thread.
func (r *resource) testFlag(tests testQueue, dir *lockdir.Dir, level Level) flagAnswer {
	d, lock := r.domain, r.name
	// A process that is killed during its test leaves a stale flag too.
	if !lockflag.IsSwept(d.claimDir, dir.FD) {
		return flagIsUnknown
	}
	tests.turns <- struct{}{}
	defer func() { <-tests.turns }()
	if !r.hasWaiter() {
		return flagIsLate
	}
	return tests.run(d, dir, func() flagAnswer {
		switch raised, err := lockflag.IsRaised(dir, lock, level.mode()); {
		case raised:
			return flagIsUp
		case err == nil:
			return flagIsDown
		case errors.Is(err, claim.ErrClaimed): // by an earlier test, which still waits
			return flagIsLate
		}
		return flagIsUnknown
	})
}

// run runs a test as a chore, and waits lockflag.Timeout at most for its answer. The caller has a turn.
func (q testQueue) run(d *Domain, dir *lockdir.Dir, test func() flagAnswer) flagAnswer {
	// A dead node has blocked all slots. If each request waited for one during its turn, the domain would pass on only
	// a few locks in a second, also between the nodes that are alive.
	if int(q.late.Load()) >= cap(q.slots) {
		return flagIsLate
	}
	answer := flagIsUnknown
	done := make(chan struct{})
	returned := make(chan struct{})
	defer close(returned)
	d.mu.Lock()
	d.beginChore(dir, q.slots, returned, func(refused error) {
		defer close(done)
		if refused != nil {
			return
		}
		timer := time.AfterFunc(lockflag.Timeout, func() { q.late.Add(1) })
		answer = test()
		if wasLate := !timer.Stop(); wasLate {
			q.late.Add(-1)
		}
	})
	d.mu.Unlock()
	if !awaitChore(done, lockflag.Timeout) {
		return flagIsLate
	}
	return answer
}

// requestPolitely makes the blocking request of a try, and makes it again each time a flag has gone.
func (r *resource) requestPolitely(q request) (granted, error) {
	for {
		got, err := r.requestBlocking(q)
		if err != errFlagged {
			return got, err
		}
		if !r.pollForTry(q) {
			return noGrant, lockfd.ErrNoWaiter
		}
	}
}

// pollForTry waits until the flag is not raised. It returns false if the try has ended first.
func (r *resource) pollForTry(q request) bool {
	d := r.domain
	defer r.beginPolling()()
	isWaiting := func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return r.first == q.waiter && r.first.serial == q.serial
	}
	for began := time.Now(); isWaiting(); {
		r.pauseBetweenTests(time.Since(began) / tryPollPart)
		if isWaiting() && !r.testFlag(d.flags.pollTests, q.dir, q.level).mayBeUp() {
			return true
		}
	}
	return false
}

// beginPolling records that the resource's request polls a flag, until end is called.
func (r *resource) beginPolling() (end func()) {
	d := r.domain
	d.mu.Lock()
	defer d.mu.Unlock()
	r.polling = make(chan struct{}, 1)
	d.flags.pollers++
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		r.polling = nil
		d.flags.pollers--
	}
}

// pauseBetweenTests waits for minPoll and the extra time, or until cancelWait is called.
func (r *resource) pauseBetweenTests(extra time.Duration) {
	d := r.domain
	d.mu.Lock()
	cancelled := r.polling
	// With many pollers, the pauses grow so that all together make one test in each minPoll.
	pause := max(min(minPoll+extra, maxPoll), time.Duration(d.flags.pollers)*minPoll)
	d.mu.Unlock()
	// The pause varies, because two tests at the same moment can refuse each other.
	awaitChore(cancelled, pause-rand.N(pause/4))
}

// checkFlagEarly returns errFlagged if a try must not wait for the gate. It runs on the wait thread, as do the
// methods below.
func (b *blockingRequest) checkFlagEarly() error {
	if b.firstTest(b.level) == flagIsUp {
		return errFlagged
	}
	if b.grace != nil {
		b.grace.restart() // the grace is for the answers to the requests that follow
	}
	return nil
}

func (b *blockingRequest) firstTest(level Level) flagAnswer {
	return b.resource.testFlag(b.resource.domain.flags.firstTests, b.dir, level)
}

// isClear reports whether an open gate has the value gateIsClear.
func isClear(gate int) bool {
	value, err := dlmfs.ReadBlock(gate)
	return err == nil && value[0] == gateIsClear
}

// checkFlagAtGate returns nil when a request that holds the gate may wait for the lock in the kernel.
func (b *blockingRequest) checkFlagAtGate() error {
	if b.queueing != dontWait {
		return b.pollForLock()
	}
	if b.firstTest(b.level).mayBeUp() {
		return errFlagged
	}
	if b.grace != nil {
		b.grace.restart()
	}
	return nil
}

// pollForLock waits while an exclusive holder has raised the flag. The flags of readers do not count, because only a
// request in the kernel keeps new readers out.
func (b *blockingRequest) pollForLock() error {
	r := b.resource
	answer := b.firstTest(Shared)
	for tests := 1; answer == flagIsLate && tests < lateTests; tests++ {
		answer = b.firstTest(Shared)
	}
	if answer == flagIsLate && !r.hasWaiter() {
		return lockfd.ErrNoWaiter
	}
	if answer != flagIsUp {
		return nil
	}
	defer r.beginPolling()()
	b.showWaiterOfNewLock()
	for began := time.Now(); answer.mayBeUp(); {
		if !b.awaitWaiter() {
			return lockfd.ErrNoWaiter
		}
		// A later call without a deadline has taken the request over. A stale flag must not hold it up.
		if !r.hasPoliteWaiter() {
			return nil
		}
		r.pauseBetweenTests(time.Since(began) / lockPollPart)
		answer = r.testFlag(r.domain.flags.pollTests, b.dir, Shared)
	}
	return nil
}

// awaitWaiter reports whether a call still wants the request's grant, or does so again within retryTime.
func (b *blockingRequest) awaitWaiter() bool {
	for began := time.Now(); !b.resume(); time.Sleep(minPoll) {
		if b.resource.domain.isClosed() || time.Since(began) > retryTime {
			return false
		}
	}
	return true
}

// hasPoliteWaiter reports whether the first waiter may give up. It also reports true for an empty queue.
func (r *resource) hasPoliteWaiter() bool {
	r.domain.mu.Lock()
	defer r.domain.mu.Unlock()
	return r.first == nil || r.first.mayGiveUp()
}

// lockOrRemove is lock for a polite request that creates this node's files of the lock. It removes them again
// unless a caller gets the lock. They carry no value and no token, because the request has had the claim since
// before they existed.
func (b *blockingRequest) lockOrRemove(claimFD int) (int, error) {
	r := b.resource
	fd, err := b.lock(true)
	if err == nil && b.resume() {
		b.created = true // the waiter can still leave before the grant reaches it
		return fd, nil
	}
	if err == nil {
		_ = lockfd.Close(fd)
		b.closeGate()
		err = lockfd.ErrNoWaiter
	}
	// A removal needs the exclusive claim, and no user in another group: see package claim.
	exclusive := lockfd.Range(unix.F_WRLCK, lockfd.OffsetOf(&r.file), claim.ClaimByte, 1)
	if lockfd.SetRange(claimFD, exclusive) == nil && !b.mark.SeesForeignUser() {
		_ = r.domain.unlinkFiles(b.dir, r.name, b.queues)
	}
	return lockfd.None, err
}

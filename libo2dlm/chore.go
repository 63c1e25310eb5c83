// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"errors"
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/threadlimit"
)

// This file runs chores. A chore is work in the background that leaves a file behind if the process exits during it, such
// as the removal of a flag or of an unused file. So Close waits for it, and also for polite requests.
//
// A dead node can block a chore in the kernel until it is declared dead. If that chore is an unlink, it also blocks
// each lookup of a new name in the domain's directory. A blocked chore occupies a thread, and the Go runtime keeps
// its threads for ever. So a chore needs a slot, and those that find none wait without a thread.

const (
	// closeWait is how long Close waits for all chores. It is reached only if another node is slow or dead.
	closeWait = 250 * time.Millisecond

	// slotsPerKind is above maxFirstTests, so a test waits for a slot only if others are late. More unlinks would
	// not be faster, because each locks the directory.
	slotsPerKind = 6
)

// choreSlots has a semaphore for each kind of chore, except for the two kinds of testQueue. The kinds are separate so
// that requests which wait for a dead node do not keep a flag from being lowered.
type choreSlots struct{ raises, lowers, removals chan struct{} }

func newSlots() chan struct{} { return make(chan struct{}, slotsPerKind) }

// errChoreCancelled means that a chore was cancelled while it waited for a slot.
var errChoreCancelled = errors.New("the work was cancelled")

// beginChore runs work on a new goroutine when one of the slots is free, and keeps dir open for it. cancel ends the
// wait for a slot, and may be nil. The caller holds mu.
//
// work is always called. It gets an error if it was cancelled or the process is at its limit of threads, and must
// then not block.
func (d *Domain) beginChore(dir *lockdir.Dir, slots chan struct{}, cancel <-chan struct{}, work func(refused error)) {
	dir.Refs++
	d.chores++
	go func() {
		defer d.endChore()
		defer d.releaseDir(dir)
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-cancel:
			work(errChoreCancelled)
			return
		}
		if err := threadlimit.Process.Await(); err != nil {
			work(err)
			return
		}
		defer threadlimit.Process.Release()
		work(nil)
	}()
}

func (d *Domain) endChore() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.chores--
}

// isDone reports whether done is closed or nil.
func isDone(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return done == nil
	}
}

// awaitChore waits until done is closed, and reports whether that happened within the limit. done may be nil.
func awaitChore(done <-chan struct{}, limit time.Duration) bool {
	if done == nil {
		return true
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-done:
		return true
	case <-timer.C:
		return false
	}
}

// finishChores hurries the chores of a closed domain, and waits for them for a moment.
func (d *Domain) finishChores() {
	isBusy := func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.flags.ticker != nil {
			_ = d.flags.ticker.SetReadDeadline(time.Unix(1, 0))
		}
		return d.chores > 0
	}
	for began := time.Now(); isBusy() && time.Since(began) < closeWait; {
		time.Sleep(lockfd.MinRetry/8 + time.Since(began)/4)
	}
}

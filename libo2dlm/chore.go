// SPDX-License-Identifier: Apache-2.0

package libo2dlm

import (
	"time"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/threadlimit"
)

// This file runs chores. A chore is work in the background that leaves a file behind if the process exits during it, such
// as the removal of a flag or of an unused file. So Close waits for it.

// closeWait is how long Close waits for all chores. It is reached only if another node is slow or dead.
const closeWait = 250 * time.Millisecond

// beginChore runs work on a new goroutine, and keeps dir open for it. hasThread is false if the process is at its
// limit of threads, and work must then not block. The caller holds mu.
func (d *Domain) beginChore(dir *lockdir.Dir, work func(hasThread bool)) {
	dir.Refs++
	d.chores++
	go func() {
		defer d.endChore()
		defer d.releaseDir(dir)
		if threadlimit.Process.Await() != nil {
			work(false)
			return
		}
		defer threadlimit.Process.Release()
		work(true)
	}()
}

func (d *Domain) endChore() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.chores--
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

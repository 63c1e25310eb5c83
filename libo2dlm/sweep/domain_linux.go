// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockflag"
)

const (
	// A process normally removes its own flag or lease just after the close. The sweep gives it this much time.
	flagDelay  = 5 * time.Millisecond
	leaseDelay = 100 * time.Millisecond

	// A file that is still in use is watched, and also checked again after pauses that grow by backoff up to
	// maxPause. That covers a close just before the watch, an event that comes before the kernel has released the
	// file, and the limit of watches.
	backoff  = 4
	maxPause = time.Minute
)

// kind is the reason for which a file is checked.
type kind uint8

const (
	wholeDomain kind = iota // its files may be older than the watch
	flagFile
	passOnTag   // it leads to a taggedLease
	taggedLease // its owner has the option PassOn
	touchedFile // it may be a refused lease, which is then watched
	readLease   // it is a refused lease, and a program has read it
)

// check is a pending look at one file.
type check struct {
	kind  kind
	at    time.Time
	pause time.Duration // the time since the last event or check
}

// domain sweeps one lock domain. Each has its own goroutine, because a call can wait for a dead node.
type domain struct {
	sweep *sweep
	name  string
	path  string
	stop  func()
	wake  chan struct{} // tells run of a new check

	// Only the goroutine of run uses these.
	dir   *lockdir.Dir   // open only during a round of checks, because it keeps the domain joined
	watch map[string]int // the watches of files, by name

	mu  sync.Mutex       // guards due
	due map[string]check // by the name of the file
}

func (d *domain) onCreate(name string) {
	switch {
	case dlmfs.IsFlag(name):
		d.schedule(name, flagFile, flagDelay)
	case dlmfs.IsPassOnTag(name):
		d.schedule(name, passOnTag, leaseDelay)
	}
}

// onTouch handles a change of a file's times or mode. dlmfs.RecordRefusal is one of those.
func (d *domain) onTouch(name string) {
	if !dlmfs.IsGate(name) {
		d.schedule(name, touchedFile, leaseDelay)
	}
}

func (d *domain) onClose(name string) {
	if dlmfs.IsFlag(name) {
		d.schedule(name, flagFile, flagDelay)
	} else {
		d.schedule(name, readLease, leaseDelay)
	}
}

// schedule checks a file after a pause, unless a check is due earlier.
func (d *domain) schedule(name string, k kind, pause time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := check{kind: k, at: time.Now().Add(pause), pause: pause}
	pending, isPending := d.due[name]
	if isPending && k == touchedFile {
		return // the pending check knows more
	}
	if isPending && pending.at.Before(next.at) {
		next.at = pending.at
	}
	d.due[name] = next
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// run makes the checks when they are due.
func (d *domain) run(ctx context.Context, listDelay time.Duration) {
	d.watchNewFiles()
	d.schedule(".", wholeDomain, listDelay)
	for ctx.Err() == nil {
		checks, next := d.takeDue()
		for name, c := range checks {
			d.examine(ctx, name, c)
		}
		if d.dir != nil {
			d.dir.Unref()
			d.dir = nil
		}
		if len(checks) > 0 {
			continue
		}
		select {
		case <-next:
		case <-d.wake:
		case <-ctx.Done():
		}
	}
}

// takeDue removes and returns the checks that are due. next fires when the next check is due, and is nil without one.
func (d *domain) takeDue() (checks map[string]check, next <-chan time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	checks = map[string]check{}
	now, wait := time.Now(), maxPause
	for name, c := range d.due {
		if c.at.After(now) {
			wait = min(wait, c.at.Sub(now))
			continue
		}
		checks[name] = c
		delete(d.due, name)
	}
	if len(d.due) == 0 {
		return checks, nil
	}
	return checks, time.After(wait)
}

// examine makes one check, and arranges for the next one.
func (d *domain) examine(ctx context.Context, name string, c check) {
	// The check opens and closes the file, which must not count as an event.
	if watch, isWatched := d.watch[name]; isWatched {
		d.sweep.unwatch(watch)
		delete(d.watch, name)
	}
	if !d.has(name) {
		return
	}
	switch {
	case c.kind == wholeDomain:
		d.list(ctx)
	case c.kind == passOnTag:
		d.findLease(name)
	case c.kind == flagFile:
		if !d.lowerFlag(name) {
			d.checkAgain(name, c)
		}
	case d.has(dlmfs.PassOnTag(name)):
		if d.isLeaseInUse(name) || !d.passOn(ctx, name) {
			d.checkAgain(name, check{kind: taggedLease, pause: c.pause})
		}
	case !dlmfs.IsRefused(filepath.Join(d.path, name)):
	case c.kind == readLease:
		// If the file stays, this request marks it as refused again, which renews the watch.
		d.passOn(ctx, name)
	default:
		d.watchClose(name, unix.IN_CLOSE_NOWRITE)
	}
}

func (d *domain) watchNewFiles() (ok bool) {
	_, err := d.sweep.watch(d.path, unix.IN_CREATE|unix.IN_ATTRIB, target{domain: d})
	return err == nil
}

// list schedules a check for each file that needs one. It finds none if the domain was left.
func (d *domain) list(ctx context.Context) {
	// The watch comes before the list, so that no new file is missed. At the limit of watches, lists replace it.
	if !d.watchNewFiles() {
		d.schedule(".", wholeDomain, time.Second)
	}
	names, _ := dlmfs.List(d.path, ctx.Err)
	for _, name := range names {
		d.onCreate(name)
		if !dlmfs.IsGate(name) && dlmfs.IsRefused(filepath.Join(d.path, name)) {
			d.onTouch(name)
		}
	}
}

// findLease schedules a check for the lease of a tag, whose name has only a hash.
func (d *domain) findLease(tag string) {
	leases, _ := dlmfs.TaggedLeases(d.path) // it fails only if the domain was left
	for _, lease := range leases {
		if dlmfs.PassOnTag(lease) == tag {
			d.schedule(lease, taggedLease, flagDelay)
		}
	}
}

// checkAgain checks a file that is in use when it is closed, or after a longer pause.
func (d *domain) checkAgain(name string, last check) {
	d.watchClose(name, unix.IN_CLOSE)
	d.schedule(name, last.kind, min(last.pause*backoff, maxPause))
}

func (d *domain) watchClose(name string, mask uint32) {
	// Without a watch, the next check still comes.
	if watch, err := d.sweep.watch(filepath.Join(d.path, name), mask|unix.IN_ONESHOT, target{d, name}); err == nil {
		d.watch[name] = watch
	}
}

func (d *domain) has(name string) bool {
	_, err := os.Lstat(filepath.Join(d.path, name))
	return err == nil
}

// open returns the domain's directory, or nil after a failure.
func (d *domain) open() *lockdir.Dir {
	if d.dir == nil {
		d.dir, _ = openDomain(d.path, d.sweep.claimDir)
	}
	return d.dir
}

// lowerFlag removes a flag unless it is in use, and reports whether it is gone.
func (d *domain) lowerFlag(name string) bool {
	dir := d.open()
	return dir != nil && lockflag.Lower(dir, name) == nil
}

// SPDX-License-Identifier: Apache-2.0

package fairqueue

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/waitthread"
)

// checkInterval is how often a ticket checks that it is still wanted. A caller that retries
// at once after a timeout keeps its place.
const checkInterval = 250 * time.Millisecond

// ticket is one request's place in a queue. Its thread holds the helper locks in a descriptor table of its own. So
// a ticket that is stuck in the kernel keeps neither the claim nor any lock of its process.
type ticket struct {
	dir    *lockdir.Dir
	names  names
	node   uint8
	thread *waitthread.Thread
	held   []int // the descriptors of guard and slot

	followed bool // another ticket waited for the slot when this one left
}

// run enters the queue, sends the name of the slot to wait for, and keeps the place. It runs on the
// ticket's thread, as do the methods below.
func (t *ticket) run(entered chan<- string, done <-chan struct{}, wanted func() bool) {
	predecessor, err := t.enqueue()
	entered <- predecessor
	for keep := err == nil; keep; {
		select {
		case <-done:
			keep = false
		case <-time.After(checkInterval):
			keep = wanted()
		}
	}
	for _, fd := range slices.Backward(t.held) { // the guard last
		t.followed = t.followed || lockfd.Contended(fd)
		_ = lockfd.Close(fd)
	}
}

// enqueue acquires a slot and writes it to the tail. It returns the slot to wait for, if any.
func (t *ticket) enqueue() (predecessor string, err error) {
	guard, err := t.hold(t.names.guard(t.node))
	if err != nil {
		return "", err
	}
	if err := lockfd.SetRange(guard, lockfd.Range(unix.F_WRLCK, 0, ticketByte, 1)); err != nil {
		return "", err // the node's other ticket may be waiting for a dead node
	}
	fd, err := t.open(t.names.tail(), 0)
	if err != nil {
		return "", err
	}
	defer lockfd.Close(fd)
	block, err := dlmfs.ReadBlock(fd)
	if err != nil {
		return "", err
	}
	own, latest := (*tail)(block).push(t.node)
	if latest != nil {
		// The nonblocking open finds the slot's master. That may need a dead node, so it comes
		// before the tail names this ticket: a successor would wait without a timeout.
		switch slot, err := t.open(t.names.slot(*latest), unix.O_NONBLOCK); err {
		case nil:
			_ = lockfd.Close(slot)
		case unix.ETXTBSY:
			predecessor = t.names.slot(*latest)
		default:
			return "", err
		}
	}
	if _, err := t.hold(t.names.slot(own)); err != nil {
		return "", err
	}
	return predecessor, dlmfs.WriteBlock(fd, block)
}

// await acquires and releases the predecessor's slot. It runs on a second thread, which has neither the claim nor
// the ticket's slot. After an error the request bypasses the queue.
func (t *ticket) await(predecessor string) {
	guard, err := t.open(t.names.guard(t.node), 0)
	if err != nil {
		return
	}
	defer lockfd.Close(guard)
	if lockfd.SetRange(guard, lockfd.Range(unix.F_RDLCK, 0, waiterByte, 1)) != nil {
		return
	}
	if slot, err := t.open(predecessor, 0); err == nil {
		_ = lockfd.Close(slot)
	}
}

// hold acquires a helper lock until the ticket leaves.
func (t *ticket) hold(name string) (int, error) {
	fd, err := t.open(name, 0)
	if err == nil {
		t.held = append(t.held, fd)
	}
	return fd, err
}

func (t *ticket) open(name string, flags int) (int, error) {
	var file lockfd.Name
	file.Set(name)
	return t.thread.Wait.Open(t.dir.FD, &file, lockfd.Exclusive, flags)
}

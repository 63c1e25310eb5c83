// SPDX-License-Identifier: Apache-2.0

package fairqueue

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// names is the name of a queue's tail lock. The names of its other helper locks begin with it.
type names string

func (n names) tail() string            { return string(n) }
func (n names) guard(node uint8) string { return fmt.Sprintf("%s%02x", n, node) }
func (n names) slot(s slot) string      { return fmt.Sprintf("%s%02x%d", n, s.node, s.index) }

// isGuard reports whether a helper lock of this queue is a guard. The three kinds differ in the length of their
// names.
func (n names) isGuard(name string) bool { return len(name) == len(n.guard(0)) }

// The bytes of the guard. Remove locks both.
const (
	ticketByte = 0 // write-locked by the node's one ticket
	waiterByte = 1 // read-locked by each thread that waits for a slot
)

// HasFiles reports whether this node has helper locks of the lock, without reading the whole directory.
//
// q may be nil. The node's number, and so the guard's name, is then unknown, and HasFiles looks only for the
// tail. So it misses the guard of a ticket that was cancelled before it opened the tail.
func (q *Queues) HasFiles(dir *lockdir.Dir, lock string) bool {
	n := names(dlmfs.Queue(lock))
	return exists(dir, n.tail()) || q != nil && exists(dir, n.guard(q.node))
}

func exists(dir *lockdir.Dir, name string) bool {
	var st unix.Stat_t
	return dlmfs.Retry(func() error { return unix.Fstatat(dir.FD, name, &st, unix.AT_SYMLINK_NOFOLLOW) }) == nil
}

// Remove removes this node's files of the lock's queue. The other nodes keep using the queue. Remove returns
// lockfd.ErrInUse while this node has a ticket, which may belong to a cancelled request.
func Remove(dir *lockdir.Dir, lock string) error {
	n := names(dlmfs.Queue(lock))
	files, err := n.list(dir)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(files, n.isGuard)
	if at < 0 {
		return unlink(dir, files...)
	}
	// The guard keeps new tickets out while the other files are removed, so it is removed last.
	guard := files[at]
	if err := unlinkGuarded(dir, guard, slices.Delete(files, at, at+1)); err != nil {
		return err
	}
	return unlink(dir, guard)
}

// unlinkGuarded removes files while it has both bytes of the guard locked. That keeps tickets out: an unlink
// would wait behind a ticket's request.
func unlinkGuarded(dir *lockdir.Dir, guard string, files []string) error {
	var name lockfd.Name
	name.Set(guard)
	fd, _, err := dlmfs.Take(dir.FD, &name[0], unix.O_RDWR)
	if errors.Is(err, unix.EAGAIN) {
		return fmt.Errorf("%w: another process is removing the lock's queue", lockfd.ErrInUse)
	}
	if err != nil {
		return fmt.Errorf("open %s: %w", guard, err)
	}
	defer lockfd.Close(fd)
	if lockfd.SetRange(fd, lockfd.Range(unix.F_WRLCK, 0, ticketByte, 2)) != nil {
		return fmt.Errorf("%w: a request of this node is still in the lock's queue", lockfd.ErrInUse)
	}
	// A child that is being forked has a copy of fd, so closing it may not unlock.
	defer lockfd.SetRange(fd, lockfd.Range(unix.F_UNLCK, 0, ticketByte, 2))
	return unlink(dir, files...)
}

func unlink(dir *lockdir.Dir, files ...string) error {
	for _, name := range files {
		if err := dir.Unlink(name, lockfd.Exclusive); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// list returns the helper locks that this node has. The tail comes last, so that HasFiles finds a partly removed queue.
func (n names) list(dir *lockdir.Dir) ([]string, error) {
	fd, err := dlmfs.Open(dir.FD, &[]byte(".\x00")[0], unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("open the domain's directory: %w", err)
	}
	f := os.NewFile(uintptr(fd), "the domain's directory")
	defer f.Close()
	all, err := f.Readdirnames(0)
	if err != nil && !errors.Is(err, unix.ENOENT) { // a removed directory is empty
		return nil, err
	}
	all = slices.DeleteFunc(all, func(name string) bool { return !strings.HasPrefix(name, n.tail()) })
	slices.Sort(all)
	slices.Reverse(all)
	return all, nil
}

// The layout of the tail's value block. All nodes must agree on it.
const (
	nodeOffset     = 0  // one byte: the node of the latest ticket
	slotsOffset    = 8  // one bit for each node number: the slot that the node used last
	checksumOffset = 60 // CRC-32 of the bytes before it, little-endian
)

// slot identifies a slot lock. The index is 0 or 1.
type slot struct{ node, index uint8 }

// tail is the value block of the tail lock.
type tail [dlmfs.BlockSize]byte

// push appends a ticket of the node. It returns the ticket's slot and the slot that it has to wait for. That is
// nil if the queue was empty, or if the latest ticket was this node's own, which has left.
func (t *tail) push(node uint8) (own slot, predecessor *slot) {
	// A wrong checksum means that the block is new or was lost. That counts as an empty queue.
	if binary.LittleEndian.Uint32(t[checksumOffset:]) != t.checksum() {
		*t = tail{}
	} else if latest := t.lastSlot(t[nodeOffset]); latest.node != node {
		predecessor = &latest
	}
	t[nodeOffset] = node
	t[slotsOffset+node/8] ^= 1 << (node % 8) // switch to the node's other slot
	binary.LittleEndian.PutUint32(t[checksumOffset:], t.checksum())
	return t.lastSlot(node), predecessor
}

// lastSlot returns the slot of the node's latest ticket.
func (t *tail) lastSlot(node uint8) slot {
	return slot{node, t[slotsOffset+node/8] >> (node % 8) & 1}
}

func (t *tail) checksum() uint32 { return crc32.ChecksumIEEE(t[:checksumOffset]) }

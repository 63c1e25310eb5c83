// SPDX-License-Identifier: Apache-2.0

package claim

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// The two bytes of a lock in the claim file, relative to its lockfd.Offset.
const (
	ClaimByte = 0 // locked by the lock's requesters and holders
	TurnByte  = 1 // locked by the next requester
)

// KindOf returns the type of byte-range lock that claims a lock in the given mode.
func KindOf(mode lockfd.Mode) int16 {
	if mode == lockfd.Shared {
		return unix.F_RDLCK
	}
	return unix.F_WRLCK
}

// Claim is this process's claim on one lock. The zero Claim claims nothing, and its methods
// do nothing.
type Claim struct {
	File *File // carries the byte-range lock
	at   lockfd.Offset
}

// ErrClaimed means that another process has a conflicting claim. It wraps lockfd.ErrBusy.
var ErrClaimed = fmt.Errorf("%w: another process of this node holds or requests it", lockfd.ErrBusy)

// Take claims a lock exclusively. It fails with ErrClaimed instead of blocking.
func (t *Table) Take(at lockfd.Offset) (Claim, error) {
	err := lockfd.SetRange(t.File.FD, lockfd.Range(unix.F_WRLCK, at, ClaimByte, 1))
	if err == unix.EAGAIN || err == unix.EACCES {
		return Claim{}, ErrClaimed
	}
	if err != nil {
		return Claim{}, fmt.Errorf("claim the lock: fcntl: %w", err)
	}
	t.File.refs.Add(1)
	return Claim{t.File, at}, nil
}

// TakePrivate is like Take, but also conflicts with the claims of this process.
func (t *Table) TakePrivate(at lockfd.Offset) (Claim, error) {
	fd, err := t.Open()
	if err != nil {
		return Claim{}, err
	}
	c := Adopt(fd, at)
	if err := c.Convert(lockfd.Exclusive); err != nil {
		c.Drop()
		return Claim{}, err
	}
	return c, nil
}

// TakeSoon retries Take for about four milliseconds. That outlasts a process that has the
// claim only for one nonblocking request. It sleeps first, so call it after Take has failed.
func (t *Table) TakeSoon(at lockfd.Offset) (Claim, error) {
	for delay := lockfd.MinRetry / 8; ; delay *= 2 {
		time.Sleep(delay)
		c, err := t.Take(at)
		if err != ErrClaimed || delay > lockfd.MinRetry {
			return c, err
		}
	}
}

// Adopt returns the claim that fd, a private open of the claim file, already has at an
// offset. The claim takes ownership of fd.
func Adopt(fd int, at lockfd.Offset) Claim { return Claim{newFile(fd, true), at} }

// Convert changes the mode of the claim. Converting to Shared cannot fail. Converting to
// Exclusive fails with ErrClaimed, and leaves the claim unchanged, while another process has
// a claim on the lock.
func (c Claim) Convert(mode lockfd.Mode) error {
	if c.File == nil {
		return nil
	}
	if lockfd.SetRange(c.File.FD, lockfd.Range(KindOf(mode), c.at, ClaimByte, 1)) != nil {
		return ErrClaimed
	}
	return nil
}

// Drop releases the claim. A claim in a private file lasts until all copies of its
// descriptor are closed.
func (c Claim) Drop() {
	if c.File == nil {
		return
	}
	if !c.File.Own {
		_ = lockfd.SetRange(c.File.FD, lockfd.Range(unix.F_UNLCK, c.at, ClaimByte, 1))
	}
	c.File.unref()
}

// Owned moves the claim to a private open of t's file, whose descriptor can be passed to a
// wait thread or another process. The result replaces c. A claim that is already private is
// returned unchanged, and after an error c is returned and still valid.
//
// The moved claim is Shared, because both files must have it for a moment. That is enough for
// a lock that is held: it still prevents nonblocking requests by other processes.
func (c Claim) Owned(t *Table) (Claim, error) {
	if c.File == nil || c.File.Own {
		return c, nil
	}
	fd, err := t.Open()
	if err != nil {
		return c, err
	}
	_ = c.Convert(lockfd.Shared) // cannot fail
	private := Adopt(fd, c.at)
	if err := private.Convert(lockfd.Shared); err != nil {
		private.Drop()
		return c, err
	}
	c.Drop()
	return private, nil
}

// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// probe implements OpProbe. When in doubt it reports that the lease is owned.
func (s *Server) probe(ctx context.Context, req Request) (owned bool, err error) {
	// A probe hangs while the master of the lock is dying, and its caller then sends the next one.
	for done := make(chan struct{}); ; {
		earlier, running := s.probes.LoadOrStore(string(req.Name), done)
		if !running {
			defer close(done)
			defer s.probes.Delete(string(req.Name))
			break
		}
		select {
		case <-earlier.(chan struct{}):
		case <-ctx.Done():
			return true, ctx.Err()
		}
	}
	dir, err := s.domain.AcquireDir()
	if err != nil {
		return false, err
	}
	defer s.domain.ReleaseDir(dir)
	if dir.Threads == nil {
		return probePlain(dir, string(req.Info))
	}
	return probeGuard(dir, string(req.Name))
}

// probeGuard reports whether a nonblocking request for the guard lock fails.
func probeGuard(dir *lockdir.Dir, guard string) (owned bool, err error) {
	if dir.Claims == nil {
		return true, errNoClaims
	}
	var name lockfd.Name
	name.Set(guard)
	c, err := dir.Claims.TakePrivate(lockfd.OffsetOf(&name)) // this process may be requesting the guard
	if err != nil {
		return true, nil // a process of this node has it
	}
	defer c.Drop()
	fd, _, err := dlmfs.Take(dir.FD, &name[0], lockfd.Shared.Access()|unix.O_NONBLOCK)
	if err != nil {
		return true, nil
	}
	_ = dlmfs.Close(fd)
	// Otherwise this node would still cache the lock when the next owner requests it.
	return false, dir.Unlink(guard, lockfd.Shared)
}

// probePlain tests the file of the lease itself, which a plain directory allows without
// acquiring the lease.
func probePlain(dir *lockdir.Dir, lease string) (owned bool, err error) {
	var name lockfd.Name
	name.Set(lease)
	fd, err := dlmfs.Open(dir.FD, &name[0], unix.O_RDWR|unix.O_CLOEXEC|unix.O_NOFOLLOW)
	if err == unix.ENOENT {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer dlmfs.Close(fd)
	return lockfd.RangeLocked(fd, lockfd.Range(unix.F_WRLCK, 0, ownedByte, 1)), nil
}

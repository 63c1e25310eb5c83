// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"maps"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// This file requests a lease from the DLM, and detects leases that are blocked by a reader.
//
// A program that reads a lease's file, such as a backup, makes its node cache the lock at the shared level. The
// DLM then refuses the nonblocking requests of candidates on other nodes, although the lease has no owner. An
// inspection tells such a blocked lease from an owned one. A lease that stays blocked gets a tag, which
// o2cb_ctl reports.

const (
	// inspectInterval limits the calls of inspect for a lease. Each costs a message, and can refuse another candidate.
	inspectInterval = 2 * time.Second

	// blockedInspections is how many inspections in a row must find a lease blocked before it gets a
	// dlmfs.BlockedTag. By then the candidates of the other nodes have removed their files.
	blockedInspections = 4
)

// request makes a nonblocking request for a lease. The caller has the claim and the request mark.
//
// The file of a refused lease stays. Removing it would hang if a backup opened it at that moment
// (docs/kernel-faults.md, fault 18).
func (s *Server) request(dir *lockdir.Dir, name *lockfd.Name) (int, error) {
	lease := unix.ByteSliceToString(name[:])
	fd, created, err := dlmfs.Take(dir.FD, &name[0], lockfd.Exclusive.Access()|unix.O_NONBLOCK)
	// A tag beside a new file is stale. An agent leaves one behind if it is killed while it removes the lease.
	if created {
		setTag(dir, lease, false)
	}
	// ETXTBSY is the DLM's refusal. RecordRefusal lets o2cb_ctl tell the file of a refused lease from that of a
	// lock.
	isDue := err == unix.ETXTBSY && s.inspections.isDue(lease)
	if isDue || created && err == unix.ETXTBSY {
		dlmfs.RecordRefusal(dir.FD, lease)
	}
	blocked := false
	if isDue {
		fd, blocked, err = s.inspect(dir, name)
	}
	if isDue || err == nil {
		s.inspections.record(dir, lease, blocked)
	}
	return fd, err
}

// inspect finds out why a lease was refused, by requesting it at the shared level. There are three outcomes:
//
//   - That is refused too, so the lease has an owner. inspect returns ETXTBSY.
//   - It is granted, and so is a new exclusive request. inspect returns the lease.
//   - It is granted, but the exclusive request is refused again. The lease is blocked: a program has read it on
//     another node, which still caches the shared level. This node now caches that level too, and gives it up
//     by removing the file.
//
// That removal cannot hang, because a reader sends no request while its node has the shared level. See package
// model.
func (s *Server) inspect(dir *lockdir.Dir, name *lockfd.Name) (fd int, blocked bool, err error) {
	const flags = unix.O_NONBLOCK | unix.O_CLOEXEC | unix.O_NOFOLLOW
	if fd, err = dlmfs.Open(dir.FD, &name[0], lockfd.Shared.Access()|flags); err != nil {
		return lockfd.None, false, unix.ETXTBSY
	}
	signature, _, readErr := readSignature(fd)
	_ = dlmfs.Close(fd)
	if fd, err = dlmfs.Open(dir.FD, &name[0], lockfd.Exclusive.Access()|flags); err == nil {
		return fd, false, nil
	}
	// If a dead owner has left processes here, the shared level is all that keeps the lease on this node.
	if readErr == nil && s.leftBy(signature) != leftProcesses {
		_ = dir.Unlink(unix.ByteSliceToString(name[:]), lockfd.Shared) // the next inspection retries
	}
	return lockfd.None, true, err
}

// inspections remembers the recent calls of inspect.
type inspections struct {
	mu     sync.Mutex // guards the fields; no system call is made under it
	leases map[string]inspection
	pruned time.Time // when old entries were last deleted from leases
}

// inspection is the last inspection of one lease.
type inspection struct {
	at      time.Time
	blocked int // how many in a row have found the lease blocked
}

// isDue reports whether a refused lease should be inspected now. If so, it begins the next interval.
func (all *inspections) isDue(lease string) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	last := all.leases[lease]
	if time.Since(last.at) < inspectInterval {
		return false
	}
	// Forget the leases that are not blocked, and have not been inspected since the last pruning.
	if time.Since(all.pruned) > dlmfs.BlockedTagLifetime {
		maps.DeleteFunc(all.leases, func(_ string, i inspection) bool { return i.blocked == 0 && i.at.Before(all.pruned) })
		all.pruned = time.Now()
	}
	if all.leases == nil {
		all.leases = map[string]inspection{}
	}
	all.leases[lease] = inspection{time.Now(), last.blocked}
	return true
}

// record notes whether a lease is blocked, and renews or removes its tag. Only o2cb_ctl reads the
// tag, so a failure does not concern the candidate.
func (all *inspections) record(dir *lockdir.Dir, lease string, blocked bool) {
	all.mu.Lock()
	before, known := all.leases[lease]
	after := inspection{at: before.at}
	if blocked {
		after.blocked = before.blocked + 1
	}
	if known {
		all.leases[lease] = after
	}
	all.mu.Unlock()
	// Remove the tag if there may be one. If the lease is still blocked, create it again, which renews its
	// time.
	if max(before.blocked, after.blocked) >= blockedInspections {
		_ = unix.Unlinkat(dir.FD, dlmfs.BlockedTag(lease), 0)
	}
	if after.blocked >= blockedInspections {
		_ = linux.Mknodat(dir.FD, dlmfs.BlockedTag(lease), unix.S_IFREG, 0)
	}
}

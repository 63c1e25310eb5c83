// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"maps"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/linux"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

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
	if created { // an agent that is killed while it removes the lease leaves the tag
		setTag(dir, lease, false)
	}
	isDue := err == unix.ETXTBSY && s.inspections.isDue(lease)
	if isDue || created && err == unix.ETXTBSY {
		dlmfs.MarkRefused(dir.FD, lease)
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

// inspect finds out whether a refused lease has an owner. If the shared level is granted it has none, and inspect
// repeats the request. Another refusal means that the lease is blocked: a program has read it on another node, which
// still caches that level. This node now caches it too, and gives it up by removing the file.
//
// That removal cannot hang, because a reader sends no request while its node has the shared level. See package model.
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
	pruned time.Time
}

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
	if max(before.blocked, after.blocked) >= blockedInspections {
		_ = unix.Unlinkat(dir.FD, dlmfs.BlockedTag(lease), 0)
	}
	if after.blocked >= blockedInspections {
		_ = linux.Mknodat(dir.FD, dlmfs.BlockedTag(lease), unix.S_IFREG, 0)
	}
}

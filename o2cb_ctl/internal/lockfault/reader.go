// SPDX-License-Identifier: Apache-2.0

package lockfault

import (
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// readerAfter is how long a foreign reader may wait before it is reported.
const readerAfter = 10 * time.Second

// isForeignRead reports whether an open comes from a program that mistakes a lock for an ordinary file. byPath says
// that the call names no open directory.
//
// Neither lock library opens a file like that. The C library always adds O_CREAT. libo2dlm opens a name in an open
// directory, with the flags of dlmfs.Take.
func isForeignRead(flags uint64, byPath bool) bool {
	isOurs := !byPath && flags&^unix.O_NONBLOCK == unix.O_CLOEXEC|unix.O_NOFOLLOW
	return flags&(unix.O_ACCMODE|unix.O_CREAT) == unix.O_RDONLY && !isOurs
}

func (m machine) excludeAdvice() string {
	return fmt.Sprintf("exclude %s from backups and scans, as you exclude /proc", m.status.Stack.DLMFS)
}

// foreignReaders finds the programs that have waited for a while to read a lock's file, one for each domain.
func (m machine) foreignReaders(sleepers []sleeper) (faults []Fault) {
	reported := map[string]bool{}
	for _, s := range sleepers {
		if !s.foreign || reported[s.lock.domain] || sleepTime(s.dir) < readerAfter || !m.isOnDLMFS(s.lock) {
			continue
		}
		reported[s.lock.domain] = true
		found := fmt.Sprintf("process %d (%s) waits to read %s as a file; that can hang the lock or delay a failover",
			s.pid, procfs.Command(m.proc.Process(s.pid)), s.lock)
		fix := fmt.Sprintf("%s. Kill the process; it ends when the lock is released. If no node has a holder, reboot the nodes that list the lock, one at a time",
			m.excludeAdvice())
		faults = append(faults, newFault("lock-foreign-reader", s.lock.domain, found, fix))
	}
	return faults
}

// blockedLeases returns a fault for each lease that a process of this node cannot take although it has no owner.
// That process has left a dlmfs.BlockedTag.
func (m machine) blockedLeases(domains []string) (faults []Fault) {
	for _, domain := range domains {
		leases, _ := dlmfs.BlockedLeases(filepath.Join(m.status.Stack.DLMFS, domain)) // the node may have left it
		for _, lease := range leases {
			found := fmt.Sprintf("lease %q in domain %q has no owner, but this node cannot take it, because a program has read its file",
				lease, domain)
			fix := fmt.Sprintf("%s. Start its last owner again if that has crashed, and type on each other node: o2cb_ctl locks --pass-on %s",
				m.excludeAdvice(), shellword.Quote(domain))
			faults = append(faults, newFault("lease-blocked", domain, found, fix))
		}
	}
	return faults
}

// SPDX-License-Identifier: Apache-2.0

// This file defines a user: a process that holds or requests a lock of the cluster, or that keeps a volume from being
// unmounted. A user is identified by its process ID and its start time. The ID alone could lead to an unrelated process
// that has reused it, and that process would then be killed.

package evict

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// user is a process that uses the cluster.
type user struct {
	pid     int
	start   string // its start time; set by identify
	command string
	unit    string         // its systemd service, if any; set by identify
	uses    []string       // how it uses the cluster, in words
	joined  bool           // it has the directory of a lock domain open
	locks   []string       // the lock files that it has open: DOMAIN/LOCK, until identify makes them full paths
	waits   []usage.Waiter // its threads that wait in the kernel for locks
}

// finder searches for the users that exist now.
type finder func(context.Context) ([]user, error)

// same reports whether two searches have found the same process.
func (u user) same(other user) bool { return u.pid == other.pid && u.start == other.start }

func (u user) holdsLocks() bool    { return len(u.locks) > 0 }
func (u user) waitsInKernel() bool { return len(u.waits) > 0 }

// usesLockDomain is false for a process that only uses volumes.
func (u user) usesLockDomain() bool { return u.joined || u.holdsLocks() || u.waitsInKernel() }

func byPID(a, b user) int { return a.pid - b.pid }

// lockHolders returns the users that hold locks.
func lockHolders(all []user) (holders []user) {
	for _, u := range all {
		if u.holdsLocks() {
			holders = append(holders, u)
		}
	}
	return holders
}

// stillPresent returns the users in current that are also in earlier, with their current uses.
func stillPresent(earlier, current []user) (present []user) {
	for _, u := range current {
		if slices.ContainsFunc(earlier, u.same) {
			present = append(present, u)
		}
	}
	return present
}

// identify completes the result of a search, and must be called once for each user. It adds the start times, the services
// and the paths of the lock files. It drops the processes that have ended, and sorts the others by ID.
func (e *evictor) identify(found []user) (alive []user) {
	for _, u := range found {
		dir := e.proc.Process(u.pid)
		stat, err := procfs.ReadStat(dir)
		if err != nil {
			continue // the process has ended
		}
		u.start = stat.Start
		u.unit = serviceOf(dir)
		for i, file := range u.locks {
			u.locks[i] = e.lockPath(file)
		}
		alive = append(alive, u)
	}
	slices.SortFunc(alive, byPID)
	return alive
}

// lockPath returns the path of a lock's file, or "" if dlmfs is not mounted.
func (e *evictor) lockPath(file string) string {
	mountPoint, err := e.DLMFS()
	if err != nil {
		return ""
	}
	return filepath.Join(mountPoint, file)
}

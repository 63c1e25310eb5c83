// SPDX-License-Identifier: Apache-2.0

// This file finds the processes that keep a lock after o2cb_ctl lock has been killed. Without it, they would go on
// running, and the node could not leave their lock domain.
//
// o2cb_ctl lock is called the supervisor here, and the command that it runs is its job. The job inherits a socket in which
// an unread message carries the descriptors of the lock. So the job keeps the lock when the supervisor is killed, and its
// processes are then orphans. /proc shows that a socket carries files, but not which ones. So the socket has to be
// recorded while its supervisor is alive.

package evict

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// lowestJobSocket is the lowest descriptor number at which o2cb_ctl lock passes its socket to the job.
const lowestJobSocket = 100

// jobs remembers the jobs from one search to the next. The zero value knows none.
type jobs struct {
	bySocket map[string]job // by the name of the socket in /proc, such as "socket:[7]"
}

// job is a command that runs under a lock.
type job struct {
	supervisor int    // a process ID
	lock       string // a description for messages
}

// findOrphans calls found for each process that still holds the lock of a supervisor that has ended. It also records
// the sockets of the live supervisors, which the argument maps from process ID to lock.
//
// A live supervisor stops its job itself. One that exits normally empties the socket, so a daemon
// that its job has started is not reported.
func (j *jobs) findOrphans(ctx context.Context, proc procfs.FS, supervisors map[int]string, found func(pid int, lock string)) error {
	if len(supervisors) == 0 && len(j.bySocket) == 0 {
		return nil // this saves a scan of all processes
	}
	if j.bySocket == nil {
		j.bySocket = map[string]job{}
	}
	isLiveSupervisor := func(pid int) bool { return supervisors[pid] != "" }

	return proc.Programs(ctx, func(p procfs.Program) {
		sockets := procfs.SocketsWithFiles(p.Dir, lowestJobSocket)
		if len(sockets) == 0 {
			return
		}

		// Record a socket only if both a supervisor and its child have it. With a wrong socket, processes that do
		// not hold the lock would be killed later.
		stat, err := procfs.ReadStat(p.Dir)
		if err == nil && isLiveSupervisor(stat.Parent) {
			socket := ownSocket(proc, stat.Parent)
			if slices.Contains(sockets, socket) {
				j.bySocket[socket] = job{supervisor: stat.Parent, lock: supervisors[stat.Parent]}
			}
		}

		for _, socket := range sockets {
			recorded, isRecorded := j.bySocket[socket]
			if isRecorded && !isLiveSupervisor(recorded.supervisor) {
				found(p.PID, recorded.lock)
			}
		}
	})
}

// ownSocket returns the socket that a supervisor has made for its job, or "" if that is ambiguous.
func ownSocket(proc procfs.FS, supervisor int) string {
	stat, err := procfs.ReadStat(proc.Process(supervisor))
	if err != nil {
		return ""
	}

	// A supervisor that is part of another job has also inherited that job's socket. Its parent has that one too.
	inherited := procfs.SocketsWithFiles(proc.Process(stat.Parent), lowestJobSocket)
	var own []string
	for _, socket := range procfs.SocketsWithFiles(proc.Process(supervisor), lowestJobSocket) {
		if !slices.Contains(inherited, socket) {
			own = append(own, socket)
		}
	}
	if len(own) != 1 {
		return ""
	}
	return own[0]
}

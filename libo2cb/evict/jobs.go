// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/internal/procfs"
)

// lowestJobSocket is the lowest descriptor number at which o2cb_ctl lock passes its socket to the job.
const lowestJobSocket = 100

// jobs follows the jobs of o2cb_ctl lock, their supervisor. A job inherits a socket in which an unread
// message carries the lock's descriptors, so it keeps the lock when the supervisor is killed. /proc does not
// show which files a message carries. So the socket has to be noted while the supervisor is alive.
type jobs struct{ bySocket map[string]job }

type job struct {
	supervisor int
	lock       string // a description for messages
}

// orphans calls found for each process that still holds the lock of a dead supervisor. It also records
// the sockets of the live supervisors, which the argument maps from process ID to lock.
//
// A live supervisor stops its job itself. One that exits normally empties the socket, so a daemon
// that its job has started is not reported.
func (j *jobs) orphans(ctx context.Context, proc procfs.FS, supervisors map[int]string, found func(pid int, lock string)) error {
	if len(supervisors)+len(j.bySocket) == 0 {
		return nil
	}
	if j.bySocket == nil {
		j.bySocket = map[string]job{}
	}
	return proc.Programs(ctx, func(p procfs.Program) {
		sockets := procfs.SocketsWithFiles(p.Dir, lowestJobSocket)
		if len(sockets) == 0 {
			return
		}
		if stat, err := procfs.ReadStat(p.Dir); err == nil && supervisors[stat.Parent] != "" {
			if socket := ownSocket(proc, stat.Parent); slices.Contains(sockets, socket) {
				j.bySocket[socket] = job{stat.Parent, supervisors[stat.Parent]}
			}
		}
		for _, socket := range sockets {
			if known, is := j.bySocket[socket]; is && supervisors[known.supervisor] == "" {
				found(p.PID, known.lock)
			}
		}
	})
}

// ownSocket returns the socket that a supervisor has made for its job, or "" if that is ambiguous.
// A supervisor that is part of another job has also inherited that job's socket.
func ownSocket(proc procfs.FS, pid int) string {
	stat, err := procfs.ReadStat(proc.Process(pid))
	if err != nil {
		return ""
	}
	inherited := procfs.SocketsWithFiles(proc.Process(stat.Parent), lowestJobSocket)
	own := slices.DeleteFunc(procfs.SocketsWithFiles(proc.Process(pid), lowestJobSocket),
		func(socket string) bool { return slices.Contains(inherited, socket) })
	if len(own) != 1 {
		return ""
	}
	return own[0]
}

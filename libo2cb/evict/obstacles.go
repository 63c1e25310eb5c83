// SPDX-License-Identifier: Apache-2.0

// This file has the checks that let Run refuse before it changes anything. They protect against killing a process that the
// machine or this command needs, and against killing services for a stop that could not succeed anyway.

package evict

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// checkObstacles fails with an [*ObstacleError] if the cluster has a use that Run cannot end. That is a process that must
// not get a signal, or a use without a process, such as swap or a loop device on a volume.
func (e *evictor) checkObstacles(ctx context.Context) error {
	targets, err := e.processesToEnd(ctx)
	if err != nil {
		return err
	}
	protected, err := e.protectedProcesses(os.Getpid())
	if err != nil {
		return err
	}
	others, err := e.Users.Obstacles(ctx)
	if err != nil {
		return err
	}
	return refuseObstacles(targets, protected, others)
}

// checkSignals fails with an [*ObstacleError] if one of the targets must not get a signal.
func (e *evictor) checkSignals(targets []user) error {
	protected, err := e.protectedProcesses(os.Getpid())
	if err != nil {
		return err // any target could be a protected process
	}
	return refuseObstacles(targets, protected, nil)
}

// processesToEnd returns all processes that Run would have to end. First come those that use a lock or a volume. Then
// come those whose mount namespace has a volume that cannot be unmounted from outside.
func (e *evictor) processesToEnd(ctx context.Context) ([]user, error) {
	all, err := e.findUsers(ctx)
	if err != nil {
		return nil, err
	}
	mounts, err := e.Users.Mounted(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range mounts {
		if !e.cannotUnmount(m) {
			continue
		}
		inNamespace, err := e.namespaceProcesses(ctx, m)
		if err != nil {
			return nil, err
		}
		all = append(all, inNamespace...)
	}
	return all, nil
}

// refuseObstacles returns an error that names the protected processes among the targets, and the other obstacles. It
// returns nil if there are none.
func refuseObstacles(targets []user, protected map[int]string, others []usage.Obstacle) error {
	var obstacles []usage.Obstacle
	for _, u := range targets {
		if reason, isProtected := protected[u.pid]; isProtected {
			obstacles = append(obstacles, usage.Obstacle{
				What: fmt.Sprintf("process %d (%s), %s, has %s", u.pid, u.command, reason, strings.Join(u.uses, ", ")),
				Mend: "make that process stop using it, or run this command from another session",
			})
		}
	}
	obstacles = append(obstacles, others...)
	if len(obstacles) > 0 {
		return &ObstacleError{Obstacles: obstacles}
	}
	return nil
}

// protectedProcesses returns the processes that must not get a signal, each with the reason: process 1, this process, its
// ancestors, and the leader of its session. The end of any of them could end this command in the middle of its work.
func (e *evictor) protectedProcesses(self int) (map[int]string, error) {
	reasons := map[int]string{}
	pid := self
	for pid > 0 {
		stat, err := procfs.ReadStat(e.proc.Process(pid))
		if errors.Is(err, fs.ErrNotExist) {
			break // an ancestor outside this PID namespace, or one that has just ended
		}
		if err != nil {
			return nil, err // an incomplete list would leave some ancestors unprotected
		}
		reasons[pid] = "which this command runs under"
		if pid == self && stat.Session > 0 {
			reasons[stat.Session] = "the leader of this command's session"
		}
		pid = stat.Parent
	}
	reasons[1] = "the init process"
	reasons[self] = "this command"
	return reasons, nil
}

// checkProc fails if the proc file system below the root belongs to another system or PID namespace. Its process IDs
// would mean other processes here, and these would get the signals.
func (e *evictor) checkProc() error {
	path := e.proc.Path("proc/self")
	self, err := os.Readlink(path)
	if err != nil || self != strconv.Itoa(os.Getpid()) {
		return fmt.Errorf("%s is not this process: root %s has the processes of another system, so no process was stopped", path, e.Root)
	}
	return nil
}

// checkFrozen fails if clinit(8) has exited and left frozen groups of services running. Only their own stop commands can
// stop them completely. If this node left the cluster, another node could start a group that still runs here.
func (e *evictor) checkFrozen(ctx context.Context) error {
	domains, err := e.Users.Domains(ctx)
	if err != nil {
		return err // an unreadable domain may have frozen groups
	}
	var frozen []usage.Domain
	for _, d := range domains {
		if d.Frozen != nil {
			frozen = append(frozen, d)
		}
	}
	if len(frozen) > 0 {
		return &usage.InUseError{Domains: frozen}
	}
	return nil
}

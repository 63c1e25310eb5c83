// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// checkObstacles fails if the cluster has a user that Run cannot remove.
func (e *evictor) checkObstacles(ctx context.Context) error {
	found, err := e.affected(ctx)
	if err != nil {
		return err
	}
	untouchable, err := e.untouchable(os.Getpid())
	if err != nil {
		return err
	}
	more, err := e.Users.Obstacles(ctx)
	if err != nil {
		return err
	}
	return refuseUntouchable(found, untouchable, more)
}

// checkSignals fails if one of the processes must not get a signal.
func (e *evictor) checkSignals(found []user) error {
	untouchable, err := e.untouchable(os.Getpid())
	if err != nil {
		return err
	}
	return refuseUntouchable(found, untouchable, nil)
}

// refuseUntouchable returns an error that names the processes that must not get a signal, and other
// obstacles.
func refuseUntouchable(found []user, untouchable map[int]string, others []usage.Obstacle) error {
	var obstacles []usage.Obstacle
	for _, s := range found {
		if why, ok := untouchable[s.pid]; ok {
			obstacles = append(obstacles, usage.Obstacle{
				What: fmt.Sprintf("process %d (%s), %s, has %s", s.pid, s.command, why, strings.Join(s.uses, ", ")),
				Mend: "make that process stop using it, or run this command from another session"})
		}
	}
	if obstacles = append(obstacles, others...); len(obstacles) > 0 {
		return &ObstacleError{Obstacles: obstacles}
	}
	return nil
}

// untouchable returns the processes that must not get a signal, each with the reason: process 1,
// this process, its ancestors, and the leader of its session.
func (e *evictor) untouchable(self int) (map[int]string, error) {
	why := map[int]string{}
	for pid := self; pid > 0; {
		s, err := procfs.ReadStat(e.proc.Process(pid))
		if errors.Is(err, fs.ErrNotExist) {
			break // an ancestor outside this pid namespace, or one that has just ended
		}
		if err != nil {
			return nil, err
		}
		why[pid] = "which this command runs under"
		if pid == self && s.Session > 0 {
			why[s.Session] = "the leader of this command's session"
		}
		pid = s.Parent
	}
	why[1] = "the init process"
	why[self] = "this command"
	return why, nil
}

// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// ObstacleError lists uses of the cluster that [Run] does not end. Nothing was changed.
type ObstacleError struct{ Obstacles []usage.Obstacle }

// Error returns one line with all obstacles, each with its fix.
func (e *ObstacleError) Error() string {
	return "the cluster is in use in a way that --force cannot stop: " + usage.List(e.Obstacles)
}

// StuckError lists processes that do not end, not even by SIGKILL. Volumes, lock domains and
// regions are unchanged.
type StuckError struct {
	Processes []usage.Waiter // processes that wait in the kernel, or were killed and have not exited
}

// Error returns one line that says what the processes wait for.
func (e *StuckError) Error() string {
	var why []string
	for _, p := range e.Processes {
		if p.Thread != 0 {
			why = append(why, fmt.Sprintf(
				"%s waits in the kernel for a lock that another node holds, where no signal reaches it (release the lock there)", p))
		} else {
			why = append(why, fmt.Sprintf(
				"%s was killed but has not exited: it waits for a system call to finish, often a read or write of a disk", p))
		}
	}
	return strings.Join(why, "; ")
}

// EvictError reports a failure after [Run] has begun, and what is still in use.
type EvictError struct {
	Err  error
	Left *usage.InUseError // nil if nothing is left, or if that is not known
}

// Error returns one line with the failure, and with what is left.
func (e *EvictError) Error() string {
	if e.Left == nil {
		return e.Err.Error()
	}
	return fmt.Sprintf("%v; %v", e.Err, e.Left)
}

// Unwrap returns the failure.
func (e *EvictError) Unwrap() error { return e.Err }

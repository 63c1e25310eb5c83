// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Errors returned by the daemon and by Client.
var (
	// ErrNoDaemon means that no daemon is listening on the socket.
	ErrNoDaemon = errors.New("clinit does not run")
	// ErrRunning means that a daemon is already running.
	ErrRunning = errors.New("another clinit runs")
	// ErrHalting means that the daemon is stopping all groups. As the cause with which a program cancels the
	// context of Run, it stops the frozen groups too.
	ErrHalting = errors.New("all groups halting")
	// ErrStuck means that the daemon exited while groups were still running. The next daemon adopts them.
	ErrStuck = errors.New("not all groups have ended")
	// ErrNotMoved means that a group does not work on the node to which it was to move.
	ErrNotMoved = errors.New("a group has failed to move")
	// ErrLeave is the cause with which a program cancels the context of Run to end the
	// daemon and leave the groups running.
	ErrLeave = errors.New("leave the groups running")
)

// UnknownGroupError reports a request for a group that is not in the table.
type UnknownGroupError struct{ Group string }

// Error returns the same message as Cluster::Init.
func (e *UnknownGroupError) Error() string { return "no such group: " + e.Group }

// SupersededError reports that another level was requested during a call of Wait.
type SupersededError struct{ Group, Level string }

func (e *SupersededError) Error() string {
	return fmt.Sprintf("group %s was asked for another level, %s", e.Group, e.Level)
}

// TableError reports errors in the table. When a Client returns it, the request was carried out
// with the previous table.
type TableError struct{ Findings conf.Findings }

func (e *TableError) Error() string {
	return "errors in the table: " + e.Findings.Err().Error()
}

// StrandedError refuses a drain, because a group has no other node or is frozen.
type StrandedError struct {
	Reasons []string // a sentence for each such group, with what to type
}

func (e *StrandedError) Error() string { return strings.Join(e.Reasons, "\n") }

// migrationError says why a guest has not migrated. It matches ErrStuck, because the group could not leave its node.
type migrationError string

func (e migrationError) Error() string        { return string(e) }
func (e migrationError) Is(target error) bool { return target == ErrStuck }

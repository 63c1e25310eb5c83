// SPDX-License-Identifier: Apache-2.0

// This file has the actions that Run reports to its caller, and the times that it waits after them.

package evict

import (
	"fmt"
	"strings"
	"time"
)

// Ladder holds how long [Run] waits after each kind of action before it escalates.
type Ladder struct {
	Ask       time.Duration // for a process to release a lock
	Terminate time.Duration // for a process to exit after SIGTERM
	Kill      time.Duration // for the kernel to remove a killed process, and to release a mount
}

// DefaultGrace is the default grace period of the command-line tool.
const DefaultGrace = 10 * time.Second

// killGrace is how long the kernel may take to remove a killed process.
const killGrace = 5 * time.Second

// NewLadder returns a ladder that gives processes the time grace to exit after SIGTERM, and half as
// long before that to release their locks. If grace is 0, there is no pause between the actions.
func NewLadder(grace time.Duration) Ladder {
	return Ladder{Ask: grace / 2, Terminate: grace, Kill: killGrace}
}

// Act is a kind of action that Run takes.
type Act string

// The kinds of action, in the order in which Run takes them.
const (
	Ask       Act = "ask"       // touch the lock files that a process has open
	Terminate Act = "terminate" // send SIGTERM
	Kill      Act = "kill"      // send SIGKILL
	Leave     Act = "leave"     // leave a lock domain
	Unmount   Act = "unmount"
	Stop      Act = "stop" // stop a heartbeat region that no volume needs any more
)

// Eviction is one action of [Run]. Its JSON form is stable: fields are added, not renamed.
type Eviction struct {
	Act     Act      `json:"act"`
	PID     int      `json:"pid,omitempty"`     // for ask, terminate and kill
	Command string   `json:"command,omitempty"` // the name of its program
	Uses    []string `json:"uses,omitempty"`    // how it uses the cluster, in words
	GraceMS int64    `json:"grace_ms,omitempty"`
	Object  string   `json:"object,omitempty"` // mount point, lock domain or region of the other acts
}

// String returns the act as "terminate process 12 (prog), which has lock x of
// domain y, and wait up to 10s".
func (e Eviction) String() string {
	switch e.Act {
	case Unmount:
		return "unmount " + e.Object
	case Leave:
		return "leave lock domain " + e.Object
	case Stop:
		return "stop heartbeat region " + e.Object
	}
	text := fmt.Sprintf("%s process %d (%s), which has %s", e.Act, e.PID, e.Command, strings.Join(e.Uses, ", "))
	if grace := time.Duration(e.GraceMS) * time.Millisecond; grace > 0 {
		text += fmt.Sprintf(", and wait up to %s", grace)
	}
	return text
}

// processAction returns the action against a process, after which Run waits up to grace.
func processAction(act Act, u user, grace time.Duration) Eviction {
	return Eviction{Act: act, PID: u.pid, Command: u.command, Uses: u.uses, GraceMS: grace.Milliseconds()}
}

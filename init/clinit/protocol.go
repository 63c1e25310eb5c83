// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// A client sends one request per line and gets one answer per line, both in JSON. clinit(8) describes them. Unknown
// fields are ignored.

// protocolVersion grows when an old client would misread an answer.
const protocolVersion = 1

// maxRequest is the size limit of a request, in bytes.
const maxRequest = 64 << 10

// request is a message from a client.
type request struct {
	Do    string `json:"do"` // the verb; see handle and handleInLoop
	Group string `json:"group,omitempty"`
	Level string `json:"level,omitempty"`
	Node  string `json:"node,omitempty"` // for move, moved, drain, drained and undrain

	Groups     []string `json:"groups,omitempty"`     // for evacuated
	KeepFrozen bool     `json:"keepFrozen,omitempty"` // for shutdown
	ID         uint64   `json:"id,omitempty"`         // for restart: a request with the same ID restarts nothing

	Limited bool `json:"limited,omitempty"` // for a wait: the client has its own timeout

	waitsForRestart bool          // the client waits for the next daemon
	conn            *net.UnixConn // the connection on which the request arrived
}

// answer is the daemon's response to a request.
type answer struct {
	Version  int           `json:"version"`
	OK       bool          `json:"ok"`
	Code     string        `json:"code,omitempty"` // set if the request was refused
	Message  string        `json:"message,omitempty"`
	Notice   string        `json:"notice,omitempty"`   // a remark for the user
	Findings conf.Findings `json:"findings,omitempty"` // errors in the table; the request was carried out all the same
	Level    string        `json:"level,omitempty"`    // with codeSuperseded: the level that was requested instead
	State    group.State   `json:"state,omitempty"`    // for wait and moved
	Node     string        `json:"node,omitempty"`     // for moved: the group's owner
	Groups   []string      `json:"groups,omitempty"`   // the groups that a request for a node affects
	Report   *Report       `json:"report,omitempty"`

	forCluster bool // a tell for a cluster group: clusterCommand still has to set the level
}

// Codes of refusals.
const (
	codeRequest    = "request"       // the request is malformed, unknown or invalid
	codeUnknown    = "unknown-group" // the table has no such group
	codeHalting    = "halting"       // the daemon is stopping all groups, or is exiting
	codeSuperseded = "superseded"    // another level was requested during a wait
	codeCluster    = "cluster"       // a command for the cluster is impossible, or has failed
	codeStuck      = "stuck"         // a group could not leave its node
	codeMigration  = "migration"     // a guest has not migrated
	codeStranded   = "stranded"      // a drain would leave a group without a node; Message has one reason per line
)

func refuse(code string, err error) answer {
	return answer{Version: protocolVersion, Code: code, Message: err.Error()}
}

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
	ErrStuck = errors.New("not all groups have stopped")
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

// migrationError describes why a guest has not migrated. It matches ErrStuck, because the group could not leave its
// node.
type migrationError string

func (e migrationError) Error() string        { return string(e) }
func (e migrationError) Is(target error) bool { return target == ErrStuck }

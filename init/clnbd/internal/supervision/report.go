// SPDX-License-Identifier: Apache-2.0

package supervision

import (
	"time"

	"github.com/o2cb-go/o2cb/init/clnbd/internal/identity"
)

// This file has what the managers report. Other versions of clnbd read its JSON from the control socket.

// State is the state of a disk or a server.
type State string

// The states of a disk.
const (
	Attaching State = "attaching" // not attached yet, because the server has not been reached
	Attached  State = "attached"
	Stalled   State = "stalled" // attached, but the server does not respond, so I/O waits
	Refused   State = "refused" // the server offers a different disk; I/O to an attached disk waits
)

// The states of a server. A server is also Stalled while its process does not respond to the supervisor.
const (
	Running State = "running"
	Failed  State = "failed"
	Standby State = "standby" // the server's group runs on another node of the cluster
)

// Disk is the state of a disk that this machine imports from a server.
type Disk struct {
	ID       string            `json:"id"`
	Device   string            `json:"device"`
	State    State             `json:"state"`
	Why      string            `json:"why,omitempty"`   // the problem, if any, and its fix
	Route    string            `json:"route,omitempty"` // address and port of the connection
	Size     uint64            `json:"size"`            // bytes
	Identity identity.Identity `json:"identity"`
	ReadOnly bool              `json:"read_only"`

	Stall      float64 `json:"stall_seconds"` // seconds since the server's last reply, while a request is pending
	Reattached int     `json:"reattached"`    // how often the connection was replaced
	Resent     int     `json:"resent"`        // requests that were sent again over another connection
	Warning    string  `json:"warning,omitempty"`
	Cipher     string  `json:"cipher,omitempty"`           // set for an encrypted connection
	Outdated   string  `json:"outdated,omitempty"`         // how the disk differs from the current configuration, and the fix
	FenceIn    *int    `json:"fence_in_seconds,omitempty"` // seconds until this node resets itself, for a stalled disk with a heartbeat

	// The parts of Warning that announce an outage.
	KeyExpiry     string `json:"key_expiry,omitempty"`     // a certificate is not valid now, or expires soon
	ReconnectRisk string `json:"reconnect_risk,omitempty"` // other reasons why the next reconnect may fail

	KeyValidUntil time.Time `json:"key_valid_until,omitzero"` // when the first certificate of the key file expires
}

// Server is the state of a disk that this machine exports.
type Server struct {
	ID       string `json:"id"`
	Port     int    `json:"port"`
	Resource string `json:"resource"`
	State    State  `json:"state"`
	Why      string `json:"why,omitempty"`
	PID      int    `json:"pid,omitempty"`
	Group    string `json:"group,omitempty"` // the clinit group that runs the server
	Warning  string `json:"warning,omitempty"`
	Outdated string `json:"outdated,omitempty"` // how the running server differs from the configuration, and the fix
	Exposed  string `json:"exposed,omitempty"`  // access that the server grants although the configuration does not

	DiskError string `json:"disk_error,omitempty"` // describes failed requests to the server's disk, and the fix
	KeyExpiry string `json:"key_expiry,omitempty"` // the part of Warning about a certificate that is not valid now, or expires soon

	Untrusted string `json:"untrusted,omitempty"` // its files that users other than root can change, with the fixes
	Public    bool   `json:"public,omitempty"`    // other users can read and lock its image

	// OpenUntil is set while a process from before an upgrade accepts all users of its clients. It says how to restart it.
	OpenUntil string `json:"open_until,omitempty"`

	KeyValidUntil time.Time `json:"key_valid_until,omitzero"` // when the first certificate of the key file expires
}

// NeedsAttention reports whether the server needs an administrator.
func (s Server) NeedsAttention() bool {
	down := s.State == Failed || s.State == Stalled
	return down || s.Exposed != "" || s.DiskError != ""
}

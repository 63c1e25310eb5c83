// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"net"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// A client sends one request a line and gets one answer a line, both JSON documents.
// clinit(8) describes them. Unknown fields are passed over.

// protocolVersion grows when an old client would misread an answer.
const protocolVersion = 1

// maxRequest is how many bytes a request may have.
const maxRequest = 64 << 10

// request is what a client wants.
type request struct {
	Do    string `json:"do"` // what answer and obey have
	Group string `json:"group,omitempty"`
	Level string `json:"level,omitempty"`
	Node  string `json:"node,omitempty"` // of move, moved, drain, drained and undrain

	Groups     []string `json:"groups,omitempty"`     // of evacuated
	KeepFrozen bool     `json:"keepFrozen,omitempty"` // of shutdown

	Limited bool `json:"limited,omitempty"` // of a wait: the client has a time limit of its own

	patient bool          // the client waits for the next daemon
	conn    *net.UnixConn // on which the daemon has got it
}

// answer is what it gets.
type answer struct {
	Version  int           `json:"version"`
	OK       bool          `json:"ok"`
	Code     string        `json:"code,omitempty"` // of a refusal
	Message  string        `json:"message,omitempty"`
	Notice   string        `json:"notice,omitempty"`   // what a person should know of a request that was carried out
	Findings conf.Findings `json:"findings,omitempty"` // errors in the table; the request was carried out all the same
	Level    string        `json:"level,omitempty"`    // the one that was asked for instead
	State    group.State   `json:"state,omitempty"`    // of wait and moved
	Node     string        `json:"node,omitempty"`     // of moved: who has the group
	Groups   []string      `json:"groups,omitempty"`   // those that a request for a node concerns
	Report   *Report       `json:"report,omitempty"`

	cluster bool // the group is the cluster's: its wish is still to be changed
}

// Codes of refusals.
const (
	codeRequest    = "request"
	codeUnknown    = "unknown-group"
	codeHalting    = "halting"
	codeSuperseded = "superseded"
	codeCluster    = "cluster"
	codeStuck      = "stuck"
	codeMigration  = "migration"
	codeStranded   = "stranded"
)

func refuse(code string, err error) answer {
	return answer{Version: protocolVersion, Code: code, Message: err.Error()}
}

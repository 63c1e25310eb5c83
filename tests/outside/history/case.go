// SPDX-License-Identifier: Apache-2.0

package history

import (
	"iter"
	"slices"
	"time"
)

// The clients. Each has its own ledger of acknowledged writes.
const (
	DB       = "db"        // rows in PostgreSQL
	Web      = "web"       // a file for each request
	NFS      = "nfs"       // writes with fsync to a locked file
	NFSNames = "nfs-names" // new files, renamed
	Lock     = "lock"      // a counter under a cluster lock, on each node
)

// Services are the groups of clinit. Each has the name of its client.
var Services = []string{DB, Web, NFS}

// Kind says what an event is.
type Kind string

// The kinds of events.
const (
	Ack      Kind = "ack"       // the client Subject was told that the write Text is stored
	Failed   Kind = "failed"    // a request of the client Subject failed with Text
	LostLock Kind = "lost-lock" // the client Subject was told that its lock is gone
	Runs     Kind = "runs"      // the node has the services and addresses in Has
	Says     Kind = "says"      // the command Subject, status or clstat, printed Text
	Message  Kind = "message"   // the webhook received Text
	Reset    Kind = "reset"     // the node went off by itself; Text is the end of its console
	Fenced   Kind = "fenced"    // the node's fence device switched it off
	Boot     Kind = "boot"      // the node was turned on
	Action   Kind = "action"    // the test did Text
)

// Event is one observation.
type Event struct {
	At       time.Duration // since the start of the run
	Node     string        `json:",omitempty"`
	Kind     Kind
	Subject  string            `json:",omitempty"`
	Text     string            `json:",omitempty"`
	Has      map[string]string `json:",omitempty"` // the value changes when a service restarts
	Healthy  bool              `json:",omitempty"`
	Critical bool              `json:",omitempty"` // status --check would say CRITICAL
	Running  map[string]string `json:",omitempty"` // the node of each group that status shows as running
	Took     time.Duration     `json:",omitempty"` // how long the command ran
}

// Allowed is the harm that a fault may do.
type Allowed struct {
	Nodes     []string      // these may reset, and stop their services
	Clean     bool          // Nodes only leave the cluster, and do not go down
	Services  []string      // these may restart on any node
	Outage    time.Duration // the longest time that a client may wait
	Causes    []string      // the correct answers of "why" for Nodes
	Fenced    bool          // a fence device may switch Nodes off
	Explained bool          `json:",omitempty"` // "why" must name one of Causes for each of Nodes
	Planned   bool          `json:",omitempty"` // it is planned work, and must raise no alarm
	// Moves is set if Nodes reboot in turn. It has each client's longest wait during "clinit move".
	Moves map[string]time.Duration `json:",omitempty"`
}

// Why is the answer of "o2cb_ctl why" for a node that went down.
type Why struct {
	Node, Cause, Summary string
}

// Trouble is something that an administrator should not have had to deal with.
type Trouble struct {
	Subject, Text string
}

// Case is the record of one fault.
type Case struct {
	Version string // of the package
	Seed    uint64
	Fault   string
	Disk    string
	Nodes   []string
	Without []string `json:",omitempty"` // clients and commands that this cluster does not run
	Webhook bool     `json:",omitempty"` // the cluster sends messages
	Allowed Allowed

	// The cluster is healthy at Begin. The fault lasts from Struck to Repaired.
	Begin, Struck, Repaired, End time.Duration

	Events   []Event             // from Begin to End, in order; resets and lost locks until the next case
	Earlier  map[string][]string // by client: writes from before Begin that must still be there
	Stored   map[string][]string // by client: the writes that were read back after End
	Unread   map[string]string   // by client: why its writes could not be read back
	Fsck     string              // what fsck.ocfs2 found; empty for a clean volume
	Why      []Why
	Commands []Trouble // commands of the manual that failed
	Manual   []Trouble // nodes whose power the test had to cut
	Standby  []Trouble // defects of a standby that status did not name, or still named after their repair
	Watchdog []Trouble // failovers in which watchdog fencing came late, or not at all
}

// Running returns those of some clients, services or commands that the cluster runs.
func (c *Case) Running(names ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(c.Without, name) })
}

// booted returns when a node was last turned on before a time, or 0.
func (c *Case) booted(node string, before time.Duration) time.Duration {
	var last time.Duration
	for e := range c.Of(Boot) {
		if e.Node == node && e.At <= before {
			last = e.At
		}
	}
	return last
}

// Of yields the events of a kind.
func (c *Case) Of(kind Kind) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for _, e := range c.Events {
			if e.Kind == kind && !yield(e) {
				return
			}
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/init/clinit/witness"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// A daemon publishes its state in two files. The status file has one line for each group, in the format of
// Cluster::Init. The report file has all details as JSON. This file defines their contents and reads them. report.go
// writes them.

// State is the state of a group. Its method Settled reports whether the state is stable.
type State = group.State

// The states of a group.
const (
	Configured = group.Configured
	Waiting    = group.Waiting
	Starting   = group.Starting
	Checking   = group.Checking
	Stopping   = group.Stopping
	Stuck      = group.Stuck
	Halting    = group.Halting
	Done       = group.Done
	Passed     = group.Passed
	Failed     = group.Failed
)

// Status is the content of a daemon's status file.
type Status struct {
	Time   time.Time // the file's modification time; a running daemon updates it every 40 s
	Groups []GroupStatus
}

// GroupStatus is one line of the status file.
type GroupStatus struct {
	Name  string `json:"name"`
	Level string `json:"level"` // empty if no level has been requested yet
	State State  `json:"state"`
}

// statusClass is the first field of each line. Programs for Cluster::Init expect it.
const statusClass = "Cluster::Init::Group"

// noLevel replaces an empty level in the status file, because each line must have four fields.
const noLevel = "-"

// ReadStatus reads a status file, which may belong to another machine. A missing file means that no
// daemon is running. That is not an error, and the returned Time is zero.
func ReadStatus(path string) (Status, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Status{}, nil
	}
	if err != nil {
		return Status{}, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return Status{}, err
	}
	s := Status{Time: info.ModTime()}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) != 4 {
			return s, fmt.Errorf("%s is not a status file: %q", path, line)
		}
		g := GroupStatus{fields[1], fields[2], State(fields[3])}
		if g.Level == noLevel {
			g.Level = ""
		}
		s.Groups = append(s.Groups, g)
	}
	return s, nil
}

// Report is the full state that a daemon publishes. Every user may read it, so it contains no commands.
type Report struct {
	Version  int             `json:"version"`
	Syntax   int             `json:"syntax,omitempty"` // what the daemon understands of cltab(5): 1 and above have the setting service
	Time     time.Time       `json:"time"`
	Pid      int             `json:"pid"`
	Started  time.Time       `json:"started,omitzero"` // when this daemon wrote its first report
	Table    string          `json:"table"`
	Wrong    conf.Findings   `json:"mistakes"`           // errors in the table; the last valid table stays in effect
	Warnings conf.Findings   `json:"warnings,omitempty"` // lines of the table in use that were probably not meant as they are
	Unread   bool            `json:"unread,omitempty"`   // the table has changed since it was read
	Halting  bool            `json:"halting"`
	Network  *witness.Report `json:"network,omitempty"` // the state of the known connections; nil if none are probed
	Groups   []GroupReport   `json:"groups"`
	Nodes    []NodeReport    `json:"nodes,omitempty"`   // the other cluster nodes that have reported
	Cluster  *Membership     `json:"cluster,omitempty"` // nil if this node is not in a cluster
	Awaits   string          `json:"awaits,omitempty"`  // an unconnected node whose daemon has joined, so that this one must not join alone
	Stall    string          `json:"stall,omitempty"`   // why volumes and locks may block; failed checks do not count during a stall
	Pulse    bool            `json:"pulse,omitempty"`   // always true: the daemon updates the report's modification time every few seconds
	Silent   time.Duration   `json:"-"`                 // the time since that update, if the daemon is stopped or hangs
	Full     string          `json:"full,omitempty"`    // a directory that the daemon cannot write to; the other fields date from Time

	NFSUnsafe map[string]string `json:"nfs_unsafe,omitempty"` // by NFS package of this node, why its replies do not wait for the disk
}

// NodeReport is the state that another cluster node publishes.
type NodeReport = member.Node

// Membership describes the cluster as this node sees it.
type Membership struct {
	Formed  bool     `json:"formed"`            // this node no longer waits for other nodes
	Halted  bool     `json:"halted,omitempty"`  // all cluster groups are halted
	Here    []string `json:"here"`              // the nodes that are present
	Missing []string `json:"missing,omitempty"` // the nodes that are absent
	Unused  []string `json:"unused,omitempty"`  // absent nodes that no group may use
	Drained []string `json:"drained,omitempty"` // nodes that take no groups
	Hung    []string `json:"hung,omitempty"`    // nodes whose daemon is stopped or hangs
	Stale   bool     `json:"stale,omitempty"`   // the lock manager does not respond, so the fields may be out of date
	Split   []string `json:"split,omitempty"`   // absent nodes whose daemon runs in a separate lock domain
	Reboot  []string `json:"reboot,omitempty"`  // the nodes to reboot in order to repair that split
	Unsaved string   `json:"unsaved,omitempty"` // why this node cannot store cluster-wide commands

	Unconnected []string `json:"unconnected,omitempty"` // absent nodes to which the kernel has no connection, as when they write no heartbeat
}

// GroupReport describes one group in a Report.
type GroupReport struct {
	GroupStatus
	Wanted string       `json:"wanted"` // the most recently requested level
	Lines  []LineReport `json:"lines"`
	Node   string       `json:"node,omitempty"`  // the owner of a cluster group
	Waits  string       `json:"waits,omitempty"` // what the group is waiting for

	Trouble string `json:"trouble,omitempty"` // what is missing or must not be on this node, or why the group fails on another node

	// The codes of Waits and Trouble; see Problem.
	WaitsCode   string `json:"waitsCode,omitempty"`
	TroubleCode string `json:"troubleCode,omitempty"`

	Idle      bool `json:"idle,omitempty"`      // no line has the group's level, so the whole group is stopped
	Outage    bool `json:"outage,omitempty"`    // the group should run and does not answer, and planned work does not explain that
	Planned   bool `json:"planned,omitempty"`   // the group is between two nodes or levels because of a command, and is not overdue
	Recovered bool `json:"recovered,omitempty"` // the group has worked for a minute since its last restart

	Restarts int    `json:"restarts,omitempty"` // the number of recent restarts after a failure
	Cause    string `json:"cause,omitempty"`    // the cause of the last restart

	Addresses []string `json:"addresses,omitempty"` // the addresses that move with the group

	LocalData *LocalData `json:"localData,omitempty"` // set only on the group's node
	DirectIO  bool       `json:"directIO,omitempty"`  // its MariaDB or MySQL uses direct I/O on a volume; set only on the group's node

	Frozen  bool           `json:"frozen,omitempty"`  // the group runs on this node, and is frozen
	Nowhere bool           `json:"nowhere,omitempty"` // the group should run, but no cluster node owns it
	Cluster *ClusterReport `json:"cluster,omitempty"` // set only for a cluster group
}

// LineReport describes a line that is running, or has run, at the group's level.
type LineReport struct {
	Tag    string      `json:"tag"`
	Mode   string      `json:"mode"`
	Phase  group.Phase `json:"phase"`
	Since  time.Time   `json:"since"`
	Pid    int         `json:"pid,omitempty"`
	Status int         `json:"status"` // the exit status of a finished line

	Stopped  string `json:"stopped,omitempty"`  // the unit that another program has stopped
	Passed   bool   `json:"passed,omitempty"`   // the check has passed since the group started
	Failures int    `json:"failures,omitempty"` // consecutive failures of a check
	Output   string `json:"output,omitempty"`   // the end of the output, after a failure
}

// ClusterReport describes a cluster group as one node sees it.
type ClusterReport struct {
	Node    string  `json:"node"`    // the group's owner; empty if it has none
	There   string  `json:"there"`   // the level and state on another node, such as "run DONE"; empty if none is known
	Wanted  string  `json:"wanted"`  // the level requested for the whole cluster
	Frozen  bool    `json:"frozen"`  // no node starts, stops or moves the group
	NotHere string  `json:"notHere"` // why this node must not run the group; empty if it may
	Story   []Event `json:"story"`   // the group's history, oldest first

	State string `json:"state,omitempty"` // this node's placement state for the group; see clinit.md
	Why   string `json:"why,omitempty"`   // the reason for State, if it needs one

	Standby []string `json:"standby,omitempty"` // the nodes that could take the group over
	Limited bool     `json:"limited,omitempty"` // only one node may run the group, so it needs no standby

	Obstacles []Obstacle `json:"obstacles,omitempty"` // why other nodes could not take it over
	Failover  *Failover  `json:"failover,omitempty"`  // set if the group moved to its owner without a command

	Problems []string `json:"problems,omitempty"` // the problems that an owner on another node reports
	Codes    []string `json:"codes,omitempty"`    // the code of each entry of Problems
	Subjects []string `json:"subjects,omitempty"` // the subject of each entry, likewise
	Silent   bool     `json:"silent,omitempty"`   // the owner writes no heartbeat, and does not answer on the network
	Down     bool     `json:"down,omitempty"`     // Problems keep the group from working, or the owner retries it after a failure
}

// Failover describes a move that no command has asked for.
type Failover = member.Failover

// Event is an entry in the history of a cluster group, as observed by this node.
type Event = placement.Event

// Obstacle is why a node could not take a group over.
type Obstacle struct {
	Node    string `json:"node"`
	Code    string `json:"code,omitempty"`    // the kind of obstacle
	Subject string `json:"subject,omitempty"` // the mount point, group or line of the table (FILE:NUMBER) that is the cause
	What    string `json:"what"`
	Fix     string `json:"fix"`
	Absent  bool   `json:"absent,omitempty"` // the node's daemon is not in the cluster
	Left    bool   `json:"left,omitempty"`   // the group has left the node because of this obstacle
}

// WithoutNode returns the obstacle for a list that names the node itself. Only the texts differ.
func (o Obstacle) WithoutNode() Obstacle {
	o.What, o.Fix = member.WithoutNode(o.What, o.Node), member.WithoutNode(o.Fix, o.Node)
	return o
}

// StoredLevel returns the level that the cluster wanted for a group when this node was last in it, or "". It needs no daemon.
func (c Config) StoredLevel(group string) (string, error) {
	return member.StoredLevel(c.withDefaults().withPersistentDir().persistentDir, group)
}

// StoredHalt reports whether the cluster was halted when this node was last in it. It needs no daemon.
func (c Config) StoredHalt() bool {
	return member.StoredHalt(c.withDefaults().withPersistentDir().persistentDir)
}

// savedReport is the content of the report file.
type savedReport struct {
	Report
	PIDNamespace string `json:"pid_namespace"` // the namespace in which Pid is valid
}

// ReadReport reads the report file of the daemon that c describes, without contacting the daemon.
// It returns ErrNoDaemon if no daemon is running.
//
// For root, the report can quote the table and the output of its commands.
func ReadReport(c Config) (Report, error) {
	r, err := ReadPublicReport(c)
	if err != nil {
		return r, err
	}
	return c.withDefaults().withPrivate(r), nil
}

// ReadPublicReport is like [ReadReport], but returns what every user can read, also to root. Use it for a report
// that others will see, because a table and its commands' output may contain passwords.
func ReadPublicReport(c Config) (Report, error) {
	var r savedReport
	c = c.withDefaults()
	text, err := os.ReadFile(c.reportPath())
	if errors.Is(err, fs.ErrNotExist) {
		return Report{}, ErrNoDaemon
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	// The modification time shows whether the daemon could not replace the report, or has stopped renewing it.
	if info, statErr := os.Stat(c.reportPath()); statErr == nil && info.ModTime().Equal(staleTime) {
		r.Full = c.Dir
	} else if statErr == nil && time.Since(info.ModTime()) > livenessTimeout {
		r.Silent = time.Since(info.ModTime())
	}
	// A killed daemon leaves its report behind.
	if err == nil && procfs.DaemonExited(r.Pid, r.PIDNamespace, filepath.Join(c.Dir, lockName)) {
		err = ErrNoDaemon
	}
	return r.Report, err
}

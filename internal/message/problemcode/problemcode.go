// SPDX-License-Identifier: Apache-2.0

// Package problemcode has the codes of the problems that one package finds and another one acts on. A code that is
// only displayed is not listed here: it is a literal in the package that finds the problem.
//
// Codes are a part of the JSON of status, and pass between nodes with different releases. Never change one.
package problemcode

// Problems of this node.
const (
	Offline             = "offline"
	NotApplied          = "not-applied" // the running cluster differs from the files
	BootFails           = "boot-fails"
	FenceServiceStopped = "fence-service-stopped"
	DaemonStopped       = "daemon-stopped"
	VolumeCopy          = "volume-copy"
	VolumeDiffers       = "volume-differs"
	VolumeNotMounted    = "volume-not-mounted"
)

// Why another node takes no part in the cluster. The subject is that node.
const (
	NodeAwaited     = "node-awaited"
	NodeDown        = "node-down"
	NodeFenced      = "node-fenced"
	NodeJoining     = "node-joining" // or leaving
	NodeLate        = "node-late"
	NodeSuspected   = "node-suspected"
	NodeUnreachable = "node-unreachable"
	NodeUnrecovered = "node-unrecovered"
)

// Problems of clinit, the service manager, and of its groups. A group is a set of services that runs on one node,
// and a line is one entry of a group in clinit's table.
const (
	NotJoined          = "not-joined"   // this node's clinit is not in the cluster
	GroupUnread        = "group-unread" // it has not read the group's state yet
	GroupChanging      = "group-changing"
	GroupFailedThere   = "group-failed-there"
	GroupNowhere       = "group-nowhere"
	GroupStray         = "group-stray"      // a part of it is on a node that does not own it
	GroupMaintained    = "group-maintained" // it is frozen, and its unit was stopped by hand
	UnknownLevel       = "unknown-level"
	CheckPending       = "check-pending"
	LineRunning        = "line-running" // the group waits for the end of a line
	LocalData          = "local-data"
	DirectWrites       = "direct-writes"
	StandbyCheckFailed = "standby-check-failed"
	SystemdMissing     = "systemd-missing"
	// Unclassified is the code of a problem that clinit has reported without one.
	Unclassified = "unclassified"
)

// IsNodeLoss reports whether a code says why another node takes no part in the cluster.
func IsNodeLoss(code string) bool {
	switch code {
	case NodeAwaited, NodeDown, NodeFenced, NodeJoining, NodeLate, NodeSuspected, NodeUnreachable, NodeUnrecovered:
		return true
	}
	return false
}

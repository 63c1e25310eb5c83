// SPDX-License-Identifier: Apache-2.0

// Package problemcode has the codes of the problems that one package finds and another one acts on. A code that no
// decision reads is a literal where its problem is found.
//
// Codes are a part of the JSON of status, and pass between nodes with different releases. Never change one.
package problemcode

// Problems of this node.
const (
	Offline          = "offline"
	NotApplied       = "not-applied" // the running cluster differs from the files
	VolumeNotMounted = "volume-not-mounted"
)

// Why another node takes no part in the cluster. The subject is that node.
const (
	NodeAwaited     = "node-awaited"
	NodeDown        = "node-down"
	NodeFenced      = "node-fenced"
	NodeLate        = "node-late"
	NodeSuspected   = "node-suspected"
	NodeUnreachable = "node-unreachable"
	NodeUnrecovered = "node-unrecovered"
)

// IsNodeLoss reports whether a code says why another node takes no part in the cluster.
func IsNodeLoss(code string) bool {
	switch code {
	case NodeAwaited, NodeDown, NodeFenced, NodeLate, NodeSuspected, NodeUnreachable, NodeUnrecovered:
		return true
	}
	return false
}

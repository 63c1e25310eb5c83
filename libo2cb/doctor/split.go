// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// In a network split, the kernel of a two-node cluster keeps the node with the
// lower number and resets the other one. The witness, a part of clinit, can
// change that. It tests the known connections, which are the addresses in
// O2CB_KNOWN_CONNECTIONS, and resets its own node if that node's network has
// failed.

// networkSplit says which of two nodes survives if they lose each other and keep their disk. With more nodes, a single
// node that is cut off never wins: o2quo_make_decision in fs/ocfs2/cluster/quorum.c.
func (e *examination) networkSplit(context.Context) []Result {
	const check = "network"
	c := e.status.Cluster
	if c == nil || !e.status.Online || len(c.Nodes) != 2 {
		return nil
	}
	s, _, _, err := settings.LoadMachine(e.root)
	if err != nil {
		return nil // the check of the settings reports that
	}
	lower, higher := c.Nodes[0], c.Nodes[1]
	if higher.Number < lower.Number {
		lower, higher = higher, lower
	}
	byNumber := fmt.Sprintf("in a network split %s survives and %s is reset, even if the cable of %[1]s has failed",
		lower.Name, higher.Name)
	known, dryRun := s.Known()
	switch {
	case len(known) == 0:
		return []Result{passed(check, byNumber+"; to change that, see THE WITNESS in clinit(8)")}
	case dryRun:
		return []Result{passed(check, byNumber+", because "+settings.KnownConnections+" has the word "+settings.DryRun)}
	}
	byWitness := fmt.Sprintf("in a network split %s survives if it reaches a known connection, and otherwise %s",
		lower.Name, higher.Name)
	if !lower.Local || e.CheckWitness == nil { // only the witness of the lower number acts
		return []Result{passed(check, byWitness+"; that needs clinit and the same known connections on "+lower.Name)}
	}
	if problem, fix := e.CheckWitness(); problem != "" {
		return []Result{{
			Check: check,
			State: Warning,
			Code:  "witness-inactive",
			Found: byNumber + ", because " + problem,
			Fix:   fix,
		}}
	}
	return []Result{passed(check, byWitness)}
}

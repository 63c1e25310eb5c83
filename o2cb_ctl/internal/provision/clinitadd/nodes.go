// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
)

// This file refuses a new group that no node would start, before its service is stopped.

// checkDrained adds a problem for a new group if all nodes that may run it are drained. A drained node starts no
// cluster group until "clinit undrain".
func (a *addition) checkDrained(found *provision.Problems) {
	var drained []string
	for _, t := range a.tables {
		if t.Report != nil && t.Report.Cluster != nil {
			drained = append(drained, t.Report.Cluster.Drained...)
		}
	}
	isAvailable := func(n string) bool { return a.allows(n) && !slices.Contains(drained, n) }
	if at := slices.IndexFunc(a.all, a.allows); at >= 0 && a.isNew() && !slices.ContainsFunc(a.all, isAvailable) {
		name := a.all[at]
		found.Add(name, "it is drained, and no other node could run "+a.group, "clinit undrain "+name)
	}
}

// checkJoined refuses a new group if no daemon that may run it can join the cluster.
func (a *addition) checkJoined(found *provision.Problems) {
	var outside provision.Problems
	isOutside := func(p clinit.Problem) bool { return p.Code == problemcode.NotJoined }
	for _, n := range a.all {
		switch t := a.tables[n]; {
		case !a.allows(n):
			// The group may not run on this node anyway.
		case t.facts.NoHeartbeat:
			outside.Add(n, "no heartbeat runs, so clinit cannot join the cluster",
				"mount a volume there, or type there: o2cb_ctl heartbeat start DEVICE")
		case t.Report != nil && slices.ContainsFunc(t.Report.Problems(), isOutside):
			outside.Add(n, "clinit runs, but has not joined the cluster", "its log says why; type there: journalctl -u clinit")
		default:
			return // this node can run the group
		}
	}
	if a.isNew() && len(*found) == 0 { // another problem, such as an unmounted volume, is the better explanation
		*found = outside
	}
}

// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/localdata"
)

// A group with data on a local disk lowers the health, because another node would serve other data. That changes no
// decision: the group keeps running, and still fails over. The audit finds the folders. These methods run in the loop.

// LocalData describes the data of a group that a failover would leave behind.
type LocalData struct {
	Folders      []string `json:"folders"`
	Confirmation string   `json:"confirmation"` // the line of the table that makes the first folder disposable
}

// startupTime is how long a server may take to open its files.
const startupTime = 10 * time.Second

// mayFailOver reports whether a cluster group runs on this node, and could also run on another one.
func (d *daemon) mayFailOver(g engine.Group) bool {
	placed, inCluster := d.placement.Group(g.Name)
	level, state := d.placement.Status(g)
	serves := state == Done && group.Serves(d.placement.Lines(g.Name), level)
	return inCluster && placed.Owned && serves && !d.placement.SingleNode(g.Name)
}

// groupsToAudit returns the groups whose data the audit has to find, and whether one of them has just started.
func (d *daemon) groupsToAudit() (names []string, starting bool) {
	isNew := func(r engine.Run) bool { return r.Mode != string(cltab.Check) && time.Since(r.Since) < startupTime }
	for _, g := range d.engine.Groups() {
		if d.mayFailOver(g) {
			names = append(names, g.Name)
			starting = starting || slices.ContainsFunc(g.Runs, isNew)
		}
	}
	return names, starting
}

// localDataOf returns what the last audit has found for a group, or nil.
func (d *daemon) localDataOf(g engine.Group) *LocalData {
	if len(d.localData[g.Name]) == 0 {
		return nil
	}
	if !d.mayFailOver(g) {
		delete(d.localData, g.Name) // the data may be on a volume at the next start
		return nil
	}
	folders := localdata.Unconfirmed(d.table.Table, g.Name, d.localData[g.Name]) // the table may be newer than the audit
	if len(folders) == 0 {
		return nil
	}
	return &LocalData{Folders: folders, Confirmation: localdata.Confirmation(d.table.Table, g.Name, folders[0])}
}

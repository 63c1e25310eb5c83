// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/standby"
	"github.com/o2cb-go/o2cb/init/clinit/localdata"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// A group with data on a local disk lowers the health, because another node would serve other data. The audit finds
// the folders, and the placement then refuses a planned move. The audit also finds databases that use direct I/O.
// These methods run in the loop.

// LocalData describes the data of a group that a failover would leave behind.
type LocalData struct {
	Folders      []string `json:"folders"`
	Confirmation string   `json:"confirmation"` // the line of the table that makes the first folder disposable
}

// startupTime is how long a server may take to open its files.
const startupTime = 10 * time.Second

// servesHere reports whether a local or cluster group offers its service on this node.
func (d *daemon) servesHere(g engine.Group) bool {
	placed, inCluster := d.placement.Group(g.Name)
	level, state := d.placement.Status(g)
	return (placed.Owned || !inCluster) && state == Done && group.Serves(d.placement.Lines(g.Name), level)
}

// mayFailOver reports whether a cluster group runs on this node, and could also run on another one.
func (d *daemon) mayFailOver(g engine.Group) bool {
	_, inCluster := d.placement.Group(g.Name)
	return inCluster && d.servesHere(g) && !d.placement.SingleNode(g.Name)
}

// auditRequest returns what the audit has to examine now.
func (d *daemon) auditRequest() standby.Request {
	r := standby.Request{Node: d.node, Path: d.Table, Text: d.table.text, Audit: true}
	r.Levels = d.placement.Levels()
	r.SharedStamps = make(map[string]bool)
	isNew := func(r engine.Run) bool { return r.Mode != string(cltab.Check) && time.Since(r.Since) < startupTime }
	for _, g := range d.engine.Groups() {
		if g.Starting {
			r.Waiting = append(r.Waiting, g.Name)
		}
		if !d.servesHere(g) {
			continue
		}
		r.Serving = append(r.Serving, g.Name)
		if slices.ContainsFunc(g.Runs, isNew) {
			r.Starting = append(r.Starting, g.Name)
		}
		if d.mayFailOver(g) {
			r.Running = append(r.Running, g.Name)
		}
		if placed, _ := d.placement.Group(g.Name); placed.Owned {
			if shared, known := d.placement.SharesStamps(g.Name); known {
				r.SharedStamps[g.Name] = shared
			}
		}
	}
	return r
}

// triggerAudit starts an audit if it has other groups to examine than the last one. After a restart of the daemon, the
// first audit comes before the leases are back, and the next regular one would be minutes later.
func (d *daemon) triggerAudit() {
	r := d.auditRequest()
	if !slices.Equal(r.Running, d.audited.Running) || !maps.Equal(r.SharedStamps, d.audited.SharedStamps) {
		wake(d.auditTrigger)
	}
	d.audited = r
}

// applyAudit applies what an audit has found out about the groups.
func (d *daemon) applyAudit(r standby.Request, found standby.Result) {
	if !maps.EqualFunc(found.LocalData, d.localData, slices.Equal) || !slices.Equal(found.DirectIO, d.directIO) {
		d.localData = found.LocalData
		d.directIO = found.DirectIO
		d.dirty = true
	}
	// A group that has stopped or restarted during the audit had no files open, which proves nothing.
	now := d.auditRequest()
	starting := slices.Concat(r.Starting, now.Starting)
	for _, name := range r.Running {
		steady := slices.Contains(now.Running, name) && !slices.Contains(starting, name)
		d.placement.SetLocalData(name, found.LocalData[name], steady && !found.Incomplete)
	}
	var err error
	if found.StampError != "" {
		err = errors.New(found.StampError)
	}
	d.failures.Report(d.Log.Warnf, "cannot record the runs of a persistent timer on its volume", err)
}

// usesDirectIO reports whether the last audit has found that the database of a running group uses direct I/O.
func (d *daemon) usesDirectIO(g engine.Group) bool {
	if slices.Contains(d.directIO, g.Name) && !d.servesHere(g) { // the next start may have other settings
		d.directIO = slices.DeleteFunc(d.directIO, func(name string) bool { return name == g.Name })
	}
	return slices.Contains(d.directIO, g.Name)
}

// localDataFile has what the placement knows about local data. Without it, a group that has just started after a reboot
// could be moved before the first audit.
const localDataFile = "local-data"

func (d *daemon) loadLocalData() (all map[string]member.LocalData) {
	text, err := smallfile.ReadIfThere(filepath.Join(d.persistentDir, localDataFile))
	if text != "" {
		err = json.Unmarshal([]byte(text), &all)
	}
	d.failures.Report(d.Log.Warnf, "cannot read which groups have local data", err)
	return all
}

func (d *daemon) saveLocalData(all map[string]member.LocalData) {
	text, _ := json.Marshal(all) // it has only plain types
	err := errors.Join(smallfile.MakeDirectories(d.persistentDir),
		smallfile.Commit(filepath.Join(d.persistentDir, localDataFile), "", text, 0o644))
	d.failures.Report(d.Log.Warnf, "cannot save which groups have local data", err)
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

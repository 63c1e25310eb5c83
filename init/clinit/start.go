// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/internal/control"
)

// lockName is the file that a daemon locks while it runs.
const lockName = "lock"

// lockDir makes this the only daemon in its directory.
func (d *daemon) lockDir() error {
	lock, err := control.Claim(d.Dir, lockName)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return fmt.Errorf("%w in %s", ErrRunning, d.Dir)
	}
	d.lock = lock
	return err
}

// initialize loads the table, and creates the engine and the placement. It resumes from the state of the last
// daemon, if there is one.
func (d *daemon) initialize(ctx context.Context) error {
	if err := untrustedTable(d.Table); err != nil {
		d.Log.Warn(err) // the report also has it
	}
	saved, err := d.loadState()
	if err != nil {
		return err
	}
	if saved == nil {
		saved = new(state)
	}
	if err := d.loadFirstTable(saved); err != nil {
		return err
	}
	d.Config = d.withTable(d.table.Table)
	d.halting, d.keepsFrozen = saved.Halting, saved.Keeps
	save := func(group, kind, text string) string { return saveOutput(d.Config, group, kind, text) }
	hostOptions := engine.HostOptions{
		Dir:        d.runsDir(),
		Program:    d.Program,
		Sessions:   d.Sessions,
		Log:        d.Log,
		Private:    d.private,
		RecordLost: saved.Lost,
	}
	host, err := engine.OpenHost(hostOptions, saved.Record)
	if err != nil {
		return err
	}
	options := engine.Options{
		Log:        d.Log,
		Now:        time.Now,
		Private:    d.private,
		SaveOutput: save,
		Post:       d.post,
		Changed:    d.markDirty,
		Overload:   d.overload,
	}
	d.engine = engine.New(options, host, saved.Record, d.table.Table)
	d.setUpCluster(saved)
	for _, g := range d.engine.Groups() {
		d.hook.last[g.Name] = GroupStatus{g.Name, g.Shown, g.State} // the last daemon has already run the hook for it
	}
	d.applyTable(d.lastRead.Load())
	if len(saved.Groups) > 0 {
		d.checkChangedAgents(func(do func()) bool { do(); return true }) // the loop has not begun
		d.reread()
	}
	if (len(saved.Groups) == 0 || saved.Ended) && ctx.Err() == nil {
		d.boot()
	}
	return nil
}

// boot brings the local groups to their levels at boot.
func (d *daemon) boot() {
	var local []string
	for name := range d.table.Boot {
		g, known := d.engine.Group(name)
		_, inCluster := d.placement.Group(name)
		isLocal := known && !inCluster
		if isLocal && g.Wanted == "" && d.table.Unclear(name) == "" {
			local = append(local, name)
		}
	}
	foreign := d.member.FindClashes(d.ctx, local, len(d.table.Cluster) > 0)
	for _, name := range local {
		if slices.Contains(foreign, name) {
			d.Log.Error(d.placement.ClashError(name))
			continue
		}
		d.engine.RequestLevel(name, d.table.Boot[name])
	}
}

// loadFirstTable sets the table in use. If groups may be running, that is the last daemon's table, which may be
// older than the file.
func (d *daemon) loadFirstTable(saved *state) error {
	if saved.HasLevels() {
		table, _ := cltab.Parse(d.Table, saved.Table)
		d.table = tableState{Table: table, text: saved.Table}
		d.lastRead.Store(d.inspectTable(saved.Table, nil))
		return nil
	}
	saved.Groups, saved.Halting = nil, false
	f := d.readTable()
	if f.err != nil {
		return f.err
	}
	table, findings := cltab.Parse(d.Table, f.text)
	d.logFindings(findings, f.names)
	if findings.ErrPermissive() != nil {
		return &TableError{findings.Errors()}
	}
	d.table = tableState{Table: table, text: f.text, lastText: f.text, errs: blockingErrors(findings)}
	return nil
}

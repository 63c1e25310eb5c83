// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/sys/control"
)

// A daemon starts from the state file of the last one (see state.go), because the groups of that daemon may still
// run. It adopts those groups, and does not start them a second time.

// lockName is the file that a daemon locks while it runs.
const lockName = "lock"

// lockDir makes this the only daemon in its directory. Two daemons would both run the groups of the state file.
func (d *daemon) lockDir() error {
	lock, err := control.Lock(d.Dir, lockName)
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

	// Only a group with a level can have processes.
	resumes := saved.HasLevels()
	if resumes {
		d.useSavedTable(saved.Table)
	} else {
		// There is nothing to adopt, and nothing that an interrupted halt still has to stop.
		saved.Groups = nil
		saved.Halting = false
		if err := d.useTableFile(); err != nil {
			return err
		}
	}
	d.Config = d.withTable(d.table.Table)
	d.halting = saved.phase() == phaseHalting
	d.keepsFrozen = saved.Keeps

	d.setUpMember()
	if err := d.setUpEngine(saved); err != nil {
		return err
	}
	d.setUpPlacement(saved)
	for _, g := range d.engine.Groups() {
		d.hook.last[g.Name] = GroupStatus{g.Name, g.Shown, g.State} // the last daemon has already run the hook for it
	}
	d.applyTable(d.lastRead.Load())
	if resumes {
		// The file may have been edited since the last daemon read it. The loop has not begun, so functions for it
		// are called directly.
		callNow := func(do func()) bool {
			do()
			return true
		}
		d.checkChangedAgents(callNow)
		d.reread()
	}

	// End calls Run with a context that is already canceled. That daemon must start no group.
	startsAsAtBoot := !resumes || saved.phase() == phaseEnded
	if startsAsAtBoot && ctx.Err() == nil {
		d.boot()
	}
	return nil
}

// useSavedTable makes the last daemon's table the one in use. The running groups were started by that table, which
// may be older than the file.
func (d *daemon) useSavedTable(text string) {
	table, _ := cltab.Parse(d.Table, text)
	d.table = tableState{Table: table, text: text}
	d.lastRead.Store(d.inspectTable(text, nil))
}

// useTableFile reads the table from its file, and makes it the one in use.
func (d *daemon) useTableFile() error {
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

// setUpEngine creates the engine, which adopts the processes that the saved state names.
func (d *daemon) setUpEngine(saved *state) error {
	hostOptions := engine.HostOptions{
		Dir:        d.runsDir(),
		Program:    d.Program,
		Sessions:   d.Sessions,
		Log:        d.Log,
		Private:    d.private,
		Timers:     d.member,
		Policies:   filepath.Join(d.persistentDir, "restart-policies"),
		RecordLost: saved.phase() == phaseLost,
	}
	host, err := engine.OpenHost(hostOptions, saved.Record)
	if err != nil {
		return err
	}
	options := engine.Options{
		Node:       d.node,
		Log:        d.Log,
		Now:        time.Now,
		Private:    d.private,
		HideOutput: d.hideOutput,
		LogFile:    d.logFile,
		Post:       d.post,
		Changed:    d.markDirty,
		Overload:   d.overload,
	}
	d.engine = engine.New(options, host, saved.Record, d.table.Table)
	return nil
}

// boot brings the local groups to their levels at boot. A local group is one that each node runs for itself. The
// placement starts the cluster groups.
func (d *daemon) boot() {
	var local []string
	for name := range d.table.Boot {
		g, known := d.engine.Group(name)
		_, inCluster := d.placement.Group(name)
		isLocal := known && !inCluster
		adopted := g.Wanted != "" // it keeps the level that it had under the last daemon
		// A group whose setting cluster is misspelt looks like a local one, and would start on every node.
		if isLocal && !adopted && d.table.Unclear(name) == "" {
			local = append(local, name)
		}
	}
	clashes, unchecked := d.member.FindClashes(d.ctx, local, len(d.table.Cluster) > 0)
	d.bootChecked(local, clashes, unchecked)
}

// bootChecked starts those of some local groups that have passed member.FindClashes. It repeats that check in the
// background for the unchecked ones.
func (d *daemon) bootChecked(names, clashes, unchecked []string) {
	d.unchecked = nil
	d.dirty = true
	for _, name := range names {
		g, known := d.engine.Group(name)
		_, inCluster := d.placement.Group(name)
		switch {
		case !known || inCluster || g.Wanted != "" || d.table.Boot[name] == "":
			// A command or a new table has decided about the group during the check.
		case slices.Contains(clashes, name):
			// Another node has a cluster group of this name. A start here could run that service twice.
			d.Log.Error(d.placement.ClashError(name))
		case slices.Contains(unchecked, name):
			d.unchecked = append(d.unchecked, name)
		default:
			d.engine.RequestLevel(name, d.table.Boot[name])
		}
	}
	if waiting := d.unchecked; waiting != nil {
		d.background.Go(func() {
			clashes, unchecked := d.member.FindClashes(d.ctx, waiting, true)
			d.post(func() {
				if !d.halting {
					d.bootChecked(waiting, clashes, unchecked)
				}
			})
		})
	}
}

// uncheckedNotice explains why a local group does not start while member.FindClashes gets no answer.
func (d *daemon) uncheckedNotice(name string) string {
	return fmt.Sprintf("it was a cluster group, and the cluster does not answer whether another node still runs it; "+
		"if none does, remove %s", member.StoredFile(d.persistentDir, name))
}

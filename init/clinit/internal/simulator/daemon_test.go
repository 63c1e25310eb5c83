// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
)

// daemon drives a real engine and a real placement in the same order as the loop of package clinit.
type daemon struct {
	w         *world
	n         *node
	id        uint64
	began     time.Duration
	table     source
	engine    *engine.Engine
	placement *placement.Placement
	member    *simMember

	events  []func()
	woken   bool          // the loop has a reason to run
	wake    time.Duration // when its timer expires
	placeAt time.Duration // when time alone may change a decision
	dirty   bool
	saved   map[string]placement.Record // as of the last write of the state file
	halting bool
	keeps   bool          // frozen groups, while it halts
	allOver time.Duration // since when nothing runs; 0: something does
	resets  string        // why the node is about to reset itself
	doomed  time.Duration // if not 0, it is killed after its next write, and the next one starts so much later

	waits []*wait
	watch observations
}

// state is the state file.
type state struct {
	Halting bool
	Keeps   bool
	Kept    []string
	engine.Record
	Owned map[string]placement.Record
}

// Limits of the real daemon.
const (
	refresh      = 40 * time.Second // its loop runs at least this often
	releaseLimit = 10 * time.Second // it waits so long for the cluster when it ends
)

// startDaemon starts a daemon, which continues with the state file of the previous one.
func (w *world) startDaemon(n *node) {
	w.tell("%s: a daemon starts", n.name)
	var was state
	if n.state != nil {
		if err := json.Unmarshal(n.state, &was); err != nil {
			panic(err)
		}
	}
	w.daemons++
	d := &daemon{w: w, n: n, id: w.daemons, began: w.now, table: n.stateTable, dirty: true, woken: true}
	if !was.HasLevels() {
		d.table, was.Groups, was.Halting = n.file, nil, false
	}
	n.daemon, d.halting, d.keeps, d.member = d, was.Halting, was.Keeps, &simMember{daemon: d}
	n.sweep(was.Runs())
	d.engine = engine.New(engine.Options{Log: w.logger(n), Now: w.time, Private: func() bool { return false }, Post: d.post, Changed: d.change},
		&n.machine, was.Record, d.table.Table)
	d.newPlacement(was.Owned, was.Kept...)
	d.reread()
	for g := range w.groups {
		if w.groups[g].local && !d.halting && d.here(g).Wanted == "" {
			d.engine.RequestLevel(groupNames[g], "run")
		}
	}
	w.noteEvent()
}

// newPlacement creates the placement.
func (d *daemon) newPlacement(was map[string]placement.Record, kept ...string) {
	w, n := d.w, d.n
	d.placement = placement.New(placement.Options{Node: n.name, Table: "cltab", PollInterval: time.Second, SteadyAfter: time.Second, Log: w.logger(n),
		Engine: d.engine, Member: d.member, Now: w.time, Uptime: func() time.Duration { return w.now - n.upAt + time.Second },
		Reset: func(why string) { d.resets = why }, Changed: d.change,
		SavedLocalData: n.localData, SaveLocalData: func(all map[string]member.LocalData) { n.localData = all }}, was)
	if d.halting {
		d.placement.Shutdown(d.keeps, kept...)
	}
	d.placement.ApplyTable(d.table.Table, d.table.text)
	d.placement.SetNetwork(n.network)
	d.placement.SetStall(n.stalled)
}

func (d *daemon) post(do func()) bool {
	d.events = append(d.events, do)
	return true
}

func (d *daemon) change() { d.dirty = true }

// reread applies the table if it has changed.
func (d *daemon) reread() {
	if d.halting || d.table.text == d.n.file.text {
		return
	}
	d.table, d.dirty, d.woken = d.n.file, true, true
	d.placement.ApplyTable(d.table.Table, d.table.text)
}

// halt tells the daemon to stop all groups and end.
func (d *daemon) halt(keep bool) {
	if !d.halting || d.keeps && !keep {
		d.halting, d.keeps, d.dirty, d.woken = true, keep, true, true
		d.placement.Shutdown(keep)
	}
}

// maxTurns is how often the loop of a daemon may run within one second.
const maxTurns = 200

// serve runs the loop of the daemon until it has nothing left to do in this second.
func (d *daemon) serve() {
	w, n := d.w, d.n
	d.member.poll()
	for turn := 0; n.daemon == d; turn++ {
		n.run()
		d.member.answer()
		if len(d.events) == 0 && !d.woken && w.now < d.wake {
			d.pollWaits()
			return
		}
		if turn == maxTurns {
			w.violate("spins", "the loop of the daemon on %s does not sleep", n.name)
			return
		}
		for len(d.events) > 0 {
			do := d.events[0]
			d.events = d.events[1:]
			do()
		}
		d.woken = false
		d.engine.Tick()
		d.settle()
		switch {
		case n.daemon != d:
		case d.resets != "":
			w.checkReset(n, d.resets)
			w.powerOff(n.i, d.resets, w.between(30, 130))
		case d.over():
			d.finish()
		default:
			d.wake = w.now + d.pause()
		}
	}
}

// settle saves what is about to happen, and does it.
func (d *daemon) settle() {
	if !d.dirty && !d.placement.Outdated() && d.w.now < d.placeAt && !d.engine.Prepare() {
		d.engine.Commit()
		return
	}
	defer func() { d.placeAt = d.w.now + d.placement.NextReconcile(refresh) }()
	d.placement.Reconcile()
	if record := d.engine.Prepare(); !d.dirty && !record {
		d.engine.Commit()
		d.placement.Commit()
		return
	}
	d.saved = d.placement.Records()
	d.observe()
	if d.doomed != 0 {
		d.w.tell("%s: the daemon is killed before it acts", d.n.name)
		d.w.killDaemon(d.n, d.doomed)
		d.w.noteEvent()
		return
	}
	d.engine.Commit()
	d.placement.Commit()
	d.placement.Publish()
	d.dirty = false
	d.sabotage()
}

func (d *daemon) pause() time.Duration {
	pause := d.placeAt - d.w.now
	if d.allOver != 0 {
		pause = min(pause, time.Second)
	}
	if due := d.engine.Due(); !due.IsZero() {
		pause = min(pause, due.Sub(d.w.time()))
	}
	return max(pause, 0)
}

// over reports whether all groups have been stopped, as far as they can be.
func (d *daemon) over() bool {
	if !d.halting || !d.placement.Stopped() {
		return false
	}
	if d.allOver == 0 {
		d.allOver = d.w.now
	}
	return d.w.now-d.allOver > releaseLimit || !d.placement.Busy()
}

// finish ends the daemon. Its state file stays only if a group is stuck or keeps running.
func (d *daemon) finish() {
	w, n := d.w, d.n
	w.tell("%s: the daemon has ended", n.name)
	stuck := slices.ContainsFunc(d.engine.Groups(), func(g engine.Group) bool { return !g.Over })
	d.member.resignOrphans(d.placement.Orphans())
	d.halting, d.saved = false, d.placement.Records()
	d.engine.RemoveEnded()
	if len(d.placement.Kept()) > 0 {
		w.counts["daemons that left frozen groups"]++
	}
	if w.killDaemon(n, w.between(20, 600)); !stuck {
		n.state = nil
	}
	w.noteEvent()
}

// killDaemon ends a daemon and nothing else. To save time, the state file is encoded only now.
func (w *world) killDaemon(n *node, back time.Duration) {
	d := n.daemon
	if d == nil {
		return
	}
	if d.saved != nil {
		text, err := json.Marshal(state{d.halting, d.keeps, d.placement.Kept(), d.engine.Record(), d.saved})
		if err != nil {
			panic(err)
		}
		n.state, n.stateTable = text, d.table
	}
	for g := range w.groups {
		if l := &w.groups[g].lease; l.daemon == d.id {
			l.daemon = 0
		}
	}
	n.disconnect()
	n.daemon, n.startsAt, n.present, w.changed = nil, w.now+back, false, true
}

// here returns the engine's view of a group.
func (d *daemon) here(g int) engine.Group {
	seen, _ := d.engine.Group(groupNames[g])
	return seen
}

// placed returns the placement's view of a group.
func (d *daemon) placed(g int) placement.Group {
	seen, _ := d.placement.Group(groupNames[g])
	return seen
}

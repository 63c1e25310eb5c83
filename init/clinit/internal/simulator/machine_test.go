// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/container"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/process"
)

// machine implements engine.Machine. Its processes, units and addresses outlive the daemon.
type machine struct {
	w         *world
	n         *node
	procs     []*proc
	has       [maxGroups]resources
	ailments  [maxGroups]groupFaults // they outlive a reboot
	spoiled   [maxGroups]bool        // the current stop of the group has met a fault of its own
	evictions []eviction
}

// resources are what a node has of a group, apart from its processes.
type resources struct {
	unit         systemdUnit
	mounted      bool // only the stop line undoes this
	address      bool
	qemu         bool          // its guest runs
	strayAddress bool          // another program has added the address
	late         bool          // the node lost the cluster before it could remove all of this
	immortal     time.Duration // until when SIGKILL does not end its server
	since        time.Duration // when its server was started
}

// groupFaults are the faults of a group on a node.
type groupFaults struct {
	sick      bool // its lines fail
	wrong     brokenServer
	exits     bool          // only its server fails, right after each start
	recovery  time.Duration // how long its server needs after each start
	goodFor   time.Duration // if not 0, its server answers only for this long after each start
	stopFails bool
	stopHangs bool
	unwell    time.Duration // when it last gave a reason for a restart
	unclean   time.Duration // when it last gave a reason to be STUCK
}

// brokenServer is a server that runs and does not work.
type brokenServer struct {
	is      bool
	hangs   bool // it gives no answer at all
	lasting bool // a restart does not help
}

// proc is the process of a run.
type proc struct {
	id        process.ID
	g         int
	command   string
	ends      time.Duration // 0: not by itself
	status    int
	job       engine.Job // of the line of a guest
	said      string     // its result
	over      bool
	abandoned bool          // it has outlived the sweep of a daemon that had no record of it
	watcher   engine.Events // hears of its end
	stopper   engine.Events // hears when nothing of it is left
}

func (m *machine) Forget(process.ID) {}
func (m *machine) Cgroup() string    { return "/sys/fs/cgroup/clinit" }
func (m *machine) Complete() bool    { return true }

func (m *machine) Containers(*cltab.Table, cltab.Line) []container.Ref { return nil }
func (m *machine) RestartContainers(_ engine.Resource, done func())    { done() }

func (m *machine) Perform(j engine.Job, events engine.Events) {
	g := groupIndex(j.ID.Group)
	if j.Run.Line.Unit() != "" {
		m.performUnit(g, j, events)
		return
	}
	switch p := m.find(j.ID); {
	case j.Do == group.Start:
		p = m.start(g, j)
		p.watcher, m.procs = events, append(m.procs, p)
		events.Started(j.ID, 1)
	case j.Do == group.Adopt && p == nil:
		events.Lost(j.ID)
	case j.Do == group.Adopt:
		if p.watcher = events; !p.over {
			events.Started(j.ID, 1)
		}
	case p == nil:
		events.Emptied(j.ID)
	default:
		if p.command == "server" && p.stopper == nil && !p.over {
			m.w.checkStop(m.n, g)
		}
		p.stopper = events
		m.signal(p, j.Do)
	}
}

func (m *machine) find(id process.ID) *proc {
	if at := slices.IndexFunc(m.procs, func(p *proc) bool { return p.id == id }); at >= 0 {
		return m.procs[at]
	}
	return nil
}

func (m *machine) signal(p *proc, do group.Do) {
	switch {
	case p.over:
	case do == group.Kill:
		p.ends, p.status = m.w.now, 137
	case p.ends == 0, p.command == cltab.GuestMigrate:
		p.ends, p.status = m.w.now+m.w.between(0, []int{3, 7, 30}[m.w.rng.IntN(3)]), 130
	}
}

// start defines what the commands of the table do.
func (m *machine) start(g int, j engine.Job) *proc {
	w, has, a := m.w, &m.has[g], &m.ailments[g]
	p := &proc{id: j.ID, g: g, command: j.Run.Line.Command, ends: w.now + w.between(0, 3)}
	if own := j.Run.Line.Own(); own != nil {
		p.command = own[1]
	}
	if j.Run.Line.GuestAction() != "" {
		m.startGuestLine(p, j)
		return p
	}
	fails := false
	switch p.command {
	case cltab.AddressAdd:
		if !has.address && m.alive(g) {
			a.unwell = w.now // the server has had no address until now, however long the daemon was away
		}
		has.address, has.strayAddress = true, false
	case "mount":
		has.mounted, fails = true, a.sick
		w.checkMount(m.n, g)
	case "server":
		if p.ends = 0; !m.startServer(g) {
			p.ends, fails = w.now, true
		}
	case "helper":
		p.ends = 0
	case "answers":
		p.ends = w.now
		if fails = !m.answers(g) && w.bug != bugBlind; fails && a.wrong.hangs {
			p.ends = 0
		}
	case "test":
		fails = a.sick
	case "umount":
		if fails = a.stopFails; a.stopHangs {
			p.ends = 0
		}
	}
	if fails {
		p.status = 1
	}
	if p.command != "answers" {
		w.trace("%s: %s starts", m.n.name, p.id)
	}
	return p
}

// startServer reports whether the server of a group stays up.
func (m *machine) startServer(g int) bool {
	a := &m.ailments[g]
	a.wrong.is = a.wrong.is && a.wrong.lasting
	m.has[g].since, m.w.changed = m.w.now, true
	m.w.checkStart(m.n, g)
	m.w.counts["starts of "+groupNames[g]]++
	return !a.sick && !a.exits
}

// answers reports whether the server of a group passes its check.
func (m *machine) answers(g int) bool {
	a, age := &m.ailments[g], m.w.now-m.has[g].since
	tired := a.goodFor != 0 && age > a.goodFor
	return m.alive(g) && !a.wrong.is && age >= a.recovery && !tired
}

// alive reports whether the server of a group runs, and clinit has started it.
func (m *machine) alive(g int) bool {
	u := &m.has[g].unit
	return u.active && !u.stray || slices.ContainsFunc(m.procs, func(p *proc) bool { return p.g == g && p.command == "server" && !p.over && !p.abandoned })
}

// pinned reports whether the server of a group waits in the kernel, so that it cannot end.
func (m *machine) pinned(g int) bool {
	return m.w.now < m.has[g].immortal || m.w.blocks(m.n, g)
}

// waits reports whether a process cannot end now. A check waits for the server, so SIGKILL ends it.
func (m *machine) waits(p *proc) bool {
	switch p.command {
	case "server":
		return m.pinned(p.g)
	case cltab.AddressAdd, cltab.AddressRemove:
		return false
	case "answers":
		return p.stopper == nil && m.w.blocks(m.n, p.g)
	}
	return m.w.blocks(m.n, p.g)
}

// run lets processes and units end, and reports that to the daemon.
func (m *machine) run() {
	m.procs = slices.DeleteFunc(m.procs, func(p *proc) bool {
		if !p.over && p.ends != 0 && p.ends <= m.w.now && !m.waits(p) {
			m.end(p)
		}
		if !p.over && (m.w.bug != bugEarly || p.stopper == nil) {
			return false
		}
		return m.report(p) && p.over || p.over && p.abandoned
	})
	for g := range m.w.groups {
		m.runUnit(g)
	}
	m.evictions = slices.DeleteFunc(m.evictions, m.evicted)
}

func (m *machine) end(p *proc) {
	has, a := &m.has[p.g], &m.ailments[p.g]
	if p.job.ID.Number != 0 {
		m.endGuestLine(p)
	}
	if p.over = true; p.command == "answers" || p.command == cltab.GuestCheck {
		return
	}
	m.w.trace("%s: %s ends with %d", m.n.name, p.id, p.status)
	m.w.changed = true
	switch {
	case p.command == cltab.AddressRemove && p.status == 0:
		has.address, has.strayAddress = false, false
	case p.command == "umount" && p.status == 0:
		has.mounted = false
	case p.command == "umount" && (p.status == 1 || a.stopHangs):
		a.unclean = m.w.now
	}
	has.late = has.late && (has.mounted || has.address || m.alive(p.g))
}

// report tells the daemon that a process has ended. It reports whether a daemon has heard of it.
func (m *machine) report(p *proc) bool {
	heard := p.watcher != nil || p.stopper != nil
	if p.watcher != nil {
		if p.status == 1 && p.command != "answers" && p.command != "umount" {
			m.ailments[p.g].unwell = m.w.now // it may have failed long before this daemon started
		}
		if p.job.ID.Number != 0 {
			p.watcher.Said(p.id, p.said)
		}
		p.watcher.Ended(p.id, p.status, false)
	}
	if p.stopper != nil {
		p.stopper.Emptied(p.id)
	}
	p.watcher, p.stopper = nil, nil
	return heard
}

// disconnect forgets the daemon.
func (m *machine) disconnect() {
	for _, p := range m.procs {
		p.watcher, p.stopper = nil, nil
	}
	for g := range m.has {
		m.has[g].unit.watcher, m.has[g].unit.stoppers = listener{}, nil
	}
	m.evictions = nil
}

// sweep kills the processes that the record of a new daemon does not name. Like the real host it gives up
// on those that SIGKILL does not end.
func (m *machine) sweep(known []process.ID) {
	for _, p := range m.procs {
		if !slices.Contains(known, p.id) {
			m.signal(p, group.Kill)
			p.id, p.abandoned = process.ID{}, true
		}
	}
}

func (m *machine) Survey(all []engine.Resource, done func([]engine.Presence)) {
	found := make([]engine.Presence, len(all))
	for x, r := range all {
		has, present := &m.has[groupIndex(r.Line.Group)], false
		switch {
		case r.Line.Unit() != "":
			present = has.unit.active
		case r.Line.Own() != nil:
			present = has.address
		default:
			p := m.find(r.ID)
			present = p != nil && !p.over
		}
		if found[x] = engine.Absent; present && m.w.bug != bugNoSurvey {
			found[x] = engine.Present
		}
	}
	done(found)
}

// eviction is a call of Evict that waits for units to stop.
type eviction struct {
	groups []int
	limit  time.Duration
	done   func()
}

func (m *machine) Evict(all []engine.Resource, done func()) {
	e := eviction{limit: m.w.now + unitLimit, done: done}
	for _, r := range all {
		g := groupIndex(r.Line.Group)
		m.w.tell("%s: %s of %s is evicted", m.n.name, r.Line.Tag, r.Line.Group)
		m.w.checkEviction(m.n, g, r.Line.Unit() != "")
		if r.Line.Unit() == "" {
			m.has[g].address, m.has[g].strayAddress = false, false
			continue
		}
		m.stopUnit(g, false)
		e.groups = append(e.groups, g)
	}
	m.evictions, m.w.changed = append(m.evictions, e), true
}

// evicted completes an eviction if it can, and reports whether it did.
func (m *machine) evicted(e eviction) bool {
	if m.w.now < e.limit && slices.ContainsFunc(e.groups, func(g int) bool { return m.has[g].unit.active }) {
		return false
	}
	e.done()
	return true
}

// timers calls at with each time at which something happens by itself.
func (m *machine) timers(at func(time.Duration)) {
	for _, p := range m.procs {
		at(p.ends)
	}
	for g := range m.w.groups {
		u := &m.has[g].unit
		if at(u.ends); len(u.stoppers) > 0 {
			at(u.stopped + unitLimit)
		}
	}
	for _, e := range m.evictions {
		at(e.limit)
	}
}

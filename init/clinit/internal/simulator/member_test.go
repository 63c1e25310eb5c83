// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
)

// simMember implements placement.Member on the model of the kernel. Like the real member it reads one lock
// after the other, so its view can be old, and its calls hang while the lock manager does not answer.
type simMember struct {
	*daemon
	view       member.View
	plan       member.Plan
	calls      [maxGroups]func() bool // the pending call about each lease; it reports whether it has returned
	counts     [maxGroups]int         // how many calls there were
	unsetPolls [maxGroups]int         // polls in a row that found no level
	published  [maxGroups]member.GroupPlan
	reading    *reading                     // the poll in progress
	serials    struct{ drain, halt uint64 } // of the desired states in the view
}

// reading is a poll at the cluster that has not been published yet.
type reading struct {
	plan            member.Plan
	stage           int
	drained, halted decide.DesiredState
	groups          []member.Group
	counts          []int
}

// The stages of a poll. One stage for each group follows.
const (
	stagePublish = iota
	stageDrain
	stageHalt
	stageGroups
)

// bootLevelPolls is for how many polls a group has no level before its level at boot is proposed.
const bootLevelPolls = 8

func (m *simMember) View() member.View { return m.view }

func (m *simMember) SetPlan(p member.Plan) {
	if p.Answering != m.plan.Answering || p.Ordered != m.plan.Ordered || p.Report != m.plan.Report || !maps.Equal(p.Groups, m.plan.Groups) {
		m.w.changed = true
	}
	m.plan = p
	if m.w.omitsAllowed && m.n.i == 1 && p.Report != nil {
		p.Report.Allowed = nil
	}
}

func (m *simMember) joined() bool { return !m.view.Joined.IsZero() }

// publish tells the daemon that the view has changed.
func (m *simMember) publish() {
	m.view.Version++
	m.woken, m.w.changed = true, true
}

// update changes the view of a group.
func (m *simMember) update(g int, change func(*member.Group)) {
	was := m.view.Groups[groupNames[g]]
	is := was
	if change(&is); is == was {
		return
	}
	groups := make(map[string]member.Group, len(m.w.groups)) // the placement may still read the old map
	maps.Copy(groups, m.view.Groups)
	groups[groupNames[g]], m.view.Groups = is, groups
	m.publish()
}

func (m *simMember) group(g int) member.Group { return m.view.Groups[groupNames[g]] }

// call begins a call about a lease, unless one is pending.
func (m *simMember) call(g int, do func() bool) {
	if m.calls[g] == nil {
		m.calls[g] = do
		m.counts[g]++
		m.update(g, func(v *member.Group) { v.Busy = true })
	}
}

// answer completes the pending calls that can return, and delivers requests to resign.
func (m *simMember) answer() {
	for g := range m.w.groups {
		if do := m.calls[g]; do != nil {
			if m.w.oneIn(8) {
				m.w.changed = true // it takes a moment longer
			} else if do() {
				m.calls[g] = nil
				m.update(g, func(v *member.Group) { v.Busy = false })
			}
		}
		if l := &m.w.groups[g].lease; l.asked && l.daemon == m.id && m.w.answers(m.n.i, &l.lockResource) {
			m.update(g, func(v *member.Group) { v.MoveRequested = v.Owned })
		}
	}
}

// reaches reports whether the lock manager answers about the lease and the notes of a group.
func (m *simMember) reaches(g int) bool {
	s := &m.w.groups[g]
	return m.w.answers(m.n.i, &s.lease.lockResource) && m.w.answers(m.n.i, &s.target.lockResource)
}

// remote is call for a call that needs the cluster. It hangs until the cluster answers or is lost.
func (m *simMember) remote(g int, do func(*service)) {
	if !m.joined() {
		return
	}
	m.call(g, func() bool {
		if m.joined() && m.reaches(g) {
			do(&m.w.groups[g])
			return true
		}
		return !m.joined()
	})
}

func (m *simMember) Acquire(name string) {
	g := groupIndex(name)
	if m.group(g).Owned {
		return
	}
	m.remote(g, func(s *service) {
		abandoned := s.unresigned
		taken, left := m.w.tryLease(m.n.i, g)
		if !taken {
			return
		}
		m.w.tell("%s has the lease of %s; something may be left: %t", m.n.name, name, left)
		m.w.checkTaken(m.n, g)
		s.unresigned = true
		s.status, s.failure, m.published[g] = member.GroupPlan{}, "", member.GroupPlan{}
		m.update(g, func(v *member.Group) {
			*v = member.Group{Known: v.Known, Desired: v.Desired, Busy: true, Owned: true, Inherited: left, Holder: m.n.name, Target: s.target.text, Offers: v.Offers}
			v.Abandoned = abandoned
			v.Unfenced = m.w.fenceError != ""
			v.FenceError = m.w.fenceError
			if v.Target == "" {
				v.Offers = ""
			}
		})
	})
}

func (m *simMember) RequestFailback(name string) {
	g := groupIndex(name)
	if m.group(g).Owned {
		return
	}
	m.remote(g, func(s *service) {
		if s.target.text != "" {
			return
		}
		m.w.tell("%s asks for %s", m.n.name, name)
		s.astray = true // a node that returns now takes this for a typed move, and does not ask
		m.w.requestMove(m.n.i, g, m.n.i)
		m.update(g, func(v *member.Group) { v.Target = m.n.name })
	})
}

func (m *simMember) ClearTarget(name, target string) {
	g := groupIndex(name)
	m.remote(g, func(s *service) {
		if s.target.text == target {
			s.target.text = ""
		}
		m.update(g, func(v *member.Group) {
			if v.Target == target {
				v.Target = ""
			}
		})
	})
}

func (m *simMember) Resign(name string) {
	g := groupIndex(name)
	if v := m.group(g); !v.Owned || v.Busy {
		return
	}
	m.w.tell("%s gives %s up", m.n.name, name)
	m.watch.gaveUp = true
	m.update(g, func(v *member.Group) { v.Owned, v.Inherited, v.MoveRequested = false, false, false })
	m.call(g, func() bool {
		m.w.resign(m.n.i, g)
		m.w.groups[g].unresigned = false
		m.update(g, func(v *member.Group) {
			*v = member.Group{Known: v.Known, Desired: v.Desired, Busy: true, Target: v.Target, Offers: v.Offers}
		})
		return true
	})
}

// resignOrphans releases the leases that an earlier daemon has left.
func (m *simMember) resignOrphans(names []string) {
	for _, name := range names {
		if g := groupIndex(name); m.reaches(g) {
			m.w.resign(m.n.i, g)
		}
	}
}

// poll joins the cluster or notices its loss, and reads as far as the lock manager answers.
func (m *simMember) poll() {
	w, n := m.w, m.n
	switch {
	case m.joined() && !n.member:
		m.lose()
	case !n.member && m.view.JoinErr == nil:
		m.view.JoinErr = errors.New("no heartbeat runs on this node")
		m.publish()
	case !m.joined() && n.member && !slices.ContainsFunc(m.calls[:], func(do func() bool) bool { return do != nil }) && !m.holds():
		if n.heartbeatLost {
			m.placement.Vacate(true)
		}
		m.view = member.View{Version: m.view.Version, Joined: w.time(), Groups: m.view.Groups, Nodes: m.view.Nodes}
		n.present, n.heartbeatLost, m.serials.drain, m.serials.halt = true, false, 0, 0
		m.publish()
	}
	if !m.joined() || w.calm > calmSteps {
		return // a poll would find nothing new
	}
	if m.reading == nil {
		m.reading = &reading{plan: m.plan, groups: make([]member.Group, len(w.groups)), counts: make([]int, len(w.groups))}
	}
	pause := -1 // the stage before which this poll takes a second
	if w.calm < 2 && w.oneIn(4) {
		pause = w.rng.IntN(stageGroups + len(w.groups) + 1)
	}
	for r := m.reading; r.stage != pause; r.stage++ {
		if r.stage == stageGroups+len(w.groups) {
			m.reading = nil
			m.apply(r)
			return
		}
		if !m.read(r) {
			return
		}
	}
}

func (m *simMember) holds() bool {
	for _, v := range m.view.Groups {
		if v.Owned {
			return true
		}
	}
	return false
}

// lose handles the loss of the cluster on a node that keeps running.
func (m *simMember) lose() {
	m.view = member.View{Version: m.view.Version, JoinErr: owner.ErrLost, Groups: m.view.Groups, Nodes: m.view.Nodes}
	for g := range m.w.groups {
		m.update(g, func(v *member.Group) {
			*v = member.Group{Owned: v.Owned, Lost: v.Owned, Inherited: v.Inherited, Busy: v.Busy}
		})
	}
	m.reading, m.published, m.n.present = nil, [maxGroups]member.GroupPlan{}, false
	m.publish()
}

// read does one stage of a poll. It reports whether the lock manager has answered.
func (m *simMember) read(r *reading) (ok bool) {
	w, i := m.w, m.n.i
	switch r.stage {
	case stagePublish:
		return m.publishStatus(r.plan)
	case stageDrain:
		r.drained, ok = w.readDesired(i, maxGroups+i)
		return ok
	case stageHalt:
		r.halted, ok = w.readDesired(i, haltState)
		return ok
	}
	g := r.stage - stageGroups
	planned, has := r.plan.Groups[groupNames[g]]
	if !has {
		return true
	}
	s, seen := &w.groups[g], &r.groups[g]
	if seen.Desired, ok = w.readDesired(i, g); !ok || !m.reaches(g) {
		return false
	}
	if seen.Desired.Level != "" {
		m.unsetPolls[g] = 0
	} else if planned.Boot != "" {
		if m.unsetPolls[g], w.changed = m.unsetPolls[g]+1, true; m.unsetPolls[g] >= bootLevelPolls {
			w.tell("%s proposes the level at boot for g%d", m.n.name, g)
			w.setDesired(i, g, false, func(x *decide.DesiredState) { x.Level = planned.Boot })
		}
	}
	s.target.copies |= 1 << i
	seen.Known, seen.Target, r.counts[g] = true, s.target.text, m.counts[g]
	if s.lease.node >= 0 {
		seen.Holder = nodeNames[s.lease.node]
	}
	if s.lease.node >= 0 && s.lease.node != i {
		seen.Status, seen.Trouble, seen.Unsteady, seen.Crashes, seen.Observed = s.status.Status, s.status.Trouble, s.status.Status != "" && !s.status.Steady, s.status.Crashes, s.status.Observed
		seen.Failure = s.failure
	}
	if planned.Guest && (m.group(g).Owned || r.plan.Ordered) {
		seen.Offers = w.offers(g, m.n)
	}
	return true
}

// publishStatus writes the notes about the groups of this node.
func (m *simMember) publishStatus(p member.Plan) bool {
	if connections := fmt.Sprintf("%d/%d", p.Answering, p.Connections); connections != m.n.connections {
		m.n.connections, m.w.changed = connections, true
	}
	for g := range m.w.groups {
		planned := p.Groups[groupNames[g]]
		m.w.groups[g].offers[m.n.i] = planned.Offer
		if m.w.bug == bugNoTrouble {
			planned.Trouble = ""
		}
		if planned.Status != "" && planned != m.published[g] {
			if !m.reaches(g) {
				return false
			}
			m.w.groups[g].status, m.w.changed = planned, true
		}
		m.published[g] = planned
	}
	return true
}

// apply publishes a poll. What a call has found out since the poll read a group takes precedence.
func (m *simMember) apply(r *reading) {
	whole := true
	for g, seen := range r.groups {
		if !seen.Known {
			continue
		}
		current := m.calls[g] == nil && m.counts[g] == r.counts[g]
		whole = whole && (current || m.group(g).Owned)
		m.update(g, func(v *member.Group) {
			if v.Known = true; seen.Desired.Serial >= v.Desired.Serial {
				v.Desired = seen.Desired
			}
			if current {
				v.Target, v.Offers = seen.Target, seen.Offers
			}
			if current && !v.Owned {
				v.Holder, v.Status, v.Trouble, v.Unsteady, v.Crashes, v.Observed = seen.Holder, seen.Status, seen.Trouble, seen.Unsteady, seen.Crashes, seen.Observed
				v.Failure = seen.Failure
			}
		})
	}
	m.updatePeers()
	m.applyDesired(maxGroups+m.n.i, r.drained)
	m.applyDesired(haltState, r.halted)
	if !m.view.Synced {
		m.view.Synced = true
		m.publish()
	}
	if !whole || !r.plan.Ordered {
		return
	}
	told := make(map[string]uint64)
	for name, p := range r.plan.Groups {
		if p.Status != "" {
			told[name] = p.Revision
		}
	}
	if !maps.Equal(told, m.view.Published) {
		m.view.Published = told
		m.publish()
	}
}

// applyDesired applies a desired state that was read or typed on this node.
func (m *simMember) applyDesired(k int, wish decide.DesiredState) {
	if k < maxGroups {
		m.update(k, func(v *member.Group) { v.Known, v.Desired = true, wish })
		return
	}
	is, serial := &m.view.Halted, &m.serials.halt
	if k != haltState {
		is, serial = &m.view.Drained, &m.serials.drain
	}
	if k != haltState && k != maxGroups+m.n.i || wish.Serial < *serial {
		return
	}
	if *serial = wish.Serial; *is != (wish.Level == yes) {
		*is = !*is
		m.publish()
	}
	if k != haltState && m.view.Frozen != wish.Frozen {
		m.view.Frozen = wish.Frozen
		m.publish()
	}
}

// updatePeers finds out which nodes are there, and reads their information.
func (m *simMember) updatePeers() {
	here := []string{m.n.name}
	var cards []member.Node
	var hung, drained []string
	bulletins := make(map[string]*member.Report)
	maps.Copy(bulletins, m.view.Reports) // those of dead nodes stay
	for i := range m.w.nodes {
		// A desired state that was lost with its node is still on the disk of this one.
		if wish := m.w.desired[maxGroups+i]; i != m.n.i && (wish.Level == yes || wish.Serial == 0 && slices.Contains(m.view.OthersDrained, nodeNames[i])) {
			drained = append(drained, nodeNames[i])
		}
		if d := m.w.nodes[i].daemon; i != m.n.i && d != nil && d.member.joined() && d.member.plan.Report != nil {
			bulletins[nodeNames[i]] = d.member.plan.Report
		}
		if other := &m.w.nodes[i]; other != m.n && other.present {
			here, cards = append(here, other.name), append(cards, member.Node{Name: other.name, Connections: other.connections})
			if m.w.comparesTables && other.file.text != m.n.file.text {
				cards[len(cards)-1].Differs = []string{cltab.DefaultPath}
			}
			if other.hung {
				hung = append(hung, other.name)
			}
		}
	}
	same := func(a, b member.Node) bool {
		return a.Name == b.Name && a.Connections == b.Connections && slices.Equal(a.Differs, b.Differs)
	}
	if m.view.All == nil || !slices.EqualFunc(cards, m.view.Nodes, same) || !slices.Equal(hung, m.view.Hung) ||
		!slices.Equal(drained, m.view.OthersDrained) || !maps.Equal(bulletins, m.view.Reports) {
		m.view.OthersDrained, m.view.Reports = drained, bulletins
		m.view.All, m.view.Present, m.view.Nodes, m.view.Hung = nodeNames[:len(m.w.nodes)], here, cards, hung
		m.publish()
	}
}

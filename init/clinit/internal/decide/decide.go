// SPDX-License-Identifier: Apache-2.0

package decide

import (
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// Waits, in looks at the cluster, of which there is one a second.
const (
	turnLooks  = 2   // a node leaves a free group to each preferred one before it, or to one with fewer groups
	aloneLooks = 10  // a node that no known connection answers leaves it to the others
	MoveLooks  = 20  // only the node that a group was told to go to takes it, once it is free
	retryLooks = 60  // a node tries again after a failure
	rowLooks   = 600 // a failure after so long is the first one again
	stayLooks  = 600 // a group that no node got to work stays where it has come back to; then twice as long, and so on
	backLooks  = 600 // a node that has joined and is not ready after so long asks for no group back
	firstLooks = 2   // a node that is alone tries again, then after twice the time, and so on
)

// Decide says what one node does about one group of the cluster. It is asked again whenever a fact
// has changed, after each act, and at Until.
func Decide(f *Facts, m Memory) (Memory, Decision) {
	l := &f.Lease
	if l.Target != m.Target {
		m.Target, m.Told = l.Target, f.Now
	} else if l.Target != "" && l.Holder != "" && l.Holder != f.Node && l.Holder != l.Target {
		m.Told = f.Now // its stop may take as long as it wants
	}
	m.Roamed = m.Roamed && f.Member.CutOff
	if f.Member.Drained || f.Member.Halted || f.Member.Lost {
		m.AskedBack = false // it comes back when that is over
	}
	if l.Works || l.Mine && f.Here.Worked && f.Here.Ill == "" || f.Wish.Known && (f.Wish.Level == "" || f.Wish.Level == group.StopLevel) {
		m = m.works()
	}
	if l.Mine && falseAlarm(f) {
		well := *f
		well.Here.Ill = ""
		return withLease(&well, m)
	}
	if l.Mine {
		return withLease(f, m)
	}
	return withoutLease(f, m)
}

// withLease is the decision of the node that has the lease.
func withLease(f *Facts, m Memory) (Memory, Decision) {
	g := &f.Here
	m.Free, m.AskedBack = 0, !f.Member.Drained
	if f.Lease.Lost {
		return lost(f, m)
	}
	if f.Guest.Is {
		if d, decided := withGuest(f, &m); decided {
			return m, d
		}
	}
	detail := ""
	if m.Leaving == Fine && !g.Stuck {
		m, detail = leaves(f, m)
	}
	switch {
	case g.Stuck && !g.Used: // a test leaves nothing that another node could meet
		return giveUp(f, m, CannotEnd)
	case g.Stuck:
		return m, stuck(f)
	case m.Leaving != Fine && g.Gone() && f.Companion != "":
		return m, Decision{State: Leaving, Why: m.Leaving, Detail: detail}
	case m.Leaving != Fine && g.Gone():
		return giveUp(f, m, m.Leaving)
	case m.Leaving != Fine:
		d := Decision{State: Leaving, Why: m.Leaving, Detail: detail}
		if !g.Ending {
			d.Do = Halt
		}
		return m, d
	case g.Ending: // it was stopped for another reason, and starts again
		return m, Decision{State: Leaving, Why: StillHere}
	case !f.Wish.Known:
		return m, Decision{State: Learning, Why: NotKnown}
	case f.Wish.Frozen:
		return m, Decision{State: Held, Why: IsFrozen}
	}
	return m, raise(f, &m)
}

// stuck resets this node if the table says so, and if that helps: another node has to take the group. While the
// cluster stalls, the process that does not end may only wait for the volume.
func stuck(f *Facts) Decision {
	switch {
	case !f.Table.Reset:
		return Decision{State: Stuck, Why: CannotEnd}
	case f.Member.Stalls || !f.Member.Heir:
		return Decision{State: Stuck, Why: LastNode}
	}
	return Decision{State: Stuck, Why: CannotEnd, Do: Reset}
}

// lost ends a group whose lease is gone with the cluster: another node starts it within seconds.
func lost(f *Facts, m Memory) (Memory, Decision) {
	if f.Here.Gone() {
		return giveUp(f, m, ClusterLost)
	}
	d := Decision{State: Leaving, Why: ClusterLost}
	if m.Leaving != ClusterLost {
		m.Leaving, d.Do = ClusterLost, Kill
	}
	if f.Here.Stuck {
		d.State = Stuck
	}
	return m, d
}

// leaves notes why a group has to leave this node, if it has to.
func leaves(f *Facts, m Memory) (Memory, string) {
	g := &f.Here
	unknown := g.Used && (!f.Wish.Known || f.Wish.Frozen) // the record of what runs here is lost, and it must not be stopped yet
	if g.Level == "" && !unknown {                        // it has just got the lease: is the group still to run here?
		if f.Lease.Side {
			m.Leaving = OnOtherSide
		} else if d := mayRun(f, &m); d.State != Asking {
			m.Leaving = d.Why
			return m, d.Detail
		} else if m.Fruitless && m.Stays == 0 { // no other node was better
			m.Stays = f.Now + stayLooks*f.Look<<min(m.Returns, 10)
			m.Returns++
		}
	}
	switch {
	case m.Leaving != Fine:
	case f.Member.Ending:
		m.Leaving = DaemonEnds
	case !f.Table.Has:
		m.Leaving = NotInTable
	case f.Lease.Asked:
		m.Leaving = WasAsked
	case !f.Wish.Known || f.Wish.Frozen:
	case f.Member.Drained && !f.Pinned && (f.Wish.Level != group.StopLevel || f.Table.Leads): // what is stopped need not go anywhere
		m.Leaving = IsDrained
	case f.Table.Excluded && !f.Table.Doubtful:
		m.Leaving = IsExcluded
	case f.Leader.Away:
		m.Leaving = NeedsLeader
	case f.Member.Halted:
		m.Leaving = IsHalted
	case f.Table.Roams && f.Member.Outdone && !m.Roamed && f.Wish.Level != group.StopLevel:
		m.Leaving, m.Roamed = IsIsolated, true
	case (g.Level == group.StopLevel || g.Level == group.TestLevel) && !g.Busy && f.Wish.Level != "" && f.Wish.Level != group.StopLevel && f.Rival != "":
		m.Leaving = HasRival
		return m, f.Rival
	case f.Member.Stalls:
	case f.Lacks != "" && !f.Pinned:
		m.Leaving = NeedsLocal
	case g.Broken != "":
		return failed(f, m, g.Broken)
	case g.Ill != "" && f.Now < m.Stays:
	case g.Ill != "" && (!g.Worked || f.Restarts >= f.Table.Restarts): // what has never worked here is not restarted
		m.Fruitless = true
		return failed(f, m, g.Ill)
	case g.Ill == "" && f.Restarts > f.Table.Restarts:
		return failed(f, m, fmt.Sprintf("%s, after %d restarts", f.Cause, f.Restarts-1))
	}
	return m, ""
}

// failed notes that a group has failed here.
func failed(f *Facts, m Memory, cause string) (Memory, string) {
	recent := slices.Clone(m.Failures)
	if f.Table.Within > 0 {
		recent = slices.DeleteFunc(recent, func(at time.Duration) bool { return f.Now-at > f.Table.Within })
	} else {
		recent = nil
	}
	if n := len(m.Failures); n == 0 || f.Now-m.Failures[n-1] > rowLooks*f.Look {
		m.Tries = 0
	}
	m.Tries++
	m.Failures = append(recent, f.Now)
	m.Cause, m.Leaving, m.Failed = cause, HasFailed, true
	m.Barred = f.Table.Failures > 0 && len(m.Failures) >= f.Table.Failures
	return m, cause
}

func giveUp(f *Facts, m Memory, why Reason) (Memory, Decision) {
	m.Leaving, m.Left, m.Told, m.Move = Fine, f.Now, f.Now, Move{}
	if why == IsHalted {
		m.Left = 0 // when the cluster is formed again, this node is as good as before
	}
	if slices.Contains([]Reason{IsIsolated, IsDrained, IsHalted, ClusterLost}, why) {
		m.AskedBack = false // it comes back when that is over, and it can be over already
	}
	return m, Decision{State: Leaving, Why: why, Do: GiveUp}
}

// raise takes the group one step further: what an earlier time may have left is stopped, then the
// group is tested, then it gets the level that is wanted.
func raise(f *Facts, m *Memory) Decision {
	g, next := &f.Here, f.Wish.Level
	arrived := f.Lease.Target != "" && f.Now-m.Told >= MoveLooks*f.Look
	switch {
	case next == "":
		return Decision{State: Unwanted, Why: NoLevel}
	case g.Level == next && g.Ill != "" && f.Now < m.Stays:
		return Decision{State: Running, Why: WorksNowhere, Detail: g.Ill, Until: m.Stays, Arrived: arrived}
	case g.Level == next && g.Ill != "" && f.Member.Stalls:
		return Decision{State: Running, Why: ClusterStalls, Arrived: arrived}
	case g.Level == next && g.Ill != "":
		return Decision{State: Cleaning, Why: CheckFails, Detail: g.Ill, Do: Restart}
	case g.Level == next && g.Busy:
		return Decision{State: Starting}
	case g.Level == next:
		m.Failed = m.Failed && next == group.StopLevel
		return Decision{State: Running, Arrived: arrived}
	case f.Evicting: // a start would race with that stop
		return Decision{State: Cleaning, Why: HasStray, Detail: f.Stray}
	case skipsCleaning(f):
		return Decision{State: Testing, Do: Bring, Level: group.TestLevel, Arrived: f.Lease.Target != ""}
	case g.Level == "":
		return Decision{State: Cleaning, Do: Bring, Level: group.StopLevel, Arrived: f.Lease.Target != ""}
	case g.Level == group.StopLevel && g.Busy:
		return Decision{State: Cleaning}
	case g.Level == group.TestLevel && g.Busy:
		return Decision{State: Testing}
	case g.Broken != "" && f.Member.Stalls: // it leaves afterwards
		return Decision{State: Testing, Why: ClusterStalls}
	case g.Level == group.StopLevel:
		return Decision{State: Testing, Do: Bring, Level: group.TestLevel}
	}
	return Decision{State: Starting, Do: Bring, Level: next}
}

// SPDX-License-Identifier: Apache-2.0

package decide

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
)

// withoutLease is the decision of a node that does not have the lease.
func withoutLease(f *Facts, m Memory) (Memory, Decision) {
	g, l := &f.Here, &f.Lease
	free := m.Free
	m.Leaving, m.Free, m.Stays = Fine, 0, 0
	elsewhere := l.Holder != "" && l.Holder != f.Node
	runs := g.Level != "" && (!g.Ending || g.Held)
	switch {
	case f.Member.Lost && runs: // a daemon before this one had the lease
		return m, Decision{State: Leaving, Why: ClusterLost, Do: Kill}
	case elsewhere && runs:
		return m, Decision{State: Leaving, Why: HasOwner, Detail: l.Holder, Do: Kill}
	case (g.Stuck || g.Ending && !g.Held) && l.Holder != f.Node:
		return m, Decision{State: KeptAway, Why: StillHere}
	case f.Table.Unable != "" || !f.Member.Joined:
		return m, mayRun(f, &m)
	case !elsewhere && claims(f):
		return m, Decision{State: Asking, Do: Ask}
	case g.Level != "", l.Holder == f.Node:
		// A daemon before this one has left the group running, or its lease: no other node can take that.
		return m, Decision{State: Asking, Do: Ask}
	}
	d := mayRun(f, &m)
	if elsewhere {
		return awayFrom(f, m, d)
	}
	if d.State != Asking {
		return m, d
	}
	if f.Stray != "" {
		return m, Decision{State: KeptAway, Why: HasStray, Detail: f.Stray}
	}
	if m.Free = free; free == 0 {
		m.Free = f.Now
	}
	if l.Side { // it is tried again, in case that group has ended
		d = Decision{State: KeptAway, Why: OnOtherSide}
	}
	if until := m.Left + f.Pause; m.Left != 0 && f.Now < until && l.Target != f.Node {
		if d.Until = until; !l.Side {
			d.State, d.Why = Waiting, JustLeft
		}
		return m, d
	}
	if until := m.Free + turn(f, &m); f.Now < until && !l.Unsure && !l.Side {
		return m, Decision{State: Waiting, Why: OthersFirst, Until: until}
	}
	d.Do = Ask
	return m, d
}

// turn returns how long other nodes come first when the group is free. One where its checks have failed
// comes late, and one that lacks something comes last.
func turn(f *Facts, m *Memory) time.Duration {
	if f.Lease.Target == f.Node || f.Leader.Here {
		return 0
	}
	looks := 0
	for _, node := range f.Table.Prefer[:f.Table.rank(f.Node)] {
		if !slices.Contains(f.Member.Missing, node) {
			looks += turnLooks
		}
	}
	if f.Yields {
		looks += turnLooks
	}
	if f.Member.CutOff {
		looks += aloneLooks
	}
	if m.Fruitless && !f.Member.Alone {
		looks += turnLooks * (len(f.Table.Prefer) + 1)
	}
	if f.Outranked {
		looks += 2 * turnLooks * (len(f.Table.Prefer) + 1)
	}
	return time.Duration(looks) * f.Look
}

// awayFrom is withoutLease while another node has the group. A node that has come back asks for it once,
// if it is preferred and ready. own is what this node would do if the group were free.
func awayFrom(f *Facts, m Memory, own Decision) (Memory, Decision) {
	l, p := &f.Lease, &f.Table
	if f.Unready && f.Now > f.Member.Forms+backLooks*f.Look {
		m.AskedBack = true // a repair days later must not move a running service
	}
	if f.Wish.Known && !m.AskedBack && !f.Member.Drained && !f.Unready && !f.Unchecked {
		back := p.Failback && (l.Target == "" || l.Target == f.Node) && len(m.Failures) == 0 && p.rank(f.Node) < p.rank(l.Holder)
		m.AskedBack = !back || l.Target == f.Node // it is on its way
		if back && own.State == Asking && l.Target == "" && !(p.Roams && f.Member.CutOff) {
			own.Do = Pull
		}
	}
	if own.State == Asking || own.State == Waiting {
		own.State, own.Why, own.Detail, own.Until = Elsewhere, HasOwner, l.Holder, 0
	}
	return m, own
}

// mayRun says whether this node may run a group that no node has. Asking is that it may.
func mayRun(f *Facts, m *Memory) Decision {
	member, wish := &f.Member, &f.Wish
	switch {
	case !member.Joined:
		return Decision{State: Apart, Why: NotJoined}
	case member.Ending:
		return Decision{State: KeptAway, Why: DaemonEnds}
	case f.Table.Unable != "":
		return Decision{State: KeptAway, Why: Unable, Detail: f.Table.Unable}
	case !f.Table.Has:
		return Decision{State: KeptAway, Why: NotInTable}
	case !wish.Known:
		return Decision{State: Learning, Why: NotKnown}
	case member.Drained:
		return Decision{State: KeptAway, Why: IsDrained, Detail: f.Node}
	case member.Halted:
		return Decision{State: Unwanted, Why: IsHalted}
	case wish.Frozen:
		return Decision{State: Held, Why: IsFrozen}
	case m.Barred:
		return Decision{State: KeptAway, Why: IsBarred, Detail: m.Cause}
	case wish.Level == "":
		return Decision{State: Unwanted, Why: NoLevel}
	case f.Guest.Unprotected:
		return Decision{State: KeptAway, Why: Unprotected}
	case f.Table.Excluded:
		return Decision{State: KeptAway, Why: IsExcluded}
	case f.Leader.Name != "" && !f.Leader.Here:
		return Decision{State: KeptAway, Why: NeedsLeader}
	case f.Lacks != "":
		return Decision{State: KeptAway, Why: NeedsLocal}
	}
	if n := len(m.Failures); n > 0 {
		if again := m.Failures[n-1] + retry(f, m); f.Now < again {
			return Decision{State: Waiting, Why: HasFailed, Detail: m.Cause, Until: again}
		}
	}
	if f.Lease.Target != f.Node && f.Leader.Name == "" && !member.Formed && f.Now < member.Forms {
		for _, node := range f.Table.Prefer[:f.Table.rank(f.Node)] {
			if slices.Contains(member.Missing, node) {
				return Decision{State: Waiting, Why: WaitsForNode, Detail: node, Until: member.Forms}
			}
		}
	}
	if f.Rival != "" && wish.Level != group.StopLevel {
		return Decision{State: KeptAway, Why: HasRival, Detail: f.Rival}
	}
	if until := m.Told + MoveLooks*f.Look; f.Lease.Target != "" && f.Lease.Target != f.Node && f.Now < until && f.Leader.Name == "" {
		return Decision{State: Waiting, Why: GoesToTarget, Detail: f.Lease.Target, Until: until}
	}
	return Decision{State: Asking}
}

// retry returns how long a node leaves a group alone that has failed here. The pause gives other nodes
// their turn. Without other nodes it tries again soon, because the cause may have gone.
func retry(f *Facts, m *Memory) time.Duration {
	looks := retryLooks
	if f.Member.Alone {
		looks = min(firstLooks<<min(max(m.Tries-1, 0), 5), retryLooks)
	}
	return time.Duration(looks) * f.Look
}

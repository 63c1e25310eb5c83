// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
)

// addEvent appends to the history of a group, which keeps only the latest events.
func (p *Placement) addEvent(r *clusterGroup, format string, args ...any) {
	const most = 10
	r.History = append(r.History, Event{p.Now(), fmt.Sprintf(format, args...)})
	r.History = r.History[max(0, len(r.History)-most):]
}

// observe compares the view of a group with the previous one. It records the changes, and tells the engine about an
// owned group.
func (p *Placement) observe(name string) {
	g, view := p.groups[name], p.view.Groups[name]
	prev := g.previous
	g.previous = view
	holderKnown := !view.Busy && view.Known && !view.HolderUnknown
	switch {
	case view.Owned:
		if !prev.Owned {
			g.Owned = true
			p.addEvent(g, "it is this node's")
			p.Log.Infof("group %s is this node's", name)
			if view.Abandoned && g.lastOwner != "" && g.lastOwner != p.Node {
				p.Engine.ExpectRecovery(name)
			}
			p.Changed()
		}
		p.Engine.MakeStrict(name, view.Inherited && !prev.Owned)
	case holderKnown && view.Holder != p.Node && g.Owned:
		g.Owned = false
		p.Changed()
	}
	if view.Known && prev.Desired.Level != view.Desired.Level {
		p.Log.Infof("group %s: the cluster wants level %s", name, view.Desired.Level)
	}
	if view.Known && prev.Desired.Frozen != view.Desired.Frozen {
		p.addEvent(g, "frozen: %t", view.Desired.Frozen)
	}
	if view.Holder != prev.Holder && view.Holder != "" && view.Holder != p.Node {
		p.addEvent(g, "%s has it", view.Holder)
	}
}

// logChange logs a changed decision, and adds it to the history.
func (p *Placement) logChange(name string, prev, now decide.Decision) {
	g, why := p.groups[name], p.explain(name, now)
	p.Log.Debugf("group %s: %s: %s", name, now.State, why)
	switch {
	case now.Action == decide.Restart:
		p.addEvent(g, "it is restarted: %s", why)
		p.Log.Warnf("group %s is restarted: %s", name, why)
	case now.Action == decide.Migrate, now.Action == decide.Cancel, now.Why == decide.Unmanaged:
		p.addEvent(g, "%s", why)
		p.Log.Infof("group %s: %s", name, why)
	case now.Why == decide.WorksNowhere:
		p.addEvent(g, "it does not work, and stays: %s", now.Detail)
		p.Log.Errorf("group %s: %s: %s", name, now.Detail, why)
	case now.State == decide.Stuck && prev.State != decide.Stuck:
		why := p.stuckReason(name)
		p.addEvent(g, "it cannot leave: %s", why)
		p.Log.Errorf("group %s stays with this node, and runs nowhere: %s. The stop is repeated; to do that now: clinit clear %s", name, why, name)
	case now.State == decide.Leaving && prev.State != decide.Leaving:
		p.addEvent(g, "it leaves this node: %s", why)
		if now.Action == decide.Kill {
			p.Log.Errorf("group %s is killed here: %s", name, why)
		} else {
			p.Log.Infof("group %s leaves this node: %s", name, why)
		}
	}
}

// stuckReason returns what keeps a group from leaving this node.
func (p *Placement) stuckReason(name string) string {
	return cmp.Or(p.local(name).Failed, "a process outlives SIGKILL")
}

// explain describes a decision to the administrator, with the command to type if one helps. It returns "" if there is
// nothing to explain.
func (p *Placement) explain(name string, x decide.Decision) string {
	until := func() string { return p.Now().Add(x.Until - p.Uptime()).Format(time.TimeOnly) }
	switch x.Why {
	case decide.NotJoined:
		return "this node is not in the cluster: o2cb_ctl status"
	case decide.NotKnown:
		return "what the cluster wants is not known yet"
	case decide.NotInTable:
		return "the table does not give it to the cluster, or has no lines for it"
	case decide.Unable:
		return x.Detail
	case decide.StillHere:
		return "what it has left here does not end"
	case decide.IsDrained:
		return "this node is drained: clinit undrain " + p.Node
	case decide.IsHalted:
		return "the cluster is halted: clform"
	case decide.IsFrozen:
		return "it is frozen: clinit thaw " + name
	case decide.IsBarred:
		return fmt.Sprintf("it has failed here too often, the last time because %s: clinit clear %s", x.Detail, name)
	case decide.NoLevel:
		return "no level was asked for yet: clinit start " + name
	case decide.HasConflict:
		return "group " + x.Detail + " is here, with which it has a conflict"
	case decide.HasFailed:
		if x.Until == 0 {
			return "it has failed here, because " + cmp.Or(x.Detail, p.groups[name].Memory.Cause)
		}
		return fmt.Sprintf("it has failed here, because %s; this node tries again at %s", x.Detail, until())
	case decide.CheckFails:
		return x.Detail
	case decide.WorksNowhere:
		why := "no other node got it to work"
		if stop := p.local(name).LastStop; stop != "" {
			why = stop
		}
		return fmt.Sprintf("%s, so it stays here until %s. To try again now: clinit restart %s. If it does work, correct its check in %s", why, until(), name, p.Table)
	case decide.WaitsForNode:
		return fmt.Sprintf("it waits for node %s until %s: clform", x.Detail, until())
	case decide.GoesToTarget:
		return fmt.Sprintf("it was told to move to %s, which has until %s to take it", x.Detail, until())
	case decide.OthersFirst:
		return "other nodes may take it first, until " + until()
	case decide.JustLeft:
		return "it has just left this node; other nodes may take it first, until " + until()
	case decide.HasOwner:
		return "node " + x.Detail + " has it"
	case decide.NameClash:
		return nameClash
	case decide.IsIsolated:
		return "no known connection answers this node, and another node has one that does"
	case decide.MoveRequested:
		return "it was told to move"
	case decide.ShuttingDown:
		return "clinit ends on this node"
	case decide.ClusterLost:
		return "this node has lost the cluster, and other nodes start the group"
	case decide.CannotStop:
		return "something of it does not end"
	case decide.LastNode:
		return "something of it does not end; this node resets itself as soon as another one can take the group"
	case decide.HasStray:
		return x.Detail + " is here without it, and has to be removed first"
	case decide.IsExcluded:
		return "the setting only names other nodes: " + strings.Join(p.table.Policy(name).Only, ", ")
	case decide.NeedsPrimary:
		return "it runs only on the node that has group " + p.table.Policy(name).With
	case decide.NeedsLocal:
		return "it needs group " + p.missingLocal(name) + ", which is down on this node"
	case decide.HasFault:
		return cmp.Or(x.Detail, "it has lost a volume or a link")
	case decide.DomainSplit:
		return "the lock domain is split, so it may run on " + strings.Join(p.view.Split, " or ")
	case decide.ClusterStalls:
		return "its failure does not count yet: " + p.stall
	}
	return p.explainGuest(x)
}

// nameClash explains why a cluster group runs nowhere when the tables differ.
const nameClash = "another node runs a group of its own of that name: write :::cluster into its table too"

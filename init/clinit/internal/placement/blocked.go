// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/internal/logtext"
)

// Blocked reports whether the trouble is another group that this one waits for.
func (o Outcome) Blocked() bool { return logtext.BlockedBy.About(o.Trouble) }

// blocked returns a message if a group waits for another one that will not change without an administrator, or "".
func (p *Placement) blocked(g engine.Group) string {
	if g.Awaits == "" {
		return ""
	}
	if _, state := p.Status(p.local(g.Awaits)); state == group.Stuck {
		return logtext.BlockedBy.With(g.Awaits + ", which is STUCK")
	}
	if p.frozen(g.Awaits) && g.State != group.Waiting {
		return logtext.BlockedBy.With(g.Awaits + ", which is frozen")
	}
	view := p.view.Groups[g.Awaits]
	if p.remote(g.Awaits) && g.State != group.Waiting && slices.Contains(p.view.Missing(), view.Holder) {
		return logtext.BlockedBy.With(g.Awaits + " on " + view.Holder + ", where clinit does not run")
	}
	if other := p.local(g.Awaits); g.State != group.Waiting { // followers form no cycle
		if _, state := p.Status(other); state == group.Stopping || state == group.Halting {
			if o := p.Outcome(other); o.Blocked() {
				return o.Trouble
			}
		}
	}
	return ""
}

// Obstacle returns why the order of the groups will not let this one start or stop; "": it does not prevent that.
func (p *Placement) Obstacle(g engine.Group) string {
	if first := p.missingDependency(g); first != "" {
		return fmt.Sprintf("group %s waits for group %s, which does not run; clstat --why %[2]s says why",
			g.Name, first)
	}
	if last := p.blockingFollower(g); last != "" {
		return fmt.Sprintf("group %s waits for group %s, which does not stop on %s; compare %s on both nodes",
			g.Name, last, p.view.Groups[last].Holder, p.Table)
	}
	if name := p.waitsByOtherTable(g); name != "" {
		return fmt.Sprintf("group %s waits on %s for a group that it does not need by this node's table; compare %s on both nodes",
			name, p.view.Groups[name].Holder, p.Table)
	}
	return ""
}

// missingDependency returns a group that a WAITING one needs, and that neither runs nor is about to; "": none.
func (p *Placement) missingDependency(g engine.Group) string {
	if _, state := p.Status(g); state != group.Waiting {
		return ""
	}
	for _, name := range p.table.After(g.Name) {
		first := p.local(name)
		switch level, state := p.Status(first); {
		case state == group.Waiting:
			if missing := p.missingDependency(first); missing != "" {
				return missing
			}
		case state != group.Starting && state != group.Checking && !p.ready(name, level, state):
			return name
		}
	}
	return ""
}

// blockingFollower returns a remote group that a STOPPING one waits for, and that is not about to stop, or "". That
// happens if the other node's table has a different order.
func (p *Placement) blockingFollower(g engine.Group) string {
	if _, state := p.Status(g); state != group.Stopping || !p.remote(g.Name) && g.Awaits == "" {
		return ""
	}
	for _, name := range p.table.Followers(g.Name) {
		next := p.local(name)
		if last := p.blockingFollower(next); last != "" {
			return last
		}
		onOtherNode := p.view.Groups[name].Holder != p.view.Groups[g.Name].Holder
		if level, state := p.Status(next); p.ready(name, level, state) && !p.frozen(name) && onOtherNode {
			return name
		}
	}
	return ""
}

// waitsByOtherTable returns a WAITING group, or one that it needs, whose owner has a different table, and whose wait
// this node's table does not explain; "": none. This node could never tell when that wait ends.
func (p *Placement) waitsByOtherTable(g engine.Group) string {
	if _, state := p.Status(g); state != group.Waiting {
		return ""
	}
	for _, name := range p.table.After(g.Name) {
		first := p.local(name)
		if level, state := p.Status(first); !p.ready(name, level, state) {
			return p.waitsByOtherTable(first)
		}
	}
	if p.remote(g.Name) && p.hasOtherTable(p.view.Groups[g.Name].Holder) {
		return g.Name
	}
	return ""
}

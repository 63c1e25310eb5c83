// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/internal/message/logtext"
)

// With the setting after, a follower waits for its dependency to start, and a dependency waits for its followers to
// stop (see order.go). This file finds the waits that will not end by themselves. A command with --wait then fails and
// names the cause, where it would otherwise hang.

// Blocked reports whether the trouble is another group that this one waits for.
func (o Outcome) Blocked() bool { return logtext.BlockedBy.About(o.Trouble) }

// whyBlocked returns a message if a group on this node waits for another one that will not change without an
// administrator, or "".
func (p *Placement) whyBlocked(g engine.Group) string {
	if g.Awaits == "" {
		return ""
	}
	awaited := p.engineGroup(g.Awaits)
	_, state := p.Status(awaited)
	if state == group.Stuck {
		return logtext.BlockedBy.With(g.Awaits + ", which is STUCK")
	}
	if g.State == group.Waiting {
		return "" // it waits to start; the remaining cases concern a stop that waits for a follower
	}
	if p.frozen(g.Awaits) {
		return logtext.BlockedBy.With(g.Awaits + ", which is frozen")
	}
	holder := p.view.Groups[g.Awaits].Holder
	if p.isRemote(g.Awaits) && slices.Contains(p.view.Missing(), holder) {
		return logtext.BlockedBy.With(g.Awaits + " on " + holder + ", where clinit does not run")
	}
	// The follower's own stop may be blocked. Outcome calls this function for it, which ends because followers form no
	// cycle.
	if state == group.Stopping || state == group.Halting {
		if o := p.Outcome(awaited); o.Blocked() {
			return o.Trouble
		}
	}
	return ""
}

// Obstacle returns why the order of the groups will not let this one start or stop, or "" if it does not prevent that.
func (p *Placement) Obstacle(g engine.Group) string {
	if dependency := p.missingDependency(g); dependency != "" {
		return fmt.Sprintf("group %s waits for group %s, which does not run; clstat --why %[2]s says why",
			g.Name, dependency)
	}
	if follower := p.blockingFollower(g); follower != "" {
		return fmt.Sprintf("group %s waits for group %s, which does not stop on %s; compare %s on both nodes",
			g.Name, follower, p.view.Groups[follower].Holder, p.Table)
	}
	if name := p.waitsByOtherTable(g); name != "" {
		return fmt.Sprintf("group %s waits on %s for a group that it does not need by this node's table; compare %s on both nodes",
			name, p.view.Groups[name].Holder, p.Table)
	}
	return ""
}

// missingDependency returns a group that a WAITING one needs, and that neither runs nor is about to, or "".
func (p *Placement) missingDependency(g engine.Group) string {
	if _, state := p.Status(g); state != group.Waiting {
		return ""
	}
	for _, name := range p.table.After(g.Name) {
		dependency := p.engineGroup(name)
		level, state := p.Status(dependency)
		starting := state == group.Starting || state == group.Checking
		switch {
		case state == group.Waiting:
			if missing := p.missingDependency(dependency); missing != "" {
				return missing
			}
		case !starting && !p.usable(name, level, state):
			return name
		}
	}
	return ""
}

// blockingFollower returns a group on another node that a STOPPING one waits for, and that is not about to stop, or "".
// That happens if the other node's table has a different order.
func (p *Placement) blockingFollower(g engine.Group) string {
	if _, state := p.Status(g); state != group.Stopping {
		return ""
	}
	// Only for a group on this node is it known whether the stop waits at all.
	if !p.isRemote(g.Name) && g.Awaits == "" {
		return ""
	}
	for _, name := range p.table.Followers(g.Name) {
		follower := p.engineGroup(name)
		if indirect := p.blockingFollower(follower); indirect != "" {
			return indirect
		}
		level, state := p.Status(follower)
		onOtherNode := p.view.Groups[name].Holder != p.view.Groups[g.Name].Holder
		if onOtherNode && p.usable(name, level, state) && !p.frozen(name) {
			return name
		}
	}
	return ""
}

// waitsByOtherTable returns a WAITING group whose wait this node's table does not explain, and whose owner has a
// different table, or "". That is g or a group that it needs. This node could never tell when such a wait ends.
func (p *Placement) waitsByOtherTable(g engine.Group) string {
	if _, state := p.Status(g); state != group.Waiting {
		return ""
	}
	for _, name := range p.table.After(g.Name) {
		dependency := p.engineGroup(name)
		if level, state := p.Status(dependency); !p.usable(name, level, state) {
			return p.waitsByOtherTable(dependency)
		}
	}
	if p.isRemote(g.Name) && p.hasOtherTable(p.view.Groups[g.Name].Holder) {
		return g.Name
	}
	return ""
}

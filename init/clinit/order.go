// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
)

// Two groups of which one needs the other can be on two nodes. Before one of them starts, and before the
// other one stops, its node tells the cluster, and then reads how the other group is. So at least one of
// the two nodes sees what the other is about to do, however slow they are.

// arrange tells the groups of this node what the groups do that start before them and stop after them.
func (d *daemon) arrange() {
	if !d.table.Ordered() {
		return
	}
	groups := make(map[string]engine.Group)
	d.ordering = false
	for _, g := range d.engine.Groups() {
		groups[g.Name] = g
		d.ordering = d.ordering || g.Awaits != ""
	}
	for name := range groups {
		o := group.Order{Follower: d.follower(name, groups)}
		o.First, o.Gone = d.first(name, groups)
		if o.First = d.announce(groups[name], o.First); d.frozen(name) {
			o.Gone = false // an administrator stops it
		}
		d.engine.Arrange(name, o)
	}
}

// unarrange frees the groups when the table has no order. The table before it may have had one.
func (d *daemon) unarrange() {
	if d.table.Ordered() {
		return
	}
	d.ordering = false
	for _, g := range d.engine.Groups() {
		d.placement.Begins(g.Name, false)
		d.engine.Arrange(g.Name, group.Order{})
	}
}

func (d *daemon) frozen(name string) bool {
	seen, is := d.placement.Group(name)
	return is && seen.Wish.Frozen
}

// remote reports whether a group is the cluster's and not on this node.
func (d *daemon) remote(name string) bool {
	seen, is := d.placement.Group(name)
	return is && !seen.Mine
}

// ready reports whether others can use a group.
func ready(level string, state State) bool {
	return serves(level) && (state == group.Done || state == group.Passed)
}

// idle reports whether nothing of a group runs that could need another one.
func idle(level string, state State) bool {
	return state == group.Waiting || level == "" || level == group.TestLevel || level == group.StopLevel && state.Settled()
}

func serves(level string) bool {
	return level != "" && level != group.StopLevel && level != group.TestLevel
}

// first returns a group that has to run before another one, and does not. gone is that it has stopped, or
// is about to.
func (d *daemon) first(name string, groups map[string]engine.Group) (first string, gone bool) {
	for _, other := range d.table.After(name) {
		level, state := d.shown(groups[other])
		if ready(level, state) {
			continue
		}
		// One that is only checked again, or starts another line, is still there.
		first = other
		gone = gone || d.knows(other) && (!serves(level) || state == group.Stopping || state == group.Halting || state == group.Stuck)
	}
	return first, gone
}

// announce has a group wait a moment longer if a group that it needs is on another node: until that node
// can know that this one starts. first is what the group waits for anyway.
func (d *daemon) announce(g engine.Group, first string) string {
	waits := serves(g.Level) && g.Awaits != ""
	d.placement.Begins(g.Name, waits && first == "")
	seen, placed := d.placement.Group(g.Name)
	if first != "" || !waits && serves(g.Level) || !placed || !seen.Mine {
		return first
	}
	for _, other := range d.table.After(g.Name) {
		if d.remote(other) && !d.published(g.Name, func(level string, state State) bool { return !idle(level, state) }) {
			return other
		}
	}
	return ""
}

// published reports whether the other nodes can know something of a group that is here.
func (d *daemon) published(name string, what func(level string, state State) bool) bool {
	says, sure := d.placement.Told(name)
	level, state, _ := strings.Cut(says, " ")
	return sure && what(level, State(state))
}

// follower returns a group that has to stop before another one, and has not. A daemon that ends stops only
// its own groups.
func (d *daemon) follower(name string, groups map[string]engine.Group) string {
	apart := d.placement.View().Joined.IsZero()
	_, placed := d.placement.Group(name)
	quiet := d.published(name, func(level string, state State) bool { return !ready(level, state) })
	for _, other := range d.table.Followers(name) {
		remote := d.remote(other)
		if remote && (d.halting || apart || !placed) {
			continue // without the cluster, each node has a group of its own by this name
		}
		seen, _ := d.placement.Group(other)
		// While the others take this group for one that runs, a follower can start on any of them.
		if !idle(d.shown(groups[other])) || remote && (!d.knows(other) || !quiet && seen.Wish.Level != group.StopLevel) {
			return other
		}
	}
	return ""
}

// knows reports whether it is known how a group is: one on another node may not have said it yet.
func (d *daemon) knows(name string) bool {
	seen, is := d.placement.Group(name)
	return !is || seen.Mine || seen.Known && !seen.Unsure && (seen.Holder == "" || seen.There != "")
}

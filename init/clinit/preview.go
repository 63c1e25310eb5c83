// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// A preview predicts what an edit of the table would do, before the edit is applied. It loads the groups from the
// daemon's state file, and applies the new lines to these copies. Their actions are never carried out.

// Preview is what a daemon would do with another table.
type Preview struct {
	Running bool          // a daemon runs; otherwise only Units and Left are set
	Changed bool          // the table differs from the one that the daemon uses
	Effects []string      // a sentence for each group that would stop, start or move
	Refused conf.Findings // why the daemon would keep its table
	Units   []string      // the units that the daemon's table lacks
	Left    []string      // the groups that a daemon has left running when it ended
}

// PreviewTable compares the text of a table with the one that the daemon uses, which may be older than the file.
// It reads the daemon's state and sends no request, so it changes nothing. Only the daemon's user and root can call it.
func PreviewTable(c Config, text string) (p Preview, err error) {
	c = c.withDefaults()
	saved, err := c.loadState()
	if err != nil {
		return p, err
	}
	saved = cmp.Or(saved, new(state))

	// Without a report, no daemon runs. Any saved group that is active has then been left running.
	report, err := ReadReport(c)
	for _, g := range saved.Groups {
		if err != nil && g.Level != "" && g.Level != group.StopLevel {
			p.Left = append(p.Left, g.Name)
		}
	}
	p.Running = err == nil
	// Each start and stop of a group comes here, mostly without an edit. Then nothing has to be parsed.
	if text == saved.Table || text == "" {
		return p, nil
	}

	e := edit{node: cmp.Or(c.node, member.NodeName()), running: make(map[string]string)}
	e.old, _ = cltab.Parse(c.Table, saved.Table)
	e.next, _ = cltab.Parse(c.Table, text)
	p.Units = e.newUnits()
	if !p.Running {
		return p, nil
	}

	// Apply the edit to each group that offers its service on this node.
	e.readReport(report)
	for _, g := range saved.Groups {
		g.Resume(e.old.Group(g.Name), func() uint64 { saved.Last++; return saved.Last })
		if group.Serves(g.Lines, g.Level) && !g.Ending && !g.Final {
			e.previewGroup(g)
			e.previewChecks(g.Name, g.Level)
		}
	}
	e.previewFollowers()
	p.Changed, p.Effects = true, e.effects
	isRunning := func(name string) bool { return e.running[name] != "" }
	p.Refused = append(droppedGuests(e.old, e.next, isRunning), droppedFrozen(e.old, e.next, report)...)
	return p, nil
}

// edit computes the effects of a new table on one node.
type edit struct {
	node      string
	old, next *cltab.Table
	running   map[string]string // the node of each group that offers its service
	stopping  []string          // the groups that stop, so that those which start after them have to stop too
	effects   []string
}

// newUnits returns the units that only the new table has.
func (e *edit) newUnits() (units []string) {
	seen := make(map[string]bool)
	for _, l := range e.old.Lines {
		seen[l.Unit()] = true
	}
	for _, l := range e.next.Lines {
		if unit := l.Unit(); unit != "" && !seen[unit] {
			seen[unit] = true
			units = append(units, unit)
		}
	}
	return units
}

func (e *edit) addEffect(name, format string, args ...any) {
	e.effects = append(e.effects, logtext.Effect.With(name, fmt.Sprintf(format, args...)))
}

// readReport finds the groups that run, and the cluster groups that get their first level from the new table.
func (e *edit) readReport(r Report) {
	var wanted []string // cluster groups that already have a level, so a new level at boot does not start them
	for _, g := range r.Groups {
		level, node := g.Level, e.node
		if c := g.Cluster; c != nil && c.There != "" {
			level, _, _ = strings.Cut(c.There, " ")
			node = c.Node
		}
		if group.Serves(e.old.Group(g.Name), level) {
			e.running[g.Name] = node
		}
		if g.Cluster != nil && cmp.Or(g.Cluster.Wanted, e.old.Boot[g.Name]) != "" {
			wanted = append(wanted, g.Name)
		}
	}
	halted := r.Cluster != nil && r.Cluster.Halted
	for _, name := range e.next.Cluster {
		if group.Serves(e.next.Group(name), e.next.Boot[name]) && !slices.Contains(wanted, name) && !halted {
			e.addEffect(name, "starts on one node")
		}
	}
}

// previewGroup records what happens to a group that runs on this node.
func (e *edit) previewGroup(g *group.Group) {
	name, policy := g.Name, e.next.Policy(g.Name)
	stops, starts := g.Preview(e.next.Group(name), time.Now())
	if g.Frozen {
		if g.Last != nil { // Preview has set it, because the lines differ
			e.addEffect(name, "is frozen, and follows its new lines at the thaw")
		}
		return
	}
	wasCluster := slices.Contains(e.old.Cluster, name)
	isCluster := slices.Contains(e.next.Cluster, name)
	// missing is the index of a new dependency (the setting "after") that does not run, or -1.
	missing := slices.IndexFunc(e.next.After(name), func(first string) bool {
		return e.running[first] == "" && !slices.Contains(e.old.After(name), first)
	})
	leader := e.running[policy.With] // the node of the group that this one has to run with, or ""
	leaderElsewhere := leader != "" && leader != e.node
	becomesLocal := wasCluster && !isCluster && e.next.Unclear(name) == ""
	halting := g.Ending || g.Final
	// The first case that applies is the effect. Except in the default case, the whole group stops.
	switch {
	case becomesLocal && group.Serves(e.next.Group(name), e.next.Boot[name]):
		e.addEffect(name, "stops and becomes a local group, which every node starts at its next boot")
	case halting || wasCluster != isCluster || !group.Serves(g.Lines, cmp.Or(g.Back, g.Level)):
		e.addEffect(name, "stops")
	case isCluster && (!policy.Allows(e.node) || leaderElsewhere):
		e.addEffect(name, "moves to another node")
	case missing >= 0:
		e.addEffect(name, "stops until %s runs", e.next.After(name)[missing])
	case g.Back != "":
		e.addEffect(name, "restarts")
	default:
		if len(stops)+len(starts) > 0 {
			e.addEffect(name, "%s", describeLines(stops, starts))
		}
		if g.State != Stopping {
			return
		}
	}
	e.stopping = append(e.stopping, name)
}

// previewChecks records that a group loses checks. That stops nothing, so a misspelt setting would go unnoticed until
// the service fails. A check that is only changed may get another tag, so their number decides.
func (e *edit) previewChecks(name, level string) {
	old, next := checkTags(e.old.Group(name)), checkTags(e.next.Group(name))
	if len(next) >= len(old) || !group.Serves(e.next.Group(name), level) {
		return
	}
	lost := slices.DeleteFunc(old, func(tag string) bool { return slices.Contains(next, tag) })
	e.addEffect(name, "is no longer checked by %s", joinNames(lost))
}

// checkTags returns the tags of the lines that come from the setting "check".
func checkTags(lines []cltab.Line) (tags []string) {
	for _, l := range lines {
		if l.Mode == cltab.Check && l.Agent() == "" && l.GuestAction() == "" {
			tags = append(tags, l.Tag)
		}
	}
	return tags
}

// previewFollowers records the groups that stop because they come after a group that stops.
func (e *edit) previewFollowers() {
	// The list grows during the loop, so indirect dependencies are found too.
	for i := 0; i < len(e.stopping); i++ {
		for _, name := range e.next.Followers(e.stopping[i]) {
			if e.running[name] != "" && !slices.Contains(e.stopping, name) {
				e.addEffect(name, "stops until %s runs", e.stopping[i])
				e.stopping = append(e.stopping, name)
			}
		}
	}
}

// describeLines says which lines stop, start or restart. It names them by their tags, because their commands can have
// passwords. A line that is in both lists is named once, as a restart.
func describeLines(stops, starts []cltab.Line) string {
	var all []string
	for i, l := range slices.Concat(stops, starts) {
		sameTag := func(other cltab.Line) bool { return other.Tag == l.Tag }
		what := "line " + l.Tag
		if address, ok := strings.CutPrefix(l.Tag, "address:"); ok {
			what = "address " + address
		}
		switch both := slices.ContainsFunc(stops, sameTag) && slices.ContainsFunc(starts, sameTag); {
		case both && i < len(stops):
			all = append(all, "restarts "+what)
		case i < len(stops):
			all = append(all, "stops "+what)
		case !both:
			all = append(all, "starts "+what)
		}
	}
	return strings.Join(all, ", ")
}

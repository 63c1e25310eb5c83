// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/init/clinit/internal/standby"
)

// Obstacle is why a node could not take a group over.
type Obstacle struct {
	Node   string `json:"node"`
	What   string `json:"what"`
	Fix    string `json:"fix"`
	Absent bool   `json:"absent,omitempty"` // the node's daemon is not in the cluster
	Left   bool   `json:"left,omitempty"`   // the group has left the node because of it
}

// watchStandby has this node check that it could run the groups of the cluster.
func (d *daemon) watchStandby() {
	d.placement.Checked(placement.Checks{Pending: true})
	w := standby.Watcher{Program: d.Program, Again: d.recheck,
		Next: func() (r standby.Request, ok bool) {
			d.do(func() {
				r = standby.Request{Node: d.node, Path: d.Table, Text: d.table.text, Private: d.private(), Levels: d.placement.Levels()}
				ok = !d.halting && len(d.table.Cluster) > 0 && d.placement.Stalled() == ""
			})
			return r, ok
		},
		Tell: func(r standby.Request, found standby.Result) {
			d.post(func() {
				if r.Text == d.table.text { // otherwise the next check is due
					d.placement.Checked(placement.Checks{Obstacles: found.Obstacles, Volumes: found.Volumes, Sums: found.Sums})
				}
			})
		}}
	d.joined.Go(func() { w.Watch(d.context) })
}

// watchTrust has this node check who can change the files that its table names, and what its guests have only here.
// The files can be on a volume that hangs, so no start waits for the result.
func (d *daemon) watchTrust() {
	w := standby.Watcher{Program: d.Program, Again: d.retrust,
		Next: func() (r standby.Request, ok bool) {
			d.do(func() {
				r, ok = standby.Request{Node: d.node, Path: d.Table, Text: d.table.text, Trust: true}, !d.halting && d.placement.Stalled() == ""
			})
			return r, ok
		},
		Tell: func(r standby.Request, found standby.Result) {
			d.post(func() {
				if r.Text == d.table.text && len(found.Obstacles) == 0 && !slices.Equal(found.Untrusted, d.table.untrusted) {
					d.table.untrusted, d.dirty = found.Untrusted, true
					d.logFindings(found.Untrusted)
				}
			})
		}}
	d.joined.Go(func() { w.Watch(d.context) })
}

// checkAgain asks for the checks of a standby, and for those of watchTrust.
func (d *daemon) checkAgain() {
	wake(d.recheck)
	wake(d.retrust)
}

// wake asks a watcher for a check, unless a request is pending.
func wake(again chan<- struct{}) {
	select {
	case again <- struct{}{}:
	default:
	}
}

// standbyProblems returns one problem for each obstacle, with all groups that it concerns.
func (r Report) standbyProblems() (all []Problem) {
	type cause struct {
		Obstacle
		last bool // the groups have no other standby
	}
	var causes []cause
	groups := make(map[cause][]string)
	for _, g := range r.Groups {
		if g.Cluster == nil {
			continue
		}
		for _, o := range g.Cluster.Obstacles {
			c := cause{o, len(g.Cluster.Standby) == 0 && g.Cluster.Node != ""}
			if groups[c] = append(groups[c], g.Name); len(groups[c]) == 1 {
				causes = append(causes, c)
			}
		}
	}
	for _, c := range causes {
		names := groups[c]
		p := Problem{Health: Degraded, Text: fmt.Sprintf("%s cannot take over %s: %s", c.Node, list(names), c.What), Fix: c.Fix, Groups: names}
		if c.last && len(names) == 1 {
			p.Text = names[0] + " has no standby: " + c.What
		} else if c.last {
			p.Text = list(names) + " have no standby: " + c.What
		}
		if c.Absent {
			p.Absent = c.Node
		}
		all = append(all, p)
	}
	if c := r.Cluster; c != nil && c.Formed {
		for _, node := range c.Missing {
			if !slices.Contains(c.Unused, node) && !slices.ContainsFunc(all, func(p Problem) bool { return p.Absent == node }) {
				all = append(all, Problem{Health: Degraded, Text: "node " + node + " is not there", Fix: "start " + node + ", and clinit on it", Absent: node})
			}
		}
	}
	return all
}

// list names the first few groups.
func list(names []string) string {
	const most = 4
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most-1], ", "), len(names)-most+1)
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return names[0]
}

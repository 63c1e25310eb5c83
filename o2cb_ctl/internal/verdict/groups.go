// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
)

// This file turns the report of clinit into the groups and the problems of the verdict. It corrects that report with
// what the kernel knows about the nodes.

// Group is a group of clinit.
type Group struct {
	Name string `json:"name"`
	// State is running, stopped, starting, stopping, waiting, failed, stuck or down. It is "not known" while this node's
	// clinit is not in the cluster, and while the group's node is late or unreachable.
	State     string   `json:"state"`
	Node      string   `json:"node"`              // the node that has it; empty if none has, or if the group is local
	Standby   []string `json:"standby"`           // the nodes that could take it over
	Addresses []string `json:"addresses"`         // the addresses that move with it
	Local     bool     `json:"local,omitempty"`   // it is not a group of the cluster, and belongs to this machine
	Limited   bool     `json:"limited,omitempty"` // only one node may run it, so it needs no standby
}

// NeedsStandby reports whether the group should survive the loss of its node.
func (g Group) NeedsStandby() bool { return !g.Local && !g.Limited && g.State == "running" }

// groups returns the groups in clinit's report. Without a report, it returns the cluster groups of the table.
func (f facts) groups(nodes []Node) []Group {
	all := []Group{}
	if f.clinit.report == nil {
		if f.table != nil {
			for _, name := range f.table.Cluster {
				all = append(all, Group{
					Name:      name,
					State:     f.stateFromOutside(name),
					Standby:   []string{},
					Addresses: []string{},
				})
			}
		}
		return all
	}
	silent := f.status.SilentNodes()
	for _, r := range f.clinit.report.Groups {
		g := Group{
			Name:      r.Name,
			State:     r.Summary(),
			Standby:   []string{},
			Addresses: append([]string{}, r.Addresses...),
			Local:     r.Cluster == nil,
		}
		if c := r.Cluster; c != nil {
			g.Node = c.Node
			g.Standby = append(g.Standby, c.Standby...)
			g.Limited = c.Limited
		}
		// A group whose node is lost may have stopped, although clinit still reports it as running.
		inDoubt := slices.ContainsFunc(nodes, func(n Node) bool { return n.Name == g.Node && n.isLost() })
		if isUnread(r) {
			g.State = f.stateFromOutside(r.Name)
		} else if inDoubt && g.State == "running" {
			g.State = unknown
		}
		g.Standby = slices.DeleteFunc(g.Standby, func(name string) bool { return slices.Contains(silent, name) })
		all = append(all, g)
	}
	return all
}

// isUnread reports whether this node's clinit does not know the state of a group in the cluster.
func isUnread(g clinit.GroupReport) bool {
	return slices.ContainsFunc(g.Reasons(), func(p clinit.Problem) bool {
		return p.Code == problemcode.NotJoined || p.Code == problemcode.GroupUnread
	})
}

// readGroupProblems takes the problems from clinit's report. It first marks the groups whose node is silent, because
// the daemon notices that some seconds later.
func (f *facts) readGroupProblems() {
	r, silent := f.clinit.report, f.status.SilentNodes()
	if r == nil {
		return
	}
	for _, g := range r.Groups {
		if g.Cluster != nil && slices.Contains(silent, g.Cluster.Node) {
			g.Cluster.Silent = true
		}
	}
	f.groupProblems = r.Problems()
	if r.Cluster != nil && !r.Cluster.Formed {
		// The verdict has its own rules for a node without a heartbeat, which allow for a boot of all nodes.
		onlyAbsent := func(p clinit.Problem) bool { return p.Absent != "" && len(p.Groups) == 0 }
		f.groupProblems = slices.DeleteFunc(f.groupProblems, onlyAbsent)
	}
}

// withGroupProblems adds the problems of clinit to all, which has those of the kernel. If both report the same lost
// node, the result has one problem for it.
func (f facts) withGroupProblems(all []Problem, c Cluster) []Problem {
	effect := "it cannot run the groups of /etc/cltab"
	if f.frozenGroups != nil {
		effect = "nothing watches the frozen groups that still run here: " + ShortList(f.frozenGroups)
	}
	all = append(all, f.clinit.problems(groupsCheck, effect)...)
	if err := f.clinit.err; err != nil {
		all = append(all, ownProblem(doctor.Result{
			Check:   groupsCheck,
			State:   doctor.Unknown,
			Code:    "daemon-unknown",
			Subject: "clinit",
			Found:   "the state of the groups: " + err.Error(),
		}))
	}
	for _, found := range f.groupProblems {
		p := Problem{Result: doctor.Result{
			Check:   groupsCheck,
			State:   doctor.Warning,
			Code:    found.Code,
			Subject: found.Subject,
			Found:   found.Text,
			Fix:     found.Fix,
		},
			Own: found.Own, Node: found.Absent, Groups: found.Groups}
		p.outage = found.Health == clinit.Down
		if p.outage && !f.waitsForNodes(found.Groups) {
			p.State = doctor.Error
		}
		if found.Absent == "" {
			all = append(all, p)
			continue
		}
		// clinit misses a node. If the kernel has a problem about that node too, add the groups to that problem.
		isAboutAbsentNode := func(o Problem) bool { return o.Node == found.Absent && o.Check != groupsCheck }
		if i := slices.IndexFunc(all, isAboutAbsentNode); i >= 0 {
			all[i].addGroups(found.Groups, c.Groups)
			continue
		}
		// If the node is up, only its daemon is missing.
		if slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Name == found.Absent && n.State == up }) {
			p.Code = "peer-daemon-absent"
			p.Found = "clinit does not run on " + found.Absent + ", or has not joined yet"
			p.Fix = "wait if it is booting; otherwise, on " + found.Absent + ", type: " + f.clinit.startCommand
			p.Groups = nil
			p.addGroups(found.Groups, c.Groups)
		}
		all = append(all, p)
	}
	return all
}

// addGroups notes which groups a lost node cannot take over, and names those that have no other standby.
func (p *Problem) addGroups(names []string, groups []Group) {
	p.Groups = append(p.Groups, names...)
	var exposed []string
	for _, g := range groups {
		if g.NeedsStandby() && len(g.Standby) == 0 && slices.Contains(names, g.Name) {
			exposed = append(exposed, g.Name)
		}
	}
	if len(exposed) > 0 {
		p.Found += "; there is no standby for " + ShortList(exposed)
	}
}

// waitsForNodes reports whether the groups only wait for the cluster to form. They are down, but that is part of
// every start and ends by itself, so it is no error for a script that runs doctor.
func (f facts) waitsForNodes(groups []string) bool {
	r := f.clinit.report
	return r.Cluster != nil && !r.Cluster.Formed &&
		!slices.ContainsFunc(r.Groups, func(g clinit.GroupReport) bool { return !g.Nowhere && slices.Contains(groups, g.Name) })
}

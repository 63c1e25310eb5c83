// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clnbd"
	"github.com/o2cb-go/o2cb/internal/latemount"
	"github.com/o2cb-go/o2cb/internal/problemcode"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
)

// Node is a node of the cluster.
type Node struct {
	Name    string   `json:"name"`
	State   string   `json:"state"` // up, late, unreachable, suspected, no heartbeat, fenced or not known
	Drained bool     `json:"drained,omitempty"`
	Volumes []string `json:"volumes"` // the mount points of its OCFS2 volumes; null if they are not known
	// Fencing lists what stops its writes once it is declared dead: disk (storage fencing) and device (a fence
	// device). If it is empty, the cluster relies on the node to reset itself.
	Fencing []string `json:"fencing"`
	// Failover lists how this node would take over from it now, the fastest way first. It is missing for this node,
	// and for a node that is fenced or has no heartbeat.
	Failover []Failover `json:"failover,omitempty"`
}

// The states of a node.
const (
	up          = "up"
	late        = "late"        // its heartbeat is overdue
	unreachable = "unreachable" // it counts as alive, but does not answer on the network
	suspected   = "suspected"   // it is silent on the disks and on the network
	noHeartbeat = "no heartbeat"
	fenced      = "fenced"
	unknown     = "not known"
)

// String returns the state for people.
func (n Node) String() string {
	if n.Drained {
		return n.State + ", drained"
	}
	return n.State
}

// isLost reports whether the kernel or the fence service has a reason why the node takes no part in the cluster.
func (n Node) isLost() bool { return n.State != up && n.State != unknown }

func (f facts) nodes() []Node {
	all := []Node{}
	if !f.status.Online {
		return all
	}
	for _, n := range f.status.Cluster.Nodes {
		node := Node{Name: n.Name, State: f.nodeState(n), Fencing: f.fencing(n)}
		if r := f.clinit.report; r != nil && r.Cluster != nil {
			node.Drained = slices.Contains(r.Cluster.Drained, n.Name)
		}
		if node.State == up {
			node.Volumes = f.volumes(n)
		}
		all = append(all, node)
	}
	f.addFailovers(all)
	return all
}

func (f facts) nodeState(n libo2cb.NodeStatus) string {
	regions, service := f.status.Cluster.Regions, f.status.Fencing
	switch {
	case n.Local:
		return up
	case slices.ContainsFunc(service.Fenced, func(e fence.Event) bool { return e.Node == n.Name }):
		return fenced
	case slices.Contains(service.Suspects, n.Name):
		return suspected
	case len(regions) == 0: // a node without a heartbeat sees no other
		return unknown
	case n.Live != nil && !*n.Live:
		return noHeartbeat
	case n.Live != nil && n.Connected != nil && !*n.Connected:
		return unreachable
	case slices.Contains(service.Overdue, n.Number):
		return late
	case n.Connected != nil && *n.Connected:
		return up
	case slices.ContainsFunc(regions, func(r libo2cb.RegionStatus) bool { return slices.Contains(r.Late, n.Number) }):
		return late
	}
	return unknown
}

// volumes returns what a node that is up has mounted, or nil if that is unknown. Without a report from its
// clinit, a heartbeat on one of this node's volumes shows that the node has mounted it too.
func (f facts) volumes(n libo2cb.NodeStatus) []string {
	if r := f.clinit.report; r != nil && r.Cluster != nil && slices.Contains(r.Cluster.Here, n.Name) {
		if i := slices.IndexFunc(r.Nodes, func(o clinit.NodeReport) bool { return o.Name == n.Name }); i >= 0 && r.Nodes[i].Volumes != nil {
			return r.Nodes[i].Volumes
		}
	}
	c, mounted := f.status.Cluster, []string{}
	for _, v := range f.status.Volumes {
		beats := func(r libo2cb.RegionStatus) bool {
			return r.Device == f.devices[v.Target] && slices.Contains(r.Beating, n.Number)
		}
		if v.State != libo2cb.VolumeNotMounted && (n.Local || c.HeartbeatMode == cluster.LocalHeartbeat && slices.ContainsFunc(c.Regions, beats)) {
			mounted = append(mounted, v.Target)
		}
	}
	if !n.Local && len(mounted) == 0 {
		return nil
	}
	return mounted
}

func (f facts) fencing(n libo2cb.NodeStatus) []string {
	service, methods := f.status.Fencing, []string{}
	if len(service.Disks) > 0 && !slices.ContainsFunc(service.Disks, func(d fence.Disk) bool { return d.State != fence.Protected }) {
		methods = append(methods, "disk")
	}
	if n.Local && f.hasFenceDevice || slices.ContainsFunc(service.Devices, func(d fence.Device) bool { return d.Node == n.Name && d.State != fence.DeviceFailed }) {
		methods = append(methods, "device")
	}
	return methods
}

// kernelProblems returns the problems of the nodes, the volumes and fencing.
func (f facts) kernelProblems(nodes []Node) []Problem {
	all, outages := []Problem{}, f.outages()
	for _, r := range doctor.Problems(f.status) {
		p := Problem{Result: r, Own: true}
		if slices.Contains(outages, r) {
			p.State, p.outage = doctor.Error, true
		}
		for _, n := range nodes {
			if n.isLost() && problemcode.IsNodeLoss(r.Code) && r.Subject == n.Name {
				p.Node, p.Own = n.Name, false
			}
		}
		all = append(all, p)
	}
	if f.needsApply {
		all = append(all, ownProblem("cluster", doctor.Warning, problemcode.NotApplied, "",
			"the running cluster differs from the files", "o2cb_ctl plan, then o2cb_ctl apply"))
	}
	return all
}

// outages returns the problems of the volumes that no node has mounted, and that this node does not mount by itself.
func (f facts) outages() (all []doctor.Result) {
	for _, v := range f.status.Volumes {
		if v.WaitReason == latemount.Unmounted && !v.Mounting {
			all = append(all, doctor.Problems(libo2cb.Status{Online: true, Cluster: &libo2cb.ClusterStatus{}, Volumes: []libo2cb.VolumeStatus{v}})...)
		}
	}
	return slices.DeleteFunc(all, func(r doctor.Result) bool { return r.Check != "volumes" })
}

// Group is a group of clinit.
type Group struct {
	Name string `json:"name"`
	// State is running, stopped, starting, stopping, waiting, failed or stuck. It is "not known" while clinit does not run here.
	State     string   `json:"state"`
	Node      string   `json:"node"`              // the node that has it; empty if none has, or if the group is local
	Standby   []string `json:"standby"`           // the nodes that could take it over
	Addresses []string `json:"addresses"`         // the addresses that move with it
	Local     bool     `json:"local,omitempty"`   // it is not a group of the cluster, and belongs to this machine
	Limited   bool     `json:"limited,omitempty"` // only one node may run it, so it needs no standby
}

// NeedsStandby reports whether the group should survive the loss of its node.
func (g Group) NeedsStandby() bool { return !g.Local && !g.Limited && g.State == "running" }

func (f facts) groups() []Group {
	all := []Group{}
	if f.clinit.report == nil {
		if f.table != nil {
			for _, name := range f.table.Cluster {
				all = append(all, Group{Name: name, State: unknown, Standby: []string{}, Addresses: []string{}})
			}
		}
		return all
	}
	for _, r := range f.clinit.report.Groups {
		g := Group{Name: r.Name, State: r.Summary(), Standby: []string{}, Addresses: append([]string{}, r.Addresses...), Local: r.Cluster == nil}
		if c := r.Cluster; c != nil {
			g.Node, g.Standby, g.Limited = c.Node, append(g.Standby, c.Standby...), c.Limited
		}
		all = append(all, g)
	}
	return all
}

// withGroupProblems adds the problems of clinit to those of the kernel. A lost node gives one problem, not two.
func (f facts) withGroupProblems(all []Problem, c Cluster) []Problem {
	effect := "it cannot run the groups of /etc/cltab"
	if f.frozenGroups != nil {
		effect = "nothing watches the frozen groups that still run here: " + ShortList(f.frozenGroups)
	}
	all = append(all, f.clinit.problems(groupsCheck, effect)...)
	if err := f.clinit.err; err != nil {
		all = append(all, ownProblem(groupsCheck, doctor.Unknown, "daemon-unknown", "clinit", "the state of the groups: "+err.Error(), ""))
	}
	for _, found := range f.groupProblems {
		p := Problem{Result: doctor.Result{Check: groupsCheck, State: doctor.Warning, Code: found.Code, Subject: found.Subject, Found: found.Text, Fix: found.Fix},
			Own: found.Own, Node: found.Absent, Groups: found.Groups}
		if found.Health == clinit.Down && !f.waitsForNodes(found.Groups) {
			p.State = doctor.Error
		}
		if found.Absent == "" {
			all = append(all, p)
			continue
		}
		if i := slices.IndexFunc(all, func(o Problem) bool { return o.Node == found.Absent && o.Check != groupsCheck }); i >= 0 {
			all[i].addGroups(found.Groups, c.Groups)
			continue
		}
		if slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Name == found.Absent && n.State == up }) {
			p.Found = strings.Replace(p.Found, "node "+found.Absent+" is not there", "clinit does not run on "+found.Absent, 1)
			p.Fix = "on " + found.Absent + ", type: " + f.clinit.startCommand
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

// waitsForNodes reports whether the groups only wait for the cluster to form. That is part of every start, and ends by itself.
func (f facts) waitsForNodes(groups []string) bool {
	r := f.clinit.report
	return r.Cluster != nil && !r.Cluster.Formed &&
		!slices.ContainsFunc(r.Groups, func(g clinit.GroupReport) bool { return !g.Nowhere && slices.Contains(groups, g.Name) })
}

// ShortList joins names with commas. Of a long list it gives the first ones and the number of the others.
func ShortList(names []string) string {
	const most = 5
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most-1], ", "), len(names)-most+1)
}

// diskProblems returns the problems of clnbd. Its texts include their fixes.
func (f facts) diskProblems() []Problem {
	all := f.clnbd.problems(disksCheck, "nothing attaches or serves the disks of /etc/clnbd.conf")
	add := func(state doctor.State, code, subject, what string, reasons ...string) {
		reasons = slices.DeleteFunc(reasons, func(r string) bool { return r == "" })
		if len(reasons) > 0 {
			what += ": " + strings.ReplaceAll(strings.Join(reasons, "; "), "\n", "; ")
		}
		all = append(all, ownProblem(disksCheck, state, code, subject, what, ""))
	}
	if err := f.clnbd.err; err != nil {
		add(doctor.Unknown, "daemon-unknown", "clnbd", "the state of clnbd's disks", err.Error())
	}
	if f.clnbd.report == nil {
		return all
	}
	for _, d := range f.clnbd.report.Disks {
		what, reset := fmt.Sprintf("disk %s (%s) is %s", d.ID, d.Device, d.State), ""
		if d.FenceIn != nil {
			reset = fmt.Sprintf("this node resets itself in %d s, unless all nodes wait", *d.FenceIn)
		}
		if d.State == clnbd.Attaching { // nothing uses it yet
			add(doctor.Warning, "disk-"+string(d.State), d.ID, what, d.Why)
		} else if d.State != clnbd.Attached {
			add(doctor.Error, "disk-"+string(d.State), d.ID, what, d.Why, reset)
		}
	}
	for _, problem := range f.clnbd.report.Untrusted {
		add(doctor.Warning, "clnbd-untrusted", "", problem)
	}
	for _, s := range f.clnbd.report.Servers {
		if s.Untrusted != "" {
			add(doctor.Warning, "clnbd-untrusted", s.ID, "server "+s.ID, s.Untrusted)
		}
		what := fmt.Sprintf("server %s (%s), state %s", s.ID, s.Resource, s.State)
		if s.State == clnbd.Running && s.DiskError == "" && s.Unwell() { // its clients have their disk
			add(doctor.Warning, "server-exposed", s.ID, what, s.Exposed)
		} else if s.State == clnbd.Running && s.Unwell() {
			add(doctor.Error, "server-disk-error", s.ID, what, s.Why, s.DiskError, s.Exposed)
		} else if s.Unwell() {
			add(doctor.Error, "server-"+string(s.State), s.ID, what, s.Why, s.DiskError, s.Exposed)
		}
	}
	return all
}

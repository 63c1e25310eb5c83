// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/problemcode"
)

// Checks is what this node has found out about its own machine.
type Checks struct {
	Pending   bool                       // there is no result yet
	Obstacles map[string]member.Obstacle // by group; that of "" concerns all groups
	Volumes   []member.Volume
	Mounts    map[string]member.Mount
	Sums      map[string]string // see member.Report
}

// Differs returns the files that this node and another one both need, and whose contents differ. It is only for
// reports: an outdated file must not keep a group from starting.
func (p *Placement) Differs(other *member.Report) (names []string) {
	for name, own := range p.checks.Sums {
		if sum, has := other.Sums[name]; has && sum != own {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// SetChecks replaces the result of the checks. A service that has failed for lack of a volume is cleared once the
// volume is mounted: a late mount at boot must neither delay it nor need an administrator.
func (p *Placement) SetChecks(c Checks) {
	if !reflect.DeepEqual(c, p.checks) {
		p.checks = c
		p.Changed()
	}
	for _, name := range p.names() {
		g := p.groups[name]
		// No line of a user can have this tag.
		lackedVolume := g.Memory.Failed && strings.Contains(g.Memory.Cause, cltab.VolumesTag)
		if lackedVolume && !c.Pending && p.machineObstacle(name).What == "" {
			g.Memory = g.Memory.Clear()
			p.addEvent(g, "its volumes are mounted now")
			p.Changed()
		}
	}
}

// colocationSet returns a group, and the groups that are to run and would move together with it.
func (p *Placement) colocationSet(name string) []string {
	root := p.root(name)
	omit := func(other string) bool { return other == name || !p.ShouldRun(other) }
	return append([]string{name}, slices.DeleteFunc(append(p.Colocated(root), root), omit)...)
}

// root returns the group that chooses the node for a group.
func (p *Placement) root(name string) string {
	for p.table.Policy(name).With != "" {
		name = p.table.Policy(name).With
	}
	return name
}

// Levels returns the level of each cluster group that is to run.
func (p *Placement) Levels() map[string]string {
	levels := make(map[string]string)
	for name := range p.groups {
		if p.ShouldRun(name) {
			levels[name] = p.view.Groups[name].Desired.Level
		}
	}
	return levels
}

// ShouldRun reports whether the desired state of a cluster group is to run.
func (p *Placement) ShouldRun(name string) bool {
	level := p.view.Groups[name].Desired.Level
	return level != "" && level != group.StopLevel && !p.view.Halted
}

// machineObstacle returns what the machine lacks for a group. Unless the group tests its own mount points, it needs the volumes
// that its last owner mounts at boot: they may be missing from this node's fstab.
func (p *Placement) machineObstacle(name string) member.Obstacle {
	if local := p.localDown(name); local != "" {
		fix := "clstat --why " + local
		if level := p.table.Boot[local]; p.Serves(local, level) && !p.Serves(local, p.local(local).Wanted) {
			fix = "clinit start " + local
		}
		return member.Obstacle{
			Code:    "local-group-down",
			Subject: local,
			What:    "group " + local + " is down on " + p.Node,
			Fix:     "on " + p.Node + ", type " + fix,
			Evicted: true,
			Certain: true,
		}
	}
	if f := p.fault(name); f.Kind != 0 {
		return p.faultObstacle(name, f)
	}
	differs := p.mountObstacle(name)
	if differs.Code == problemcode.VolumeDiffers { // it explains missing files
		return differs
	}
	if o := cmp.Or(p.checks.Obstacles[name], p.checks.Obstacles[""]); o.What != "" || p.groups[name] == nil {
		return o
	}
	b := p.view.Reports[p.groups[name].lastOwner]
	if b != nil && p.checks.Volumes != nil && cltab.NeedsAllVolumes(p.Lines(name)) {
		for _, v := range b.Volumes {
			samePath := func(own member.Volume) bool { return own.Path == v.Path }
			if v.Fstab && !slices.ContainsFunc(p.checks.Volumes, samePath) {
				return member.Unmounted(v.Path, p.Node)
			}
		}
	}
	return differs
}

// unready reports whether the machine lacks something for a group, or for one that moves with it.
func (p *Placement) unready(name string) bool {
	hasObstacle := func(other string) bool { return p.machineObstacle(other).What != "" }
	return slices.ContainsFunc(p.colocationSet(name), hasObstacle)
}

// obstacle returns why this node could not take a group over, as far as only this node can know it.
func (p *Placement) obstacle(name string) member.Obstacle {
	g, on := p.groups[name], "on "+p.Node+", "
	switch unable := p.unable(name); {
	case g == nil:
		return member.Obstacle{}
	case unable != "":
		return member.Obstacle{Code: codeUnable, What: on + unable, Fix: on + "type clstat --why " + name}
	case p.view.Hazard != "":
		return member.Obstacle{Code: codeUnable, What: on + p.view.Hazard, Fix: "reboot " + p.Node, Certain: !p.view.Groups[name].Owned}
	case g.Memory.Barred || g.Memory.Failed:
		o := p.machineObstacle(name)
		if o.What == "" {
			o = p.failure(name)
		}
		o.Evicted = true
		return o
	case p.table.Policy(name).Roams && p.network.CutOff():
		return member.Obstacle{Code: "node-isolated",
			What: "no known connection answers " + p.Node, Fix: "check the network of " + p.Node, Evicted: true}
	case p.shuttingDown:
		return member.Obstacle{Code: codeStopping, What: "clinit is stopping on " + p.Node, Fix: on + "type clform"}
	}
	return p.machineObstacle(name)
}

// failure is the obstacle of a group that has failed on this node.
func (p *Placement) failure(name string) member.Obstacle {
	return member.Obstacle{
		Code:    problemcode.GroupFailedThere,
		Subject: name,
		What:    fmt.Sprintf("%s has failed on %s: %s", name, p.Node, p.groups[name].Memory.Cause),
		Fix:     "on " + p.Node + ", correct the cause, and type clinit clear " + name,
	}
}

func absentObstacle(node string) member.Obstacle {
	return member.Obstacle{Code: "node-absent", What: "node " + node + " is not there", Fix: "start " + node + ", and clinit on it"}
}

func drainedObstacle(node string) member.Obstacle {
	return member.Obstacle{Code: "node-drained", What: node + " is drained", Fix: "clinit undrain " + node}
}

// report returns what the other nodes need for clstat.
func (p *Placement) report() *member.Report {
	b := &member.Report{
		Obstacles: make(map[string]member.Obstacle),
		Troubles:  p.troubles,
		Failovers: make(map[string]member.Failover),
		Volumes:   p.checks.Volumes,
		Mounts:    p.checks.Mounts,
		Homes:     make(map[string]string),
		Unchecked: p.checks.Pending,
		Frozen:    p.view.Frozen,
		Sums:      p.checks.Sums,
		RunIsFull: p.view.RunIsFull,
		Links:     p.machine.LinkFaults != nil,
	}
	p.reportRestarts(b)
	p.reportRefusals(b)
	for name, g := range p.groups {
		if g.Home.Node != "" {
			b.Homes[name] = g.Home.Node
		}
		if o := p.obstacle(name); o.What != "" && p.table.Policy(name).Allows(p.Node) {
			b.Obstacles[name] = o
		}
		if g.failover.From != "" {
			b.Failovers[name] = g.failover
		}
	}
	return b
}

// failoverPolls is for how many polls a new owner waits to learn why the previous one has resigned.
const failoverPolls = 60

// trackFailover records that this node has acquired a group without a command, and why.
func (p *Placement) trackFailover(name string) {
	g, view := p.groups[name], p.view.Groups[name]
	if !view.Owned {
		g.failover, g.lastUnowned = member.Failover{}, p.passStart.now
		if view.Holder != "" {
			g.lastOwner = view.Holder
		}
		return
	}
	if g.lastOwner == "" || g.lastOwner == p.Node || g.failover.From != "" {
		return
	}
	why := ""
	if o := p.obstacleOn(g.lastOwner, name); view.Abandoned {
		why = g.lastOwner + " has died, or has lost the cluster"
	} else if o.Evicted {
		why = o.What
	}
	if why != "" {
		g.failover = member.Failover{From: g.lastOwner, Why: why, Time: p.Now()}
		p.Changed()
	}
	if why != "" || p.Now().Sub(g.lastUnowned) > failoverPolls*p.PollInterval {
		g.lastOwner = p.Node
	}
}

// obstacleOn returns the obstacle that a node reports for a group, or for one that moves with it.
func (p *Placement) obstacleOn(node, name string) member.Obstacle {
	for _, other := range p.colocationSet(name) {
		var o member.Obstacle
		if node == p.Node {
			o = p.obstacle(other)
		} else if b := p.view.Reports[node]; b != nil {
			o = cmp.Or(b.Obstacles[other], b.Obstacles[""])
		}
		if o.What != "" {
			return o
		}
	}
	return member.Obstacle{}
}

// Blocked is a node that may run a group, but could not take it over now.
type Blocked struct {
	member.Obstacle
	Node   string
	Absent bool // its daemon is not in the cluster
}

// Standby returns the nodes that could take a group over, and those that should but could not. Every node gives the
// same answer. Both lists are empty for a group that is not to run.
func (p *Placement) Standby(name string) (ready []string, blocked []Blocked) {
	if !p.ShouldRun(name) || p.frozen(name) || p.SingleNode(name) {
		return nil, nil
	}
	return p.standby(name, p.Drained())
}

// HasCandidate reports whether some node could take a group that has no owner.
func (p *Placement) HasCandidate(name string) bool {
	ready, _ := p.standby(name, p.Drained())
	return len(ready) > 0 && !p.frozen(name)
}

// standby is Standby for any group, and with these nodes drained.
func (p *Placement) standby(name string, drained []string) (ready []string, blocked []Blocked) {
	v := &p.view
	var conflicts []Blocked
	for _, node := range v.All {
		switch o := p.obstacleOn(node, name); {
		case node == v.Groups[name].Holder || !p.allows(name, node):
		case len(v.Split) > 0:
			blocked = append(blocked, Blocked{member.Obstacle{Code: "domain-split",
				What: "the lock domain is split", Fix: "type clstat, and follow its advice"}, node, false})
		case !slices.Contains(v.Present, node):
			blocked = append(blocked, Blocked{absentObstacle(node), node, true})
		case slices.Contains(v.Hung, node): // it has its own entry in the report
		case slices.Contains(drained, node):
			blocked = append(blocked, Blocked{drainedObstacle(node), node, false})
		case o.What != "":
			blocked = append(blocked, Blocked{o, node, false})
		default:
			if conflict := p.conflictOn(node, name); conflict == "" {
				ready = append(ready, node)
			} else {
				conflicts = append(conflicts, Blocked{member.Obstacle{
					Code:    "group-conflict",
					Subject: conflict,
					What:    node + " has the conflicting group " + conflict,
					Fix:     "add a node, or remove the setting conflicts",
				}, node, false})
			}
		}
	}
	if node := p.unknownNode(name); node != "" {
		blocked = append(blocked, Blocked{member.Obstacle{
			Code: "unknown-node",
			What: `the setting "only" names ` + node + ", which is not a node of the cluster",
			Fix:  "correct the name in " + p.Table + " on all nodes",
		}, node, false})
	}
	if len(ready) == 0 && len(blocked) == 0 { // otherwise a conflict is what the table asks for
		blocked = conflicts
	}
	return ready, blocked
}

// conflictOn returns a group on a node that must not run together with this one.
func (p *Placement) conflictOn(node, name string) string {
	for _, other := range p.colocationSet(name) {
		for _, conflict := range p.table.Policy(other).Conflicts {
			if p.ShouldRun(conflict) && p.view.Groups[conflict].Holder == node {
				return conflict
			}
		}
	}
	return ""
}

func (p *Placement) allows(name, node string) bool {
	excludesNode := func(other string) bool { return !p.table.Policy(other).Allows(node) }
	return !slices.ContainsFunc(p.colocationSet(name), excludesNode)
}

// unknownNode returns a name in the setting only that no node has. It may be a misspelt standby.
func (p *Placement) unknownNode(name string) string {
	for _, other := range p.colocationSet(name) {
		for _, node := range p.table.Policy(other).Only {
			if p.view.All != nil && !hasNode(p.view.All, node) {
				return node
			}
		}
	}
	return ""
}

// SingleNode reports whether only one node of the cluster may run a group.
func (p *Placement) SingleNode(name string) bool {
	excluded := func(node string) bool { return !p.allows(name, node) }
	return p.unknownNode(name) == "" && len(slices.DeleteFunc(slices.Clone(p.view.All), excluded)) == 1
}

func (p *Placement) hasFullRun(node string) bool {
	if node == p.Node {
		return p.view.RunIsFull
	}
	report := p.view.Reports[node]
	return report != nil && report.RunIsFull
}

// standbyHasRoom reports whether a node with room in /run could take a group over.
func (p *Placement) standbyHasRoom(name string) bool {
	ready, _ := p.Standby(name)
	return slices.ContainsFunc(ready, func(node string) bool { return !p.hasFullRun(node) })
}

// betterNode reports whether another node could take a group over.
func (p *Placement) betterNode(name string) bool {
	ready, _ := p.Standby(name)
	return len(ready) > 0
}

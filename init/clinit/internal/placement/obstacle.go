// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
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

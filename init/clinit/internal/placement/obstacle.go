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
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
)

// An obstacle is why a node could not take a cluster group over: a missing volume or program, a dead link, an earlier
// failure. Each node finds its own obstacles, and publishes them in its report. So clstat shows them before a failover
// depends on that node, and a node without an obstacle gets a free group first.
//
// The zero member.Obstacle means that there is none. Callers test its field Found.

// Checks is the result of the standby checks, with which a child process examines this machine periodically.
type Checks struct {
	Pending   bool                       // there is no result yet
	Obstacles map[string]member.Obstacle // by group; that of "" concerns all groups
	Volumes   []member.Volume
	Mounts    map[string]member.Mount
	Sums      map[string]string // see member.Report

	GuestVolumes map[string][]string // by guest, the mount points of the volumes that it writes to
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
		// The cause names the line that has failed. VolumesTag is the tag of the generated line that tests the volumes,
		// and no line of a user can have it.
		lackedVolume := g.Memory.Failed && strings.Contains(g.Memory.Cause, cltab.VolumesTag)
		if lackedVolume && !c.Pending && p.machineObstacle(name).Found == "" {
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

// ownObstacle returns why this node could not take a group over. It leaves out what the other nodes know themselves,
// such as a drain.
func (p *Placement) ownObstacle(name string) member.Obstacle {
	g := p.groups[name]
	if g == nil {
		return member.Obstacle{}
	}
	on := "on " + p.Node + ", "
	unable := p.whyUnable(name)
	switch {
	case unable != "":
		return member.Obstacle{Code: "node-unable", Found: on + unable, Fix: on + "type clstat --why " + name}
	case p.view.Hazard != "":
		// The start of a group could crash this node. A group that already runs here stays.
		return member.Obstacle{
			Code:    "node-unable",
			Found:   on + p.view.Hazard,
			Fix:     "reboot " + p.Node,
			Certain: !p.view.Groups[name].Owned,
		}
	case g.Memory.Barred || g.Memory.Failed:
		// If the machine lacks something, that tells the administrator more than the failure does.
		o := p.machineObstacle(name)
		if o.Found == "" {
			o = p.failureObstacle(name)
		}
		o.Evicted = true
		return o
	case p.table.Policy(name).Roams && p.network.CutOff():
		return member.Obstacle{
			Code:    "node-isolated",
			Found:   "no known connection answers " + p.Node,
			Fix:     "check the network of " + p.Node,
			Evicted: true,
		}
	case p.shuttingDown:
		return member.Obstacle{Code: "daemon-stopping", Found: "clinit is stopping on " + p.Node, Fix: on + "type clform"}
	}
	return p.machineObstacle(name)
}

// machineObstacle returns the first thing that this machine lacks for a group.
func (p *Placement) machineObstacle(name string) member.Obstacle {
	if local := p.localDown(name); local != "" {
		return p.localDownObstacle(local)
	}
	if f := p.fault(name); isFault(f) {
		return p.faultObstacle(name, f)
	}
	// The wrong volume comes before the checks, because it explains the files that they miss.
	mount := p.mountObstacle(name)
	if mount.Code == problemcode.VolumeDiffers {
		return mount
	}
	checked := cmp.Or(p.checks.Obstacles[name], p.checks.Obstacles[""])
	if checked.Found != "" || p.groups[name] == nil {
		return checked
	}
	if path, missing := p.missingVolume(name); missing {
		return member.Unmounted(path, p.Node)
	}
	return mount
}

// missingVolume returns a volume that the last owner of a cluster group mounts at boot, and that this node has not
// mounted. The checks do not find it if it is missing from this node's fstab. A group that tests its own mount points
// needs no other volumes.
func (p *Placement) missingVolume(name string) (path string, missing bool) {
	report := p.view.Reports[p.groups[name].lastOwner]
	if report == nil || p.checks.Volumes == nil || !cltab.NeedsAllVolumes(p.Lines(name)) {
		return "", false
	}
	for _, v := range report.Volumes {
		samePath := func(own member.Volume) bool { return own.Path == v.Path }
		if v.Fstab && !slices.ContainsFunc(p.checks.Volumes, samePath) {
			return v.Path, true
		}
	}
	return "", false
}

// lacksSomething reports whether this machine lacks something for a group, or for one that moves with it.
func (p *Placement) lacksSomething(name string) bool {
	hasObstacle := func(other string) bool { return p.machineObstacle(other).Found != "" }
	return slices.ContainsFunc(p.colocationSet(name), hasObstacle)
}

// obstacleOn returns the obstacle that a node has for a group, or for one that moves with it. Another node has none
// until its report has arrived.
func (p *Placement) obstacleOn(node, name string) member.Obstacle {
	for _, other := range p.colocationSet(name) {
		var o member.Obstacle
		if node == p.Node {
			o = p.ownObstacle(other)
		} else if report := p.view.Reports[node]; report != nil {
			o = cmp.Or(report.Obstacles[other], report.Obstacles[""])
		}
		if o.Found != "" {
			return o
		}
	}
	return member.Obstacle{}
}

// localDownObstacle is the obstacle of a group that needs a local group which is down on this node.
func (p *Placement) localDownObstacle(local string) member.Obstacle {
	fix := "clstat --why " + local
	startsAtBoot := p.Serves(local, p.table.Boot[local])
	if startsAtBoot && !p.Serves(local, p.engineGroup(local).Wanted) { // it was stopped, and has not failed
		fix = "clinit start " + local
	}
	return member.Obstacle{
		Code:    "local-group-down",
		Subject: local,
		Found:   "group " + local + " is down on " + p.Node,
		Fix:     "on " + p.Node + ", type " + fix,
		Evicted: true,
		Certain: true,
	}
}

// failureObstacle is the obstacle of a group that has failed on this node.
func (p *Placement) failureObstacle(name string) member.Obstacle {
	return member.Obstacle{
		Code:    problemcode.GroupFailedThere,
		Subject: name,
		Found:   fmt.Sprintf("%s has failed on %s: %s", name, p.Node, p.groups[name].Memory.Cause),
		Fix:     "on " + p.Node + ", correct the cause, and type clinit clear " + name,
	}
}

func absentObstacle(node string) member.Obstacle {
	return member.Obstacle{Code: "node-absent", Found: "node " + node + " is not there", Fix: "start " + node + ", and clinit on it"}
}

func drainedObstacle(node string) member.Obstacle {
	return member.Obstacle{Code: "node-drained", Found: node + " is drained", Fix: "clinit undrain " + node}
}

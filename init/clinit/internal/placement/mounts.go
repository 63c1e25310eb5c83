// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/watch"
	"github.com/o2cb-go/o2cb/internal/problemcode"
)

// ownerMounts is the storage of the other node that has or last had a group. That is where the group's data is.
type ownerMounts struct {
	node   string
	report *member.Report // the last one that was merged
	mounts map[string]member.Mount
}

// trackOwnerMounts follows the reports of a group's owner. The mounts of a former owner are updated but not
// removed, because it unmounts them in each reboot.
func (p *Placement) trackOwnerMounts(name string) {
	o, view := &p.groups[name].ownerMounts, p.view.Groups[name]
	switch {
	case view.Owned || view.Holder == p.Node:
		*o = ownerMounts{}
	case view.Holder != "" && view.Holder != o.node:
		*o = ownerMounts{node: view.Holder, mounts: make(map[string]member.Mount)}
	}
	if r := p.view.Reports[o.node]; r != nil && r != o.report && !r.Unchecked {
		if view.Holder != "" {
			clear(o.mounts)
		}
		o.report = r
		maps.Copy(o.mounts, r.Mounts)
	}
}

// reportPolls is for how many polls after its join a node expects the reports of the others. An older daemon has none.
// A busy node can need most of that time for its checks.
const reportPolls = 60

// awaitsOwnerMounts reports whether this node has just joined, and cannot compare its mounts with the owner's yet. A
// failback could then stop the group in vain.
func (p *Placement) awaitsOwnerMounts(name string) bool {
	o := p.groups[name].ownerMounts
	unread := o.node != "" && len(o.mounts) == 0 // a report has none if its checks have timed out
	return unread && len(p.checks.Mounts) > 0 && p.Now().Sub(p.view.Joined) < reportPolls*p.PollInterval
}

// mountObstacle returns how this node's storage for a group differs from its owner's. The obstacle is Certain if the group
// would write to the wrong place. After any other difference, a start here is still better than none.
func (p *Placement) mountObstacle(name string) (first member.Obstacle) {
	g := p.groups[name]
	if g == nil || p.checks.Mounts == nil {
		return first
	}
	owner, on := g.ownerMounts.node, "on "+p.Node+", "
	needsAll, hasOwner := cltab.NeedsAllVolumes(p.Lines(name)), p.view.Groups[name].Holder != ""
	for _, path := range slices.Sorted(maps.Keys(g.ownerMounts.mounts)) {
		theirs := g.ownerMounts.mounts[path]
		own, mounted := p.checks.Mounts[path]
		watched := slices.ContainsFunc(p.machine.Mounts[name], func(m watch.Mount) bool { return m.Path == path }) ||
			slices.Contains(p.machine.VolumeFaults[name], watch.Fault{Kind: watch.Unmounted, Subject: path})
		if !watched && (!needsAll || !theirs.Fstab) {
			continue
		}
		sameUUID := own.UUID != "" && own.UUID == theirs.UUID
		o := member.Obstacle{Code: problemcode.VolumeDiffers, Subject: path,
			Fix: "on the wrong node, unmount " + path + ", correct /etc/fstab with UUID= for the volume, and mount it again"}
		switch otherVolume := own.IsOtherVolume(theirs.Source); {
		case !mounted && theirs.IsBind():
			o = member.Unmounted(path, p.Node)
		case otherVolume || sameUUID && own.Folder != theirs.Folder:
			o.What = fmt.Sprintf("%s is %s on %s, but %s on %s", path, own, p.Node, theirs, owner)
			// After a rename on one node, the others show the same folder as deleted.
			maybeRenamed := strings.HasSuffix(own.Folder, "//deleted") || strings.HasSuffix(theirs.Folder, "//deleted")
			// A bind mount that the group does not name may be meant to differ.
			wrongFolder := !needsAll && !maybeRenamed
			o.Certain = watched && (otherVolume || wrongFolder) && !p.IsGuest(name)
			if !hasOwner {
				o.Fix += "; if " + p.Node + " is right, type there: clinit clear " + name
			}
		// One of the two lists may be old. But on a shared disk, the node that has mounted last has seen the other.
		case sameUUID && hasOwner && hasNode(own.Absent, owner) && hasNode(theirs.Absent, p.Node):
			o.Code, o.Fix = problemcode.VolumeCopy, "unmount the copy now, connect its node to the shared disk, and reboot that node"
			o.What = fmt.Sprintf("%s and %s have two disks with the same UUID for %s", p.Node, owner, path)
		case sameUUID && own.ReadOnly && !theirs.ReadOnly:
			o.Code, o.Fix = "volume-mounted-read-only", on+"remove ro from /etc/fstab, unmount "+path+" and mount it again"
			o.What = fmt.Sprintf("%s is read-only on %s, but writable on %s", path, p.Node, owner)
		default:
			continue
		}
		if o.Certain {
			return o
		}
		first = cmp.Or(first, o)
	}
	return first
}

// wrongVolume describes the mount that forbids this node to take a group, or one that moves with it. It returns "" if there is none.
func (p *Placement) wrongVolume(name string) string {
	if g := p.groups[name]; g == nil || len(g.ownerMounts.mounts) == 0 {
		return ""
	}
	for _, other := range p.colocationSet(name) {
		if o := p.mountObstacle(other); o.Certain {
			return o.What
		}
	}
	return ""
}

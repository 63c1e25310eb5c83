// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// This file copies the mounts of a member to a node that is being added. Before the new node may mount a volume, it
// must show that it has the shared disk itself, and not a copy.

// inspectMounts stores in n.mounts the lines of fstab that the new machine gets. If the machine cannot mount a volume,
// that is a problem for a line that is mounted at boot. Any other line is skipped, with a task.
func (s *session) inspectMounts(ctx context.Context, m *members, n *newcomer, found *Problems) error {
	shared, err := call(ctx, m.own, machine.StepDescribe, s.r.cluster)
	if err != nil {
		return err
	}
	skip := func(target, reason string) {
		s.leave(n.node, fmt.Sprintf("%s is not copied from %s: %s. Add it to /etc/fstab if %s needs it.",
			target, m.own.name, reason, n.name))
	}
	for _, skipped := range shared.Skipped {
		skip(skipped.Target, skipped.Reason)
	}
	if shared.Heartbeats {
		s.leave(n.node, fmt.Sprintf("/etc/ocfs2/heartbeats is not copied from %s. Write it with the names that the disks have on %s.",
			m.own.name, n.name))
	}
	// Reading a disk takes seconds, so it is done once for each volume.
	disks := map[string]foundDisk{}
	for _, mount := range shared.Mounts {
		disk, seen := disks[mount.UUID]
		if !seen {
			if disk, err = findVolume(ctx, n.node, mount.UUID); err != nil {
				return err
			}
			disks[mount.UUID] = disk
		}
		if at, what, fix := s.checkShared(m, n, mount, disk); what != "" {
			if !mount.Line.Automatic(true) { // the machine works without it
				skip(mount.Line.Target, what)
			} else if !disk.reported {
				found.Add(at.name, what, fix)
				disk.reported = true
				disks[mount.UUID] = disk
			}
			continue
		}
		facts, err := call(ctx, n.node, machine.StepLook, machine.Question{Mount: mount.Line.Target})
		if err != nil {
			return err
		}
		n.facts.Disk, n.facts.Mount = disk.Disk, facts.Mount
		n.mounts = append(n.mounts, s.chooseMount(m, n, mount, disk.path, found))
	}
	return nil
}

// foundDisk is the disk on which the new machine has a volume.
type foundDisk struct {
	machine.Disk
	path     string
	reported bool // its problem is in the list already
}

// findVolume looks on a node for the disk with a volume. If the search fails, the reason is in the result's Error
// field, and is not returned as an error.
func findVolume(ctx context.Context, n *node, uuid string) (foundDisk, error) {
	path, err := call(ctx, n, machine.StepFind, uuid)
	if err != nil {
		return foundDisk{Disk: machine.Disk{Error: strings.TrimPrefix(err.Error(), n.name+": ")}}, nil
	}
	facts, err := call(ctx, n, machine.StepLook, machine.Question{Disk: path})
	return foundDisk{Disk: facts.Disk, path: path}, err
}

// checkShared returns what keeps the new machine from mounting a volume, and on which node. what is "" if nothing does.
func (s *session) checkShared(m *members, n *newcomer, mount machine.SharedMount, d foundDisk) (at *node, what, fix string) {
	lockedOut, remedy := n.lockedOut(d.path, d.Reservation)
	switch target := mount.Line.Target; {
	case mount.Slots <= len(m.all): // each member needs a slot, and so does the new node
		return m.own, fmt.Sprintf("the volume on %s has only %s", target, cli.Plural(mount.Slots, "slot")),
			fmt.Sprintf("unmount it on all nodes, then type: tunefs.ocfs2 -N %d %s", max(8, len(m.all)+1), mount.Disk)
	case d.Error != "":
		return n.node, d.Error, "see its disks: lsblk"
	case d.Volume == nil || d.Member != "":
		return n.node, fmt.Sprintf("%s shows the volume on %s, but belongs to another device: it has %s",
				d.path, target, strings.Join(d.Content, ", ")),
			"start the device that is built on it"
	case mount.Reserved && lockedOut != "":
		return n.node, lockedOut, remedy
	case d.Volume.Global:
		// With a global heartbeat, the volume itself has no heartbeats for the next cases to check.
	case len(unknownWriters(d.Volume, s.r.cluster, append(slices.Clone(m.all), n.node))) > 0:
		return n.node, fmt.Sprintf("an unknown node writes heartbeats to the volume on %s", target),
			"find that machine and switch it off: o2cb_ctl status"
	case mount.Line.Automatic(true) && !slices.Contains(d.Volume.Beating, m.own.number):
		return n.node, fmt.Sprintf("%s has a copy of the volume on %s: it does not show the heartbeat of %s",
			d.path, target, m.own.name), "connect the shared disk"
	}
	return nil, "", ""
}

// chooseMount returns how the new machine mounts a member's line of fstab. If the machine has a line for that mount
// point already, it keeps its own options. Conflicts are added to found.
func (s *session) chooseMount(m *members, n *newcomer, mount machine.SharedMount, disk string, found *Problems) machine.Mounting {
	line := mount.Line
	n.checkMountPoint(request{cluster: s.r.cluster, disk: disk, mount: line.Target, bind: line.IsBind()}, "", found)
	switch there := n.facts.Mount.Line; {
	case there == nil && line.NamesDevice() && disk != mount.Disk:
		found.Add(n.name, fmt.Sprintf("the options of %s name a device (%s), and the disk is %s there, not %s",
			line.Target, line.Options, disk, mount.Disk),
			"add the line to its /etc/fstab yourself, with the names that it uses")
	case there == nil:
		// The machine has no line yet, so it gets the member's line.
	case there.IsBind() && line.IsBind() && strings.TrimRight(there.Source, "/") != line.Source:
		found.Add(n.name, fmt.Sprintf("/etc/fstab mounts %s on %s, and on %s it mounts %s",
			there.Source, line.Target, m.own.name, line.Source), "remove that line")
	case there.Options != line.Options:
		s.leave(n.node, fmt.Sprintf("Its /etc/fstab keeps the options %s for %s. Compare them with the options on %s: %s",
			there.Options, line.Target, m.own.name, line.Options))
		line.Options = there.Options
	}
	return machine.Mounting{Disk: disk, UUID: mount.UUID, Path: line.Target, Like: &line}
}

func describeMount(l machine.Line) string {
	what := l.Target
	if l.IsBind() {
		what = l.Source + " on " + l.Target
	}
	if !l.Automatic(true) {
		return fmt.Sprintf("add %s (%s) to /etc/fstab, without mounting it", what, l.Options)
	}
	return fmt.Sprintf("mount %s (%s), now and at each boot", what, l.Options)
}

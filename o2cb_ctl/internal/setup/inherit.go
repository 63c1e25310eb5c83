// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/setup/machine"
)

// lookAtMounts chooses the lines of fstab for a new machine, and finds out whether it can mount them.
func (s *session) lookAtMounts(ctx context.Context, m *members, n *newcomer, found *problems) error {
	shared, err := call(ctx, m.own, machine.StepDescribe, s.r.cluster)
	if err != nil {
		return err
	}
	for _, skipped := range shared.Skipped {
		s.leave(n.node, fmt.Sprintf("%s is not copied from %s: %s. Add it to /etc/fstab if %s needs it.", skipped.Target, m.own.name, skipped.Reason, n.name))
	}
	if shared.Heartbeats {
		s.leave(n.node, fmt.Sprintf("/etc/ocfs2/heartbeats is not copied from %s. Write it with the names that the disks have on %s.", m.own.name, n.name))
	}
	// Reading a disk takes seconds, so it is done once for each volume. A volume that cannot be used has no path.
	paths, disks := map[string]string{}, map[string]machine.Disk{}
	for _, mount := range shared.Mounts {
		if _, seen := paths[mount.UUID]; !seen {
			if paths[mount.UUID], err = s.lookAtVolume(ctx, m, n, mount, found); err != nil {
				return err
			}
			disks[mount.UUID] = n.facts.Disk
		}
		if paths[mount.UUID] == "" {
			continue
		}
		facts, err := call(ctx, n.node, machine.StepLook, machine.Question{Mount: mount.Line.Target})
		if err != nil {
			return err
		}
		n.facts.Disk, n.facts.Mount = disks[mount.UUID], facts.Mount
		n.mounts = append(n.mounts, s.chooseMount(m, n, mount, paths[mount.UUID], found))
	}
	return nil
}

// lookAtVolume returns the disk on which the new machine has a volume, and reads that disk into its facts.
func (s *session) lookAtVolume(ctx context.Context, m *members, n *newcomer, mount machine.SharedMount, found *problems) (string, error) {
	target := mount.Line.Target
	if mount.Slots <= len(m.all) {
		found.add(m.own.name, fmt.Sprintf("the volume on %s can be mounted by %d nodes, and the cluster has as many", target, mount.Slots),
			fmt.Sprintf("unmount it on all nodes, then type: tunefs.ocfs2 -N %d %s", max(8, len(m.all)+1), mount.Disk))
		return "", nil
	}
	disk, err := call(ctx, n.node, machine.StepFind, mount.UUID)
	if err != nil {
		found.add(n.name, strings.TrimPrefix(err.Error(), n.name+": "), "see its disks: lsblk")
		return "", nil
	}
	facts, err := call(ctx, n.node, machine.StepLook, machine.Question{Disk: disk})
	if err != nil {
		return "", err
	}
	n.facts.Disk = facts.Disk
	switch d := facts.Disk; {
	case d.Error != "":
		found.add(n.name, d.Error, "see its disks: lsblk")
	case d.Volume == nil || d.Member != "":
		found.add(n.name, fmt.Sprintf("%s shows the volume on %s, but belongs to another device: it has %s", disk, target, strings.Join(d.Content, ", ")),
			"start the device that is built on it")
	case d.Volume.Global:
		return disk, nil
	case len(unknownWriters(d.Volume, s.r.cluster, append(slices.Clone(m.all), n.node))) > 0:
		found.add(n.name, fmt.Sprintf("an unknown node writes heartbeats to the volume on %s", target), "find that machine and switch it off: o2cb_ctl status")
	case mount.Line.Automatic() && !slices.Contains(d.Volume.Beating, m.own.number):
		found.add(n.name, fmt.Sprintf("%s has a copy of the volume on %s: it does not show the heartbeat of %s", disk, target, m.own.name), "connect the shared disk")
	default:
		return disk, nil
	}
	return "", nil
}

// chooseMount compares a member's line with what the new machine has at that mount point.
func (s *session) chooseMount(m *members, n *newcomer, mount machine.SharedMount, disk string, found *problems) machine.Mounting {
	line := mount.Line
	n.checkMountPoint(request{cluster: s.r.cluster, disk: disk, mount: line.Target, bind: line.IsBind()}, "", found)
	switch there := n.facts.Mount.Line; {
	case there == nil && line.NamesDevice() && disk != mount.Disk:
		found.add(n.name, fmt.Sprintf("the options of %s name a device (%s), and the disk is %s there, not %s", line.Target, line.Options, disk, mount.Disk),
			"add the line to its /etc/fstab yourself, with the names that it uses")
	case there == nil:
	case there.IsBind() && line.IsBind() && strings.TrimRight(there.Source, "/") != line.Source:
		found.add(n.name, fmt.Sprintf("/etc/fstab mounts %s on %s, and on %s it mounts %s", there.Source, line.Target, m.own.name, line.Source), "remove that line")
	case there.Options != line.Options:
		s.leave(n.node, fmt.Sprintf("Its /etc/fstab keeps the options %s for %s. Compare them with the options on %s: %s", there.Options, line.Target, m.own.name, line.Options))
		line.Options = there.Options
	}
	return machine.Mounting{Disk: disk, UUID: mount.UUID, Path: line.Target, Like: &line}
}

func describeMount(l machine.Line) string {
	what := l.Target
	if l.IsBind() {
		what = l.Source + " on " + l.Target
	}
	if !l.Automatic() {
		return fmt.Sprintf("add %s (%s) to /etc/fstab, without mounting it", what, l.Options)
	}
	return fmt.Sprintf("mount %s (%s), now and at each boot", what, l.Options)
}

// lookAtClinit chooses the member whose table and service the new machine copies. That is this machine, unless only
// another member uses clinit.
func (s *session) lookAtClinit(ctx context.Context, m *members, n *newcomer, found *problems) (err error) {
	if n.clinit, err = call(ctx, m.own, machine.StepLookAtClinit, struct{}{}); err != nil {
		return err
	}
	source := m.own
	var older []*node
	for _, member := range m.all {
		if member == m.own || n.clinit.Running {
			continue
		}
		if member.facts.Revision < machine.Revision {
			older = append(older, member)
			continue
		}
		c, err := call(ctx, member, machine.StepLookAtClinit, struct{}{})
		if err != nil {
			return err
		}
		if c.Running || c.Enabled && !n.clinit.Enabled {
			source, n.clinit = member, c
		}
	}
	if len(older) > 0 && !n.clinit.Running {
		s.leave(n.node, fmt.Sprintf("The older o2cb on %s does not report whether clinit runs there. If it does, type on %s:", strings.Join(namesOf(older), ", "), n.name),
			"scp -p "+older[0].name+":/etc/cltab /etc/cltab", "systemctl enable --now clinit")
	}
	if n.clinit.Table == "" {
		return nil
	}
	there, err := call(ctx, n.node, machine.StepLookAtClinit, struct{}{})
	if there.Table != "" && there.Table != n.clinit.Table {
		found.add(n.name, "has another /etc/cltab than "+source.name, "move that file away, or make the two files equal")
	}
	return err
}

func describeClinit(c machine.Clinit) string {
	does := fmt.Sprintf("get /etc/cltab (mode %04o)", uint32(c.Mode))
	switch {
	case c.Running && c.Enabled:
		return does + ", and start clinit, now and at each boot"
	case c.Running:
		return does + ", and start clinit now, but not at boot"
	case c.Enabled:
		return does + ", and start clinit at each boot"
	}
	return does
}

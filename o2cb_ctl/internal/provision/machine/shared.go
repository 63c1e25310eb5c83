// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file runs on a member when a node is added. It selects the lines of the member's fstab that the new node
// should get, and gives a reason for each mount of a volume that cannot be copied.

// Shared is what a member of the cluster mounts, and so what a new node needs.
type Shared struct {
	Mounts  []SharedMount // in the order of mounting
	Skipped []Skipped
	// Heartbeats reports whether the member starts heartbeats at boot that belong to no mount.
	Heartbeats bool
}

// SharedMount is a line of fstab for a volume of the cluster, or for a bind mount of one of its folders.
type SharedMount struct {
	Line       Line
	Disk, UUID string // of the volume
	Slots      int
	Reserved   bool // a node can write to the disk only with a key
}

// Skipped is a mount that a new node does not get.
type Skipped struct{ Target, Reason string }

// Describe returns the lines of fstab that use the volumes of a cluster. The mount table cannot replace them: it lacks
// the options that matter at boot, and it shows a bind mount like a mount of the whole volume.
func (m *Machine) Describe(ctx context.Context, cluster string) (s Shared, err error) {
	lines, err := m.fstab()
	if err != nil {
		return s, err
	}
	// First the volumes themselves. volumes includes the skipped ones. copied[i] is the line of s.Mounts[i].
	var volumes, copied []Line
	for _, l := range lines {
		if l.IsBind() {
			continue
		}
		mount, reason, err := m.describeVolume(ctx, cluster, l)
		if mount != nil && m.sharesTarget(lines, l) {
			reason = severalLines
		}
		switch {
		case err != nil:
			return s, err
		case reason != "":
			m.skip(&s, l.Target, reason)
			volumes = append(volumes, l)
		case mount != nil:
			mount.Reserved = m.readReservation(mount.Disk).Reserved
			s.Mounts = append(s.Mounts, *mount)
			volumes = append(volumes, l)
			copied = append(copied, l)
		}
	}
	// Then the bind mounts of their folders. holder is the line whose mount contains the source folder.
	for _, l := range m.binds(lines, volumes) {
		others := slices.DeleteFunc(slices.Clone(lines), func(other Line) bool { return other == l })
		holder, rest := m.holder(others, l.Source)
		i := slices.Index(copied, *holder)
		switch info, err := os.Stat(m.path(l.Source)); {
		case m.sharesTarget(lines, l):
			m.skip(&s, l.Target, severalLines)
		case i < 0 || l.Automatic(true) && !holder.Automatic(true):
			m.skip(&s, l.Target, "it is a bind mount that needs "+holder.Target)
		case l.Automatic(true) && (err != nil || !info.IsDir()):
			m.skip(&s, l.Target, "its source "+l.Source+" is not a folder")
		default:
			// The new node may lack a symbolic link that the source uses here.
			mount := s.Mounts[i]
			mount.Line = Line{
				Source:  filepath.Join(holder.Target, rest),
				Target:  l.Target,
				Type:    l.Type,
				Options: l.Options,
			}
			s.Mounts, copied = append(s.Mounts, mount), append(copied, l)
		}
	}
	s.Mounts = m.sortMounts(s.Mounts)
	text, _ := os.ReadFile(m.path("/etc/ocfs2/" + libo2cb.BootHeartbeats))
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		s.Heartbeats = s.Heartbeats || line != "" && line[0] != '#'
	}
	return s, m.describeRest(&s, lines, copied)
}

// skip records the first reason why a mount point is not copied.
func (m *Machine) skip(s *Shared, target, reason string) {
	if !slices.ContainsFunc(s.Skipped, func(s Skipped) bool { return m.real(s.Target) == m.real(target) }) {
		s.Skipped = append(s.Skipped, Skipped{target, reason})
	}
}

const severalLines = "/etc/fstab has several lines for it"

// sharesTarget reports whether a different line has the same mount point. A new node gets only one line for each, and
// the other line may restrict access, as remount,bind,ro does.
func (m *Machine) sharesTarget(lines []Line, l Line) bool {
	return slices.ContainsFunc(lines, func(other Line) bool {
		return other != l && m.real(other.Target) == m.real(l.Target)
	})
}

// sortMounts puts each mount after the mounts that contain its mount point or its source, as systemd does at boot.
func (m *Machine) sortMounts(pending []SharedMount) (sorted []SharedMount) {
	contains := func(outer Line, path string) bool {
		holder, _ := m.holder([]Line{outer}, path)
		return holder != nil
	}
	dependsOn := func(l, outer Line) bool {
		return contains(outer, l.Target) || (l.IsBind() && contains(outer, l.Source))
	}
	ready := func(mount SharedMount) bool {
		return !slices.ContainsFunc(pending, func(other SharedMount) bool {
			return other.Line != mount.Line && dependsOn(mount.Line, other.Line)
		})
	}
	for len(pending) > 0 {
		i := max(slices.IndexFunc(pending, ready), 0) // a cycle keeps its order
		sorted = append(sorted, pending[i])
		pending = slices.Delete(pending, i, i+1)
	}
	return sorted
}

// describeVolume returns the volume of a line, or the reason to skip the line. It returns neither for another file system.
func (m *Machine) describeVolume(ctx context.Context, cluster string, l Line) (_ *SharedMount, reason string, err error) {
	mounted, err := m.mountedOn(l.Target)
	isOCFS2 := l.Type == "ocfs2" || (mounted != nil && mounted.Type == "ocfs2") // the line's type may be "auto"
	if err != nil || !isOCFS2 {
		return nil, "", err
	}
	disk := m.device(ctx, l)
	switch {
	case mounted != nil && !m.isMountOf(mounted, disk):
		return nil, fmt.Sprintf("/etc/fstab names %s, but %s is mounted there", l.Source, mounted.Source), nil
	case disk == "":
		return nil, "its disk " + l.Source + " is absent", nil
	case mounted == nil && l.Automatic(true):
		// Only a heartbeat proves that the new node has this disk and not a copy.
		return nil, "it is not mounted", nil
	}
	v, err := volume.Open(m.path(disk))
	switch {
	case err != nil:
		return nil, err.Error(), nil
	case !belongs(v, cluster):
		return nil, "its volume does not belong to the cluster " + cluster, nil
	}
	l.Type = "ocfs2"
	return &SharedMount{Line: l, Disk: disk, UUID: v.UUID, Slots: v.MaxSlots}, "", nil
}

// belongs reports whether the nodes of a cluster can share a volume. A volume without a cluster name suits any O2CB
// cluster.
func belongs(v *volume.Volume, cluster string) bool {
	return v.Stack == "o2cb" && (v.ClusterName == "" || v.ClusterName == cluster)
}

// describeRest adds two kinds of mounts to s.Skipped: lines that mount another file system over a folder of a copied
// volume, and mounted volumes that have no line in fstab.
func (m *Machine) describeRest(s *Shared, lines, copied []Line) error {
	for _, l := range lines {
		if holder, _ := m.holder(copied, l.Target); holder != nil && !slices.Contains(copied, l) {
			m.skip(s, l.Target, "it mounts another file system over a folder of "+holder.Target)
		}
	}
	mounts, err := m.mounts()
	for _, mount := range mounts {
		if mount.Type == "ocfs2" && m.lineOf(copied, mount.Target) == nil {
			m.skip(s, mount.Target, "/etc/fstab has no line for it")
		}
	}
	return err
}

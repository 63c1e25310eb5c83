// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// compare is the advice when one name means different disks.
const compare = "compare the disks (lsblk -o NAME,SIZE,WWN,SERIAL), and use a name that is the same on all nodes (ls -l /dev/disk/by-id)"

// checkMountPoint looks at the folder and at its line in fstab. otherwise is the second way out of a conflict, or "".
func (n *node) checkMountPoint(r request, otherwise string, found *problems) {
	m, d := n.facts.Mount, n.facts.Disk
	add := func(fix, format string, args ...any) {
		if otherwise != "" {
			fix += ", or " + otherwise
		}
		found.add(n.name, fmt.Sprintf(format, args...), fix)
	}
	switch {
	case m.Error != "":
		found.add(n.name, m.Error, "correct that, so that "+r.mount+" can be a mount point in /etc/fstab")
	case m.Device != "" && (m.Type != "ocfs2" || !slices.Contains(d.Mounted, m.Real)):
		add("unmount it", "%s is mounted on %s", m.Device, r.mount)
	case m.Device == "" && m.Entries > 0:
		add("move them", "%s has %s, which the mount would hide", r.mount, cli.Plural(m.Entries, "file"))
	case m.Line == nil || r.bind && m.Line.IsBind():
	case r.bind || !slices.Contains(d.Listed, *m.Line) && d.Error == "":
		add("remove that line", "/etc/fstab mounts %s on %s", m.Line.Source, r.mount)
	case m.Line.Type != "ocfs2":
		found.add(n.name, fmt.Sprintf("/etc/fstab mounts %s as %s", m.Line.Source, m.Line.Type), "remove that line")
	}
}

// checkFstab finds the lines that would spoil the next boot. If a local file system is missing then, the machine stops in
// emergency mode, without sshd.
func (n *node) checkFstab(r request, found *problems) {
	own, d := n.facts.Mount.Line, n.facts.Disk
	if own != nil && own.Type == "ocfs2" && !own.Automatic(!n.facts.Mount.NoSystemd) {
		found.add(n.name, fmt.Sprintf("/etc/fstab has noauto for %s, so a boot would not mount it", r.mount), "remove that option, or the line")
	}
	if !n.needsVolume(r) {
		return
	}
	for _, l := range d.Listed {
		// The line of the mount point stays valid if it names the device. The UUID and the label are erased.
		if own == nil || l != *own || l.Type == "ocfs2" && l.NamesContent() {
			found.add(n.name, fmt.Sprintf("/etc/fstab mounts %s on %s, and that is %s: after the disk is erased, the next boot would fail", l.Source, l.Target, r.disk),
				"remove that line, or name another disk")
		}
	}
	for _, l := range d.Hidden {
		found.add(n.name, fmt.Sprintf("/etc/fstab mounts %s on %s, which is absent now and may be inside %s (%s)", l.Source, l.Target, r.disk, strings.Join(d.Content, ", ")),
			"remove that line, or name another disk")
	}
}

// isOurs reports whether the disk has a volume of this cluster already. A volume of Pacemaker counts, unless
// the command line says to erase it.
func (n *node) isOurs(r request) bool {
	v := n.facts.Disk.Volume
	return v != nil && (v.Cluster == r.cluster || v.Foreign && (r.erase == "" || r.onlyEmpty))
}

// needsVolume reports whether the disk has to be formatted.
func (n *node) needsVolume(r request) bool { return !n.isOurs(r) || !n.facts.Disk.Volume.Finished }

func (n *node) checkDisk(r request, nodes []*node, found *problems) {
	d, first := n.facts.Disk, nodes[0].facts.Disk
	switch {
	case d.Error != "":
		found.add(n.name, d.Error, "see its disks: lsblk")
		return
	case first.Error != "":
	case d.Size != first.Size:
		found.add(n.name, fmt.Sprintf("%s has %s, and on %s it has %s: it is another disk", r.disk, cli.Size(d.Size), nodes[0].name, cli.Size(first.Size)), compare)
	case d.Identity != "" && first.Identity != "" && d.Identity != first.Identity:
		found.add(n.name, fmt.Sprintf("%s is %s, and on %s it is %s: it is another disk", r.disk, d.Identity, nodes[0].name, first.Identity), compare)
	case n.isOurs(r) && nodes[0].isOurs(r) && d.Volume.UUID != first.Volume.UUID, n.isOurs(r) != nodes[0].isOurs(r):
		found.add(n.name, fmt.Sprintf("%s has another volume than on %s: it is another disk", r.disk, nodes[0].name), compare)
	}
	if d.ReadOnly {
		found.add(n.name, r.disk+" cannot be written to", "all nodes need to write to the disk")
	}
	switch ours := n.isOurs(r); {
	case len(d.Mounted) > 0 && !(ours && slices.Contains(d.Mounted, n.facts.Mount.Real)):
		found.add(n.name, fmt.Sprintf("%s is mounted on %s", r.disk, strings.Join(d.Mounted, ", ")), "name another disk, or unmount this one")
	case d.Multipath != "":
		found.add(n.name, fmt.Sprintf("%s is on one path of the multipath device %s", r.disk, d.Multipath), "name that device, or a partition of it")
	case len(d.UsedBy) > 0:
		found.add(n.name, fmt.Sprintf("%s is used by %s", r.disk, strings.Join(d.UsedBy, ", ")), "name another disk; lsblk "+r.disk+" shows what is on it")
	case d.Busy && !ours:
		found.add(n.name, "a program uses "+r.disk, "see which: fuser -v "+r.disk)
	case d.Member != "":
		// Its content may look like a volume. And the device above it may be active on another machine.
		found.add(n.name, fmt.Sprintf("%s is part of a RAID or of another device (%s)", r.disk, d.Member),
			"name the device that is built on it, or another disk; if no machine uses it, type: "+n.wipeCommand(r.disk))
	case d.InUse != "":
		found.add(n.name, fmt.Sprintf("%s has %s: %s", r.disk, strings.Join(d.Content, ", "), d.InUse), "unmount it there; if no machine uses it, type: "+n.wipeCommand(r.disk))
	case r.onlyEmpty && n.needsVolume(r) && !d.IsEmpty(r.cluster):
		has := content(n)
		if d.Volume == nil && len(d.Content) == 0 {
			has = "it has data of an unknown kind"
		}
		found.add(n.name, fmt.Sprintf("%s is not empty (%s)", r.disk, has),
			fmt.Sprintf("name another disk; if no machine needs its data, type on one node: %s && dd if=/dev/zero of=%s bs=1M count=1 conv=fsync", n.wipeCommand(r.disk), r.disk))
	case d.Volume != nil:
		n.checkVolume(r, nodes, found)
	}
}

func (n *node) checkVolume(r request, nodes []*node, found *problems) {
	v := n.facts.Disk.Volume
	writers := v.Beating
	if n.isOurs(r) {
		writers = unknownWriters(v, r.cluster, slices.Concat(nodes, r.absent))
	}
	switch {
	case len(writers) > 0:
		found.add(n.name, fmt.Sprintf("%s has the volume %q of the cluster %s, and node %d there uses it now", r.disk, v.Label, cli.Dash(v.Cluster), writers[0]),
			"name another disk")
	case n.needsVolume(r) && v.Occupied:
		found.add(n.name, fmt.Sprintf("%s has the volume %q of the cluster %s: %s", r.disk, v.Label, cli.Dash(v.Cluster), machine.Unclean),
			"unmount it there; if no machine uses it, type: "+n.wipeCommand(r.disk))
	case n.isOurs(r) && v.Foreign:
		if v.Occupied {
			found.add(n.name, r.disk+" has a volume of Pacemaker: "+machine.Unclean, "unmount it on all nodes; after a crash, let Pacemaker mount and unmount it once")
		}
	case n.isOurs(r) && v.Finished && v.Global:
		found.add(n.name, r.disk+" has a volume for a global heartbeat", "add it by hand: man o2cb_ctl, heartbeat")
	case n.isOurs(r) && v.Finished && v.Slots < len(nodes):
		found.add(n.name, fmt.Sprintf("the volume on %s has only %s", r.disk, cli.Plural(v.Slots, "slot")),
			fmt.Sprintf("unmount it on all nodes, then type: tunefs.ocfs2 -N %d %s", max(8, len(nodes)), r.disk))
	}
}

// unknownWriters returns the numbers that write heartbeats to a volume, and belong to no node that is online.
func unknownWriters(v *machine.Volume, cluster string, nodes []*node) []int {
	return slices.DeleteFunc(slices.Clone(v.Beating), func(number int) bool {
		return slices.ContainsFunc(nodes, func(n *node) bool { return n.number == number && slices.Contains(n.facts.Online, cluster) })
	})
}

// SPDX-License-Identifier: Apache-2.0

package joinwait

// This file finds the listed volumes. It reads no disk, so a mount can use it.

import (
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hblist"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// listed is a line of fstab or of the list of heartbeats.
type listed struct {
	name string // for messages
	fix  string // the command that starts the heartbeat

	device      string // the path of its disk, or ""; udev may not have made that link
	uuid, label string // set if the line names the volume in that way
}

// listVolumes returns the listed volumes of the machine at root. A file that cannot be read lists none.
func listVolumes(root string) (all []listed) {
	text, _ := fstab.Read(root)
	for _, line := range fstab.Parse(text) {
		if !line.IsVolume() {
			continue
		}
		l := listed{name: line.Target, fix: "mount " + shellword.Quote(line.Target), device: line.Device()}
		switch tag, value := line.Tag(); tag {
		case "UUID":
			l.uuid = strings.ToUpper(strings.ReplaceAll(value, "-", ""))
		case "LABEL":
			l.label = value
		}
		all = append(all, l)
	}

	text, _ = hblist.Read(rootpath.Join(root, "/etc/ocfs2/"+hblist.Name))
	for _, e := range hblist.Parse(text) {
		if e.Err != nil {
			continue
		}
		name := e.Device + e.UUID
		all = append(all, listed{name: name, fix: "o2cb_ctl heartbeat start " + shellword.Quote(name), device: e.Device, uuid: e.UUID})
	}
	return all
}

// isTagged reports whether the line names its volume by UUID or label.
func (l listed) isTagged() bool { return l.uuid != "" || l.label != "" }

// hasTagOf reports whether the line has the UUID or the label of v.
func (l listed) hasTagOf(v *volume.Volume) bool {
	return l.uuid == v.UUID || l.label != "" && l.label == v.Label
}

// runsIn reports whether the volume is known to be one of the regions.
func (l listed) runsIn(regions []cluster.Region) bool {
	device := ""
	if l.device != "" {
		device, _ = blockdev.ByPath(l.device).LinkedName()
	}
	return slices.ContainsFunc(regions, func(r cluster.Region) bool {
		return r.Name == l.uuid || device != "" && r.Device == device
	})
}

// resolveCached is RESOLVE_CACHED of openat2(2), since Linux 5.12.
const resolveCached = 0x20

// isHeldByTool reports whether a tool such as fsck.ocfs2 has locked the volume of a region. It does so in a directory of
// /dlm with the region's name.
func isHeldByTool(root string, r cluster.Region) bool {
	// An ordinary lookup would block while another process joins a domain. Each existing domain is in the kernel's cache.
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: resolveCached}
	fd, err := unix.Openat2(unix.AT_FDCWD, filepath.Join(root, "dlm", r.Name), &how)
	if err != nil {
		return false
	}
	_ = unix.Close(fd)
	return true
}

// hasIdleVolume reports whether a listed volume may be none of the regions. The region of a tool does not count,
// because it stops without a check.
func hasIdleVolume(root string, regions []cluster.Region) bool {
	regions = slices.DeleteFunc(slices.Clone(regions), func(r cluster.Region) bool { return isHeldByTool(root, r) })
	return slices.ContainsFunc(listVolumes(root), func(l listed) bool { return !l.runsIn(regions) })
}

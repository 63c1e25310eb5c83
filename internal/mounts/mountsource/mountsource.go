// SPDX-License-Identifier: Apache-2.0

// Package mountsource tells which storage is behind a mount point, so that nodes can compare it. Equal paths and equal
// device names do not prove equal volumes. It reads no volume and no disk.
package mountsource

import (
	"regexp"
	"slices"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// The values of Setting in a peers.Difference about a mount point.
const (
	SettingVolume = "volume"      // another volume, or another folder of it
	SettingDisk   = "volume_disk" // the same UUID on two disks
)

// Source is what is mounted on a path. The zero Source is unknown. Other versions read its JSON.
type Source struct {
	UUID     string `json:",omitempty"` // of an OCFS2 volume, if it is known
	Folder   string `json:",omitempty"` // the mounted folder of an OCFS2 volume; "/" for all of it
	Local    string `json:",omitempty"` // the type of a file system that nodes cannot share
	ReadOnly bool   `json:",omitempty"`
	Fstab    bool   `json:",omitempty"` // fstab mounts it at boot
}

// IsOtherVolume reports whether one source is an OCFS2 volume, and the other is known to be something else.
func (s Source) IsOtherVolume(other Source) bool {
	known := func(s Source) bool { return s.UUID != "" || s.Local != "" }
	return known(s) && known(other) && s.UUID != other.UUID
}

// IsBind reports whether only a part of a volume is mounted.
func (s Source) IsBind() bool { return s.Folder != "" && s.Folder != "/" }

// String describes a known source.
func (s Source) String() string {
	switch {
	case s.Local != "":
		return "a local " + s.Local + " file system"
	case s.IsBind():
		return "the folder " + s.Folder + " of volume " + s.UUID
	}
	return "volume " + s.UUID
}

// Machine is the node whose mounts are read.
type Machine struct {
	Root    string
	Node    string
	Systemd bool
	// UUID returns the UUID of the volume on a device such as "sdb1", or "". It must not ask udev, which does not
	// notice a mkfs on another node.
	UUID func(device string) string
}

// Read returns the sources of the OCFS2 mounts that fstab makes at boot, and of any mount on the given paths. The keys have
// no symbolic links. A folder that has the node's name in its path is meant to differ, so its source is unknown.
func (m Machine) Read(paths ...string) map[string]Source {
	table, _ := procfs.New(m.Root).Here() // after an error nothing is known
	mayHang := slices.DeleteFunc(slices.Clone(table), isLocal)
	// Of several mounts on one path, the last one hides the others.
	top := make(map[string]procfs.Mount)
	for _, mount := range table {
		top[mount.Target] = mount
	}
	sources := make(map[string]Source)
	text, _ := fstab.Read(m.Root) // without it, nothing is mounted at boot
	for _, l := range fstab.Parse(text) {
		if l.Automatic(m.Systemd) && (l.MayBeOCFS2() || l.IsBind()) {
			if mount := top[fstab.Resolve(m.Root, l.Target, mayHang)]; mount.Type == "ocfs2" {
				s := m.source(mount)
				s.Fstab = true
				sources[mount.Target] = s
			}
		}
	}
	for _, path := range paths {
		if mount, found := top[fstab.Resolve(m.Root, path, mayHang)]; found && !sources[mount.Target].Fstab {
			sources[mount.Target] = m.source(mount)
		}
	}
	return sources
}

// source describes a mount. The result is unknown for a type that may be shared, and for a folder with this node's
// name.
func (m Machine) source(mount procfs.Mount) Source {
	switch {
	case isLocal(mount):
		return Source{Local: mount.Type}
	case mount.Type != "ocfs2", hasWord(mount.Root, m.Node):
		return Source{}
	}
	s := Source{Folder: mount.Root, ReadOnly: mount.ReadOnly}
	if device, err := blockdev.ByNumber(m.Root, mount.Device).LinkedName(); err == nil {
		s.UUID = m.UUID(device)
	}
	return s
}

// hasWord reports whether a path contains a name, in any case, with no letter or digit next to it.
func hasWord(path, name string) bool {
	found, _ := regexp.MatchString(`(?i)(^|[^a-z0-9])`+regexp.QuoteMeta(name)+`($|[^a-z0-9])`, path)
	return found
}

// isLocal is false for types such as nfs, overlay and fuse, which may show the files of a volume.
func isLocal(m procfs.Mount) bool {
	return slices.Contains([]string{"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "tmpfs"}, m.Type)
}

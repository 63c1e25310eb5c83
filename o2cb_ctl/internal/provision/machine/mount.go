// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// MountPoint is the folder where the volume is to be mounted.
type MountPoint struct {
	Error   string // why it cannot be used; "": it can
	Real    string // its path without symbolic links
	Device  string // the device that is mounted there; "": none
	Type    string // the type of the mounted file system
	Entries int    // how many files the folder has, which a mount would hide
	Line    *Line  // its line in fstab; nil: none
	// NoSystemd says that the x-systemd options of Line have no effect.
	NoSystemd bool `json:",omitempty"`
	// Fstab and FstabType repeat the source and the type of Line for callers of revision 0.
	Fstab, FstabType string
}

// inspectMountPoint describes a folder and its line in fstab. If there is no line yet, it also checks that fstab can
// be written.
func (m *Machine) inspectMountPoint(path string) (MountPoint, error) {
	p := MountPoint{Real: m.real(path), NoSystemd: !m.hasSystemd()}
	mount, err := m.topMount(path)
	if err != nil {
		return p, err
	}
	if mount == nil || mount.Type != autofs { // reading the folder would trigger the automount
		entries, err := os.ReadDir(m.path(path))
		if errors.Is(err, fs.ErrNotExist) {
			err = m.checkLinks(path)
		}
		if err != nil {
			p.Error = err.Error()
		}
		p.Entries = len(entries)
		if mount != nil {
			p.Device, p.Type = mount.Source, mount.Type
		}
	}
	lines, err := m.fstab()
	p.Line = m.lineOf(lines, path)
	if p.Line != nil {
		p.Fstab, p.FstabType = p.Line.Source, p.Line.Type
	} else if err := textfile.Rehearse(m.path(fstab.Path)); err != nil {
		p.Error = cmp.Or(p.Error, err.Error())
	}
	return p, err
}

// checkLinks finds a dangling symbolic link in a path. No folder can be made in its place.
func (m *Machine) checkLinks(path string) error {
	for ; !m.has(path) && path != filepath.Dir(path); path = filepath.Dir(path) {
		if target, err := os.Readlink(m.path(path)); err == nil {
			return fmt.Errorf("%s is a symbolic link to %s, which does not exist", path, target)
		}
	}
	return nil
}

// defaultOptions has barrier=1 for the mount.ocfs2 of ocfs2-tools, which does not add it.
const defaultOptions = "_netdev,barrier=1"

// Mounting is a volume, or a folder of one, that gets a line in fstab and is mounted.
type Mounting struct {
	Disk, UUID, Path string
	// Like is the line of another node. Without it the line has the volume's UUID and defaultOptions.
	Like *Line
}

// Mount mounts a volume and adds it to fstab. An existing line for the mount point stays, and its options apply. The
// line is written last, so that the next boot does not mount what was refused here.
func (m *Machine) Mount(ctx context.Context, w Mounting) error {
	v, err := volume.Open(m.path(w.Disk))
	if err != nil {
		return err
	}
	if v.UUID != w.UUID {
		return fmt.Errorf("%s has the volume %s here, not %s: it is another disk", w.Disk, v.UUID, w.UUID)
	}
	line, err := m.chooseLine(ctx, w)
	if err != nil {
		return err
	}
	mounted, err := m.mountedOn(w.Path)
	if err != nil {
		return err
	}
	switch {
	case mounted == nil && line.Automatic(true):
		err = m.mount(ctx, w.Disk, line)
	// The line is not mounted at boot, so it is not mounted now either. It only needs its folder.
	case mounted == nil:
		err = smallfile.MakeDirectories(m.path(w.Path))
	case !m.isMountOf(mounted, w.Disk) || line.IsBind() && !m.sameFolder(line.Source, w.Path):
		err = fmt.Errorf("something other than %s is mounted on %s; unmount it", line.Source, w.Path)
	}
	if err != nil {
		return err
	}
	if err := m.addToFstab(ctx, line); err != nil || !line.Automatic(true) {
		return err
	}
	// Check the result, because systemd unmounts a disk that udev does not know.
	if mounted, err = m.mountedOn(w.Path); err != nil {
		return err
	}
	if mounted == nil || !m.isMountOf(mounted, w.Disk) {
		return fmt.Errorf("%s is not mounted on %s; to see what is: findmnt %[2]s", w.Disk, w.Path)
	}
	if m.root == "/" { // the first status on another node can then compare the two
		_, _ = m.manager().Publish(ctx, child.PeerOptions())
	}
	return m.Label(ctx, Labeling{Path: w.Path})
}

func (m *Machine) sameFolder(a, b string) bool {
	first, _ := os.Stat(m.path(a))
	second, _ := os.Stat(m.path(b))
	return os.SameFile(first, second) // false if one is nil
}

// chooseLine returns the line for fstab: the existing line of the mount point, or else that of the other node, or
// else a new one. It fails if that line would not mount w.Disk at the next boot.
func (m *Machine) chooseLine(ctx context.Context, w Mounting) (Line, error) {
	lines, err := m.fstab()
	if err != nil {
		return Line{}, err
	}
	existing := m.lineOf(lines, w.Path)
	line := *cmp.Or(existing, w.Like, &Line{
		Source:  uuidSource(w.UUID),
		Target:  w.Path,
		Type:    "ocfs2",
		Options: defaultOptions,
	})
	if line.IsBind() {
		return line, nil
	}
	if err := m.dropCache(w.Disk); err != nil {
		return line, err
	}
	m.tellUdev(ctx, w.Disk)
	found := m.device(ctx, line)
	if existing == nil && w.Like != nil && !m.sameDisk(found, w.Disk) { // the disk has another name here
		line.Source = uuidSource(w.UUID)
		found = m.device(ctx, line)
	}
	if !m.sameDisk(found, w.Disk) {
		wrong := line.Source
		line.Source = w.Disk
		return line, fmt.Errorf("at boot %s would mean %s, not %s; use this line in /etc/fstab: %s",
			wrong, cmp.Or(found, "no disk"), w.Disk, line)
	}
	return line, nil
}

// mount runs mount(8) for a line that need not be in fstab yet.
func (m *Machine) mount(ctx context.Context, disk string, l Line) error {
	source := l.Source
	if !l.IsBind() {
		// A mount replays the journals of all nodes that it takes for dead. admit checks first that this is safe,
		// which the mount.ocfs2 of ocfs2-tools does not do.
		if err := m.admit(ctx, m.path(disk)); err != nil {
			return fmt.Errorf("%s was not mounted: %w", l.Target, err)
		}
		source = disk
	}
	if err := smallfile.MakeDirectories(m.path(l.Target)); err != nil {
		return err
	}
	// mount(8) passes nofail to its helper, and the mount.ocfs2 of ocfs2-tools does not know it.
	options := slices.DeleteFunc(l.OptionList(), func(option string) bool { return option == "nofail" })
	return m.run(ctx, "mount", "-t", l.Type, "-o",
		cmp.Or(strings.Join(options, ","), "defaults"), m.path(source), m.path(l.Target))
}

// tellUdev has udev look at a disk again: it sees only what its own machine writes, and systemd waits
// for a UUID that udev knows. mount(8) finds the volume without it, so a failure does no harm.
func (m *Machine) tellUdev(ctx context.Context, disk string) {
	if !m.has("/run/udev/control") {
		return // udev does not run, and would never answer
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	_ = m.run(ctx, "udevadm", "trigger", "--action=change", "--settle", m.path(disk))
}

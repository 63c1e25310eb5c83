// SPDX-License-Identifier: Apache-2.0

// Package copies finds the volumes that are on more than one disk of this machine.
//
// The rule is that a UUID or a label must lead all nodes to the same disk. A block copy of a volume, such as a snapshot
// or a backup, has the UUID and the label of its original, and udev links them to either disk. Nodes that mount
// different disks do not see each other, so writes are lost and a lock has two holders.
//
// A device is a block device of the kernel. A disk is the storage behind it, and can have several devices: the paths of
// multipath, for example. Those are no copies, and a mistake about that would keep a healthy node from mounting.
package copies

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const (
	// minSize is below the size of any volume. It leaves out floppy drives, which log an error for each read.
	minSize = 2 << 20
	// maxReads limits the threads on a machine with thousands of disks. It is high because a hung read keeps its thread.
	maxReads = 256
)

// Device is a device that holds a volume of the stack o2cb.
type Device struct {
	Name  string // the kernel's name, such as dm-3
	Path  string // such as /dev/mapper/data
	UUID  string // as in [volume.Volume]
	Label []byte // not a string, because JSON cannot carry one that is not UTF-8
}

// Matches reports whether the device has the UUID or the label by which a line names its volume.
func (d Device) Matches(l fstab.Line) bool {
	switch tag, value := l.Tag(); tag {
	case "UUID":
		return d.UUID == libo2cb.RegionTarget(value).Region
	case "LABEL":
		return string(d.Label) == value
	}
	return false
}

// Search reads the devices of a machine.
type Search struct {
	Root string
	// Quiet ends the search when no device has answered for that long.
	Quiet time.Duration
	// Read returns the volume on the device with a kernel's name. It may hang, so run the search in a child process.
	Read func(ctx context.Context, name string) (*volume.Volume, error)
}

// Devices returns the devices from which a volume can be mounted, in the order of their names.
func (s Search) Devices(ctx context.Context) ([]Device, error) {
	names, err := s.candidates(ctx)
	if err != nil {
		return nil, err
	}
	answers := s.readAll(ctx, names)
	var found []Device
	for _, name := range names {
		a, answered := answers[name]
		switch {
		case !answered, errors.Is(a.err, fs.ErrPermission):
			// Without this, a node would mount a fast copy while the original is slow.
			if d, known := s.askUdev(name); known {
				found = append(found, d)
			}
		case a.err != nil:
			// It has no volume, or the storage has taken it away.
		case a.volume.Owner == "" && a.volume.Stack == stack.Label:
			found = append(found, Device{Name: name, Path: a.volume.Device, UUID: a.volume.UUID, Label: []byte(a.volume.Label)})
		}
	}
	return found, ctx.Err()
}

// candidates returns the names of the devices that a mount could use. The others are not read, which spares the
// passive paths of multipath and the disks of other file systems.
func (s Search) candidates(ctx context.Context) ([]string, error) {
	devices, err := blockdev.List(s.Root)
	if err != nil {
		return nil, err
	}
	mounts, _ := procfs.New(s.Root).Here() // after an error, more devices are read
	foreign := map[string]bool{}
	for _, m := range mounts {
		foreign[m.Device] = m.Type != "ocfs2"
	}
	var names []string
	for _, d := range devices {
		number := d.Number()
		if number != "" && !foreign[number] && d.Size() >= minSize && !IsComponent(d) {
			names = append(names, d.Name())
		}
	}
	return names, ctx.Err()
}

// IsComponent reports whether another device is built on d, such as a multipath map, DRBD or a RAID. The kernel
// then refuses to mount d.
func IsComponent(d blockdev.Device) bool {
	return len(d.Holders()) > 0 || len(d.Disk().Holders()) > 0
}

// answer is the result of reading one device.
type answer struct {
	name   string
	volume *volume.Volume
	err    error
}

// readAll returns the answers of the devices by name. A device that hangs has none.
func (s Search) readAll(ctx context.Context, names []string) map[string]answer {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	waiting := make(chan string, len(names))
	for _, name := range names {
		waiting <- name
	}
	close(waiting)
	results := make(chan answer, len(names))
	for range min(len(names), maxReads) {
		go func() {
			for name := range waiting {
				v, err := s.Read(ctx, name)
				results <- answer{name, v, err}
			}
		}()
	}
	answers := map[string]answer{}
	for range names {
		select {
		case a := <-results:
			answers[a.name] = a
		case <-time.After(s.Quiet):
			return answers
		case <-ctx.Done():
			return answers
		}
	}
	return answers
}

// askUdev returns what udev has last read from a device. That can be out of date, because udev does not notice the
// writes of other machines.
func (s Search) askUdev(name string) (d Device, known bool) {
	number := blockdev.ByName(s.Root, name).Number()
	text, _ := os.ReadFile(filepath.Join(s.Root, "run/udev/data", "b"+number)) // without udev, nothing is known
	lines := strings.Split(string(text), "\n")
	if !slices.Contains(lines, "E:ID_FS_TYPE=ocfs2") {
		return d, false
	}
	d.Name = name
	d.Path = "/dev/" + name
	if path, err := volume.Node(s.Root, name); err == nil {
		d.Path = path
	}
	for _, line := range lines {
		if uuid, is := strings.CutPrefix(line, "E:ID_FS_UUID="); is {
			d.UUID = libo2cb.RegionTarget(uuid).Region
		}
		if link, is := strings.CutPrefix(line, "E:ID_FS_LABEL_ENC="); is {
			_, label := fstab.Line{Source: "/dev/disk/by-label/" + link}.Tag()
			d.Label = []byte(label)
		}
	}
	return d, d.UUID != ""
}

// Of returns one device for each other disk that has the volume of d. all is the result of [Search.Devices].
func Of(root string, d Device, all []Device) []Device {
	disks := []Device{d}
	for _, other := range all {
		isKnown := func(known Device) bool { return SameDisk(root, known.Name, other.Name) }
		if other.UUID == d.UUID && !slices.ContainsFunc(disks, isKnown) {
			disks = append(disks, other)
		}
	}
	return disks[1:]
}

// Paths lists the paths of devices for a message.
func Paths(devices []Device) string {
	var paths []string
	for _, d := range devices {
		paths = append(paths, d.Path)
	}
	return strings.Join(paths, " and ")
}

// Fix is the way out for a volume that is on several disks.
const Fix = "remove the copy from this machine, or write the device of the volume into /etc/fstab, " +
	"or type tunefs.ocfs2 --cloned-volume COPY while no node has the copy mounted, and then udevadm trigger --settle on each node; " +
	"never give tunefs.ocfs2 a second path to the volume's own disk, because it would damage the volume"

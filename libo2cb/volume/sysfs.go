// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// blockDevice holds the attributes of one block device in sysfs.
type blockDevice struct {
	name      string // kernel's name, below /sys/class/block
	number    uint64 // device number as in st_rdev
	sectors   uint64 // size in 512-byte sectors; 0 without medium
	node      string // path below /dev that devtmpfs gives it
	dmName    string // device-mapper's name, if it is one
	suspended bool   // device-mapper: reads would wait until it is resumed
	parent    string // the whole disk, if this is a partition
	readOnly  bool
	start     uint64   // of a partition on its disk, in bytes
	backing   string   // loop: the path of the backing file or device
	offset    uint64   // loop: the offset in the backing file, in bytes
	cached    bool     // loop: writes go through this node's page cache
	holders   []string // the devices directly above it
	slaves    []string // the devices directly below it
}

// machine is all block devices by kernel name.
type machine struct {
	root     string
	devices  map[string]*blockDevice
	stat     func(path string) (rdev uint64, err error)
	deviceOf func(path string) (dev uint64, err error) // the device whose file system a file is on
}

// list reads all block devices of the machine below root. It skips hidden devices, such as the paths of NVMe multipath,
// which have no number and cannot be opened.
func list(root string) (*machine, error) {
	entries, err := blockdev.List(root)
	if err != nil && !procfs.New(root).Image() {
		return nil, &Error{
			Op:    "list block devices in",
			Path:  filepath.Join(root, blockdev.ClassDir),
			Block: NoBlock,
			Err:   err,
		}
	}
	m := &machine{root: root, devices: map[string]*blockDevice{}, stat: statBlock, deviceOf: statDevice}
	for _, entry := range entries {
		if d, ok := describe(entry); ok {
			m.devices[d.name] = d
		}
	}
	return m, nil
}

// backingDevice returns the block device behind a loop device. It returns nil unless d is a loop device with one.
func (m *machine) backingDevice(d *blockDevice) *blockDevice {
	if d.backing == "" {
		return nil
	}
	number, err := m.stat(filepath.Join(m.root, d.backing))
	if err != nil {
		return nil
	}
	below := m.numbered(number)
	if below == nil || d.offset == 0 {
		return below
	}
	for _, part := range m.devices { // prefer the partition that begins at the loop device's offset
		if part.parent == below.name && part.start == d.offset {
			return part
		}
	}
	return below
}

// hostDevice returns the block device whose file system holds the backing file of a loop device, or nil.
func (m *machine) hostDevice(d *blockDevice) *blockDevice {
	if d.backing == "" {
		return nil
	}
	number, err := m.deviceOf(filepath.Join(m.root, d.backing))
	if err != nil {
		return nil
	}
	return m.numbered(number)
}

// describe reads the attributes of one device. It returns false for a device without a number.
func describe(at blockdev.Device) (*blockDevice, bool) {
	d, ok := describeNames(at)
	if !ok {
		return nil, false
	}
	d.sectors = at.Uint("size")
	d.suspended = at.Attribute("dm/suspended") == "1"
	d.readOnly = at.ReadOnly()
	d.start = at.Uint("start") * blockdev.Sector
	d.backing = at.Attribute("loop/backing_file")
	d.offset = at.Uint("loop/offset")
	d.holders = blockdev.Names(at.Holders())
	d.slaves = blockdev.Names(at.Slaves())
	d.cached = d.backing != "" && at.Attribute("loop/dio") == "0"
	if at.IsPartition() {
		d.parent, _ = at.DiskName()
	}
	return d, true
}

// describeNames is like describe, but reads only what is needed to find the device in /dev.
func describeNames(at blockdev.Device) (*blockDevice, bool) {
	number, ok := parseNumber(at.Number())
	if !ok {
		return nil, false
	}
	return &blockDevice{name: at.Name(), number: number, node: devName(at.Attribute("uevent")), dmName: at.MapperName()}, true
}

// devName finds DEVNAME=… in a uevent file: the path below /dev.
func devName(uevent string) string {
	for line := range strings.Lines(uevent) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "DEVNAME="); ok && filepath.IsLocal(name) {
			return name
		}
	}
	return ""
}

// parseNumber reads "MAJOR:MINOR".
func parseNumber(s string) (uint64, bool) {
	major, minor, ok := strings.Cut(s, ":")
	if !ok {
		return 0, false
	}
	a, err1 := strconv.ParseUint(major, 10, 32)
	b, err2 := strconv.ParseUint(minor, 10, 32)
	return unix.Mkdev(uint32(a), uint32(b)), err1 == nil && err2 == nil
}

// Node returns the path in /dev for the kernel's name of a block device, such as "sda1" or "dm-0",
// on the machine at root. It opens no device.
func Node(root, name string) (string, error) { return node(root, name, statBlock) }

func node(root, name string, stat func(path string) (rdev uint64, err error)) (string, error) {
	if name == "" || name == ".." { // any other name is an entry of sysfs, even with a slash
		return "", fmt.Errorf("the name %q: %w", name, unix.EINVAL)
	}
	d, ok := describeNames(blockdev.ByName(root, name))
	if !ok {
		return "", unix.ENOENT
	}
	return (&machine{root: root, stat: stat}).path(d)
}

// path returns a device node for d. It prefers the name in /dev/mapper, then that of devtmpfs, and then searches /dev.
func (m *machine) path(d *blockDevice) (string, error) {
	dev := filepath.Join(m.root, "dev")
	var candidates []string
	if d.dmName != "" && filepath.IsLocal(d.dmName) {
		candidates = append(candidates, filepath.Join(dev, "mapper", d.dmName))
	}
	if d.node != "" {
		candidates = append(candidates, filepath.Join(dev, d.node))
	}
	for _, path := range candidates {
		if rdev, err := m.stat(path); err == nil && rdev == d.number {
			return path, nil
		}
	}
	return m.search(dev, d)
}

// search walks dev for a node with the number of d.
func (m *machine) search(dev string, d *blockDevice) (string, error) {
	var found string
	// Errors are ignored: the nodes in unreadable directories are skipped.
	_ = filepath.WalkDir(dev, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil
		}
		if rdev, err := m.stat(path); err == nil && rdev == d.number {
			found = path
			return filepath.SkipAll
		}
		return nil
	})
	if found == "" {
		return "", &Error{
			Op:    "find a node for",
			Path:  d.name,
			Block: NoBlock,
			Found: "none below " + dev,
			Err:   unix.ENOENT,
		}
	}
	return found, nil
}

// statBlock returns the device number of a block device node.
func statBlock(path string) (uint64, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return 0, err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFBLK {
		return 0, unix.ENOTBLK
	}
	return uint64(st.Rdev), nil
}

func statDevice(path string) (uint64, error) {
	var st unix.Stat_t
	err := unix.Stat(path, &st)
	return uint64(st.Dev), err
}

// above returns all devices that are built on d or on its whole disk, the
// nearest first: multipath on its paths, RAID on its members, their partitions.
func (m *machine) above(d *blockDevice) []*blockDevice {
	var found []*blockDevice
	seen := map[string]bool{d.name: true}
	add := func(names []string) {
		for _, name := range names {
			if up := m.devices[name]; up != nil && !seen[name] {
				seen[name] = true
				found = append(found, up)
			}
		}
	}
	add(d.holders)
	if whole := m.devices[d.parent]; whole != nil {
		add(whole.holders)
	}
	for i := 0; i < len(found); i++ {
		add(found[i].holders)
		add(m.partitions(found[i].name))
	}
	return found
}

// below returns d and all devices that it is built on, the nearest first: the disk of a partition, the members of a
// RAID, the backing device of a loop device.
func (m *machine) below(d *blockDevice) []*blockDevice {
	return m.descend(d, func(*blockDevice) bool { return false })
}

// sameSectors is like [machine.below], but omits the replicas of DRBD or a RAID.
func (m *machine) sameSectors(d *blockDevice) []*blockDevice {
	return m.descend(d, (*blockDevice).replicates)
}

// descend is like [machine.below], but stops at the devices for which last returns true.
func (m *machine) descend(d *blockDevice, last func(*blockDevice) bool) []*blockDevice {
	found := []*blockDevice{d}
	add := func(down *blockDevice) {
		if down != nil && !slices.Contains(found, down) {
			found = append(found, down)
		}
	}
	for i := 0; i < len(found); i++ {
		if last(found[i]) {
			continue
		}
		add(m.devices[found[i].parent])
		for _, name := range found[i].slaves {
			add(m.devices[name])
		}
		add(m.backingDevice(found[i]))
	}
	return found
}

func (m *machine) partitions(name string) []string {
	var parts []string
	for _, d := range m.devices {
		if d.parent == name {
			parts = append(parts, d.name)
		}
	}
	slices.Sort(parts)
	return parts
}

// readable returns the devices that a volume can be on, in order of their names.
func (m *machine) readable() []*blockDevice {
	var devices []*blockDevice
	for _, d := range m.devices {
		if d.sectors > 0 {
			devices = append(devices, d)
		}
	}
	slices.SortFunc(devices, func(a, b *blockDevice) int { return strings.Compare(a.name, b.name) })
	return devices
}

// noMedium reports whether an error means an empty or removed drive, and not a failing one.
func noMedium(err error) bool {
	return errors.Is(err, unix.ENOMEDIUM) || errors.Is(err, unix.ENXIO) || errors.Is(err, unix.ENODEV)
}

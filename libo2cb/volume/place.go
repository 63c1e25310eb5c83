// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/blockdev"
)

// Place is the location of a volume among the machine's block devices.
type Place struct {
	// Volume is the volume on the device that should be used. That is the named device, or a device
	// built on it that holds the same volume, such as a multipath device on its paths.
	Volume *Volume
	// Device is the kernel's short name of that device, as configfs shows it; empty for
	// an image file.
	Device string
	// Related lists the short names of the device and of the devices below and above it. A
	// heartbeat on any of them reaches the same sectors, so the disks below DRBD or a RAID are not
	// related to the devices above.
	Related []string
	// ReadOnly names a read-only device: this one, or one below it.
	ReadOnly string
	// Cached names a loop device, this one or one below it, whose writes stay in this
	// node's page cache, so that other nodes do not see them.
	Cached string
}

// Locate returns the place of the volume on path, a block device or an image file, on
// the machine whose sysfs is below root.
//
// It reads path and the devices built on it, and can block on each of them. The error is an *Error.
// It wraps [ErrOccupied] if something else uses the device, [ErrAmbiguous] if two devices built on
// it hold the volume, or an error of Open.
func Locate(root, path string) (*Place, error) { return newScan(root).locate(path) }

func (s *scan) locate(path string) (*Place, error) {
	v, err := s.open(path)
	if err != nil {
		return nil, err
	}
	m, err := s.list()
	if err != nil {
		return nil, err
	}
	number, err := m.stat(path)
	switch {
	case errors.Is(err, unix.ENOTBLK):
		return imagePlace(v)
	case err != nil:
		return nil, &Error{Op: opOpen, Path: path, Block: NoBlock, Err: err}
	}
	named := m.numbered(number)
	if named == nil {
		return nil, &Error{
			Op:    "use",
			Path:  path,
			Block: NoBlock,
			Found: "sysfs does not list it, so it is not known what else uses it",
			Err:   unix.ENODEV,
		}
	}
	p := m.probe(named, v)
	if p.err != nil {
		return nil, p.err
	}
	return m.place(p, func(d *blockDevice) probe { return s.read(m, d) })
}

// imagePlace is the place of a volume in a file.
func imagePlace(v *Volume) (*Place, error) {
	if v.Owner != "" {
		return nil, occupiedError(v)
	}
	return &Place{Volume: v}, nil
}

func (m *machine) place(named probe, read func(*blockDevice) probe) (*Place, error) {
	answers := map[string]probe{named.device.name: named}
	once := func(d *blockDevice) probe {
		p, known := answers[d.name]
		if !known {
			p = read(d)
			answers[d.name] = p
		}
		return p
	}
	top := usable(m, named, once)
	if top.err != nil {
		return nil, top.err
	}
	over := m.above(top.device)
	for _, up := range m.above(named.device) {
		p := once(up)
		related := up == top.device || slices.Contains(over, up) || slices.Contains(m.above(up), top.device)
		if p.volume != nil && p.volume.UUID == named.volume.UUID && !related {
			return nil, ambiguous(named.volume.UUID, p.volume, top.volume)
		}
	}
	place := &Place{Volume: top.volume, Device: top.device.name}
	same := m.sameSectors(top.device)
	for _, d := range m.devices {
		if slices.Contains(same, d) || slices.Contains(m.sameSectors(d), top.device) {
			place.Related = append(place.Related, d.name)
		}
	}
	slices.Sort(place.Related)
	for _, d := range m.below(top.device) {
		if d.readOnly && place.ReadOnly == "" {
			place.ReadOnly = d.name
		}
		if d.cached && place.Cached == "" {
			place.Cached = d.name
		}
	}
	return place, nil
}

// numbered returns the device with a device number, or nil.
func (m *machine) numbered(number uint64) *blockDevice {
	for _, d := range m.devices {
		if d.number == number {
			return d
		}
	}
	return nil
}

// A replica is a disk below DRBD or a RAID. If their metadata is at the end of the disk, the
// replica shows the whole volume, but what is written to it reaches no other copy. Nodes that
// write heartbeats to their own replicas take each other for dead.

// The owners of a replica.
const (
	ownerDRBD = "the local disk of a DRBD device"
	ownerRAID = "a member of a RAID"
)

// tailBytes is how much of the end of a device findReplica reads. It covers all signatures that it knows.
const tailBytes = 128 << 10

// findReplica looks for the metadata of DRBD or a RAID at the end of a device of size bytes. It
// returns the owner and the offset of its metadata, or an empty owner. The first used bytes are a
// file system: a mark there is the content of a file.
//
// The places are those of libblkid in util-linux, libblkid/src/superblocks.
func findReplica(r io.ReaderAt, used, size int64) (owner string, offset int64, err error) {
	const (
		mdMagic     = 0xa92b4efc
		mdOwnSector = 144 // super_offset in struct mdp_superblock_1
		drbdMagic   = 60  // magic in struct meta_data_on_disk
		ddfMagic    = 0xde11de11
	)
	size &^= blockdev.Sector - 1
	if size < tailBytes || size <= used {
		return "", 0, nil
	}
	tail := make([]byte, tailBytes)
	if err := readFull(r, tail, size-tailBytes); err != nil {
		return "", 0, readError("read the end of", NoBlock, err)
	}
	clear(tail[:max(0, used-(size-tailBytes))])
	from := func(offset int64) []byte { return tail[offset-(size-tailBytes):] }
	big := binary.BigEndian.Uint32

	// DRBD 8, DRBD 8.4 while it is attached or after a crash, and DRBD 9.
	if at := size&^4095 - 4096; slices.Contains([]uint32{0x8374026b, 0x8374026c, 0x8374026d}, big(from(at+drbdMagic))) {
		return ownerDRBD, at, nil
	}
	// md 1.0.
	if at := (size - 8192) &^ 4095; u32(from(at), 0) == mdMagic && u64(from(at), mdOwnSector) == uint64(at/blockdev.Sector) {
		return ownerRAID, at, nil
	}
	// md 0.90, in the byte order of the machine that wrote it.
	if at := size&^65535 - 65536; u32(from(at), 0) == mdMagic || big(from(at)) == mdMagic {
		return ownerRAID, at, nil
	}
	// The firmware formats that md assembles: Intel's, and DDF.
	if at := size - 1024; bytes.HasPrefix(from(at), []byte("Intel Raid ISM Cfg Sig. ")) {
		return ownerRAID, at, nil
	}
	if at := size - 512; big(from(at)) == ddfMagic {
		return ownerRAID, at, nil
	}
	return "", 0, nil
}

// replicaBelow returns the owner of the disk that has the partition d, if that disk is a replica.
// Metadata within a partition belongs to that partition, and says nothing about the others.
func (m *machine) replicaBelow(d *blockDevice) (string, error) {
	whole := m.devices[d.parent]
	if whole == nil {
		return "", nil
	}
	path, err := m.path(whole)
	if err != nil {
		return "", nil // a container may have the node of the partition only
	}
	disk, err := OpenDevice(path)
	if err != nil {
		return "", nil // and a user may have the right to read only the partition
	}
	defer disk.Close()
	owner, offset, err := findReplica(disk, 0, disk.size)
	if err != nil || owner == "" {
		return "", withPath(err, path)
	}
	for _, name := range m.partitions(whole.name) {
		if part := m.devices[name]; part.start <= uint64(offset) && uint64(offset) < part.start+part.sectors*blockdev.Sector {
			return "", nil
		}
	}
	return "a partition of " + owner, nil
}

// replicates reports whether d is a DRBD device or a RAID, whose members must not be written directly.
func (d *blockDevice) replicates() bool {
	return d.parent == "" && (strings.HasPrefix(d.name, "drbd") || strings.HasPrefix(d.name, "md"))
}

// occupiedError is the error for a volume whose device has another owner.
func occupiedError(v *Volume) error {
	found := fmt.Sprintf("carries volume %s and is %s", v.UUID, v.Owner)
	switch {
	case strings.HasSuffix(v.Owner, ownerDRBD):
		found += " (start DRBD, make it primary, and use /dev/drbdN)"
	case strings.HasSuffix(v.Owner, ownerRAID):
		found += " (assemble the RAID, and use /dev/mdN)"
	}
	return &Error{Op: "use", Path: v.Device, Block: NoBlock, Found: found, Err: ErrOccupied}
}

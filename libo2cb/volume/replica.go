// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
)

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
// file system: a signature there is the content of a file.
//
// The places are those of libblkid in util-linux, libblkid/src/superblocks.
func findReplica(r io.ReaderAt, used, size int64) (owner string, offset int64, err error) {
	const (
		mdMagic         = 0xa92b4efc
		mdOwnSector     = 144 // super_offset in struct mdp_superblock_1
		drbdMagicOffset = 60  // magic in struct meta_data_on_disk
		ddfMagic        = 0xde11de11
	)
	size &^= blockdev.Sector - 1
	if size < tailBytes || size <= used {
		return "", 0, nil
	}
	tail := make([]byte, tailBytes)
	if err := readFull(r, tail, size-tailBytes); err != nil {
		return "", 0, readError("read the end of", NoBlock, err)
	}
	// Blank the part of the tail that belongs to the file system.
	clear(tail[:max(0, used-(size-tailBytes))])
	// from returns the bytes from an offset on the device. Below, x &^ 4095
	// rounds x down to a multiple of 4 KiB, and x &^ 65535 to one of 64 KiB.
	from := func(offset int64) []byte { return tail[offset-(size-tailBytes):] }
	big := binary.BigEndian.Uint32

	// DRBD 8, DRBD 8.4 while it is attached or after a crash, and DRBD 9.
	drbdMagics := []uint32{0x8374026b, 0x8374026c, 0x8374026d}
	if at := size&^4095 - 4096; slices.Contains(drbdMagics, big(from(at+drbdMagicOffset))) {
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
		part := m.devices[name]
		if part.start <= uint64(offset) && uint64(offset) < part.start+part.sectors*blockdev.Sector {
			return "", nil
		}
	}
	return "a partition of " + owner, nil
}

// replicates reports whether d is a DRBD device or a RAID, whose members must not be written directly.
func (d *blockDevice) replicates() bool {
	return d.parent == "" && (strings.HasPrefix(d.name, "drbd") || strings.HasPrefix(d.name, "md"))
}

// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"bytes"
	"io"
)

// signatures are what other formats write before the offset of an OCFS2
// superblock. mkfs.ocfs2 clears the first MiB of the device (clear_both_ends in its
// mkfs.c), and leaves nothing but a header for the first OCFS in sectors 0 and 1.
//
// The offsets are from libblkid in util-linux, libblkid/src.
var signatures = []struct {
	at    int
	magic string
	owner string
}{
	{0, "LUKS\xba\xbe", "a LUKS container"},
	{0, "\xfc\x4e\x2b\xa9", "a member of a RAID (md)"},    // metadata 1.1
	{4096, "\xfc\x4e\x2b\xa9", "a member of a RAID (md)"}, // metadata 1.2
	{24, "LVM2 001", "an LVM physical volume"},            // the label may be in any of the first four sectors
	{512 + 24, "LVM2 001", "an LVM physical volume"},
	{1024 + 24, "LVM2 001", "an LVM physical volume"},
	{1536 + 24, "LVM2 001", "an LVM physical volume"},
	{512, "EFI PART", "a disk with a partition table (GPT)"}, // sectors of 512 bytes
	{4096, "EFI PART", "a disk with a partition table (GPT)"},
	{1024 + 0x38, "\x53\xef", "an ext2, ext3 or ext4 file system"},
	{0, "XFSB", "an XFS file system"},
	{4096 - 10, "SWAPSPACE2", "swap space"},
}

// findOwner searches the two blocks before the superblock for the signature of another format. It returns a
// description of that format, or "".
func findOwner(r io.ReaderAt, blockSize int) (string, error) {
	head := make([]byte, superBlockNumber*blockSize)
	if err := readFull(r, head, 0); err != nil {
		return "", probeError(err, blockSize)
	}
	for _, m := range signatures {
		if m.at < len(head) && bytes.HasPrefix(head[m.at:], []byte(m.magic)) {
			return m.owner, nil
		}
	}
	if partitioned(head) {
		return "a disk with a partition table (MBR)", nil
	}
	return "", nil
}

// partitioned reports whether a device begins with a master boot record that has a
// partition.
func partitioned(head []byte) bool {
	const (
		// The offset of the partition table, the size of an entry, and the
		// number of entries.
		table, entry, entries = 446, 16, 4
		// The offsets in an entry of the partition's type, first sector and
		// length.
		kind, first, length = 4, 8, 12
	)
	// A master boot record ends with this signature.
	if head[510] != 0x55 || head[511] != 0xaa {
		return false
	}
	used := false
	for i := range entries {
		e := head[table+i*entry:][:entry]
		if e[0]&0x7f != 0 { // the boot flag of an entry is 0 or 0x80, so this is boot code
			return false
		}
		if e[kind] != 0 && u32(e, first) != 0 && u32(e, length) != 0 {
			used = true
		}
	}
	return used
}

// SPDX-License-Identifier: Apache-2.0

// Package identity identifies the content of a disk by the UUID that its format stores there. The
// NBD protocol does not identify disks: a different image of the same size goes unnoticed until a
// mounted file system reads it.
package identity

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Identity identifies the content of a disk.
type Identity struct {
	Kind string `json:"kind,omitempty"` // "ocfs2", "ext4", …; empty for an unknown format
	UUID string `json:"uuid,omitempty"` // as blkid prints it
}

// String returns the kind and the UUID, or "size only" if there is no UUID.
func (i Identity) String() string {
	if i.UUID == "" {
		return "size only"
	}
	return i.Kind + " " + i.UUID
}

// Is reports whether a text is a UUID in a form that one of the known formats uses.
func Is(text string) bool {
	digits := normalize(text)
	if len(digits) != 32 && len(digits) != 16 && len(digits) != 8 { // most formats; NTFS; FAT and DOS partition tables
		return false
	}
	_, err := hex.DecodeString(digits)
	// The ID of an LVM volume has 32 letters and digits, and six hyphens.
	isLVM := len(digits) == 32 && len(text) == 38 && alphanumeric(digits)
	return err == nil || isLVM
}

func alphanumeric(text string) bool {
	return strings.Trim(text, "0123456789abcdefghijklmnopqrstuvwxyz") == ""
}

// Same reports whether two UUIDs are equal, ignoring hyphens and case.
func Same(a, b string) bool { return normalize(a) == normalize(b) }

func normalize(uuid string) string { return strings.ToLower(strings.ReplaceAll(uuid, "-", "")) }

// magic is a signature at a byte offset of the disk.
type magic struct {
	text string
	at   int64
}

// format describes how a format is recognized, and where it stores its UUID.
type format struct {
	kind       string
	magics     []magic
	uuidOffset int64
	uuidLength int // up to 16 for a binary UUID, and more for a text
}

// formats are those of libblkid's superblocks directory that are found on shared disks.
// A partition table comes last: if another format matches too, that one has replaced it.
// Each entry has the kind, the magics with their offsets, and the offset and length of the UUID.
var formats = []format{
	ocfs2(9), ocfs2(10), ocfs2(11), ocfs2(12),
	{"xfs", []magic{{"XFSB", 0}}, 32, 16},
	{"crypto_LUKS", []magic{{"LUKS\xba\xbe", 0}}, 168, 36},
	{"LVM2_member", []magic{{"LVM2 001", 512 + 24}}, 512 + 32, 32},
	{"linux_raid_member", []magic{{"\xfc\x4e\x2b\xa9\x01\x00\x00\x00", 0}}, 16, 16},
	{"linux_raid_member", []magic{{"\xfc\x4e\x2b\xa9\x01\x00\x00\x00", 4096}}, 4096 + 16, 16},
	{"ext4", []magic{{"\x53\xef", 1024 + 56}}, 1024 + 104, 16},
	{"f2fs", []magic{{"\x10\x20\xf5\xf2", 1024}}, 1024 + 108, 16},
	{"nilfs2", []magic{{"\x34\x34", 1024 + 6}}, 1024 + 152, 16},
	{"gfs2", []magic{{"\x01\x16\x19\x70\x00\x00\x00\x01", 65536}}, 65536 + 256, 16},
	{"btrfs", []magic{{"_BHRfS_M", 65536 + 64}}, 65536 + 32, 16},
	{"swap", []magic{{"SWAPSPACE2", 4096 - 10}}, 1024 + 12, 16},
	{"exfat", []magic{{"EXFAT   ", 3}}, 100, 4},
	{"ntfs", []magic{{"NTFS    ", 3}}, 72, 8},
	{"vfat", []magic{{"FAT12   ", 54}}, 39, 4},
	{"vfat", []magic{{"FAT16   ", 54}}, 39, 4},
	{"vfat", []magic{{"FAT32   ", 82}}, 67, 4},
	{"gpt", []magic{{"EFI PART", 512}}, 512 + 56, 16},
	{"dos", []magic{{"\x55\xaa", 510}}, 440, 4},
}

// ocfs2 is a volume with blocks of 1<<bits bytes. Its superblock is the third block, an
// inode with struct ocfs2_super_block in it (fs/ocfs2/ocfs2_fs.h).
func ocfs2(bits int) format {
	super := int64(2) << bits
	inside := super + 0xc0 // id2 of struct ocfs2_dinode
	// The second magic is the low byte of s_blocksize_bits, at 0x38. s_uuid is at 0x90.
	return format{"ocfs2", []magic{{"OCFSV2", super}, {string(rune(bits)), inside + 0x38}}, inside + 0x90, 16}
}

// Head is the maximum number of bytes that Read examines at the start of a disk.
const Head = 65536 + 4096

// headRanges are the byte ranges that contain the magics and UUIDs of all formats.
var headRanges = []struct{ from, to int64 }{{0, 12 << 10}, {65536, Head}}

// Fetch is like Read, for a remote disk. It reads the data for all formats in two requests.
func Fetch(disk io.ReaderAt, size uint64) (Identity, error) {
	head := make([]byte, min(Head, size))
	for _, part := range headRanges {
		if to := min(part.to, int64(len(head))); part.from < to {
			if _, err := disk.ReadAt(head[part.from:to], part.from); err != nil {
				return Identity{}, err
			}
		}
	}
	return Read(bytes.NewReader(head))
}

// Read returns the identity of a disk. For an unknown format it returns the zero Identity and no error.
func Read(disk io.ReaderAt) (Identity, error) {
	for _, f := range formats {
		known, err := f.matches(disk)
		uuid := make([]byte, f.uuidLength)
		if known { // then there was no error
			known, err = readFull(disk, uuid, f.uuidOffset)
		}
		if err != nil {
			return Identity{}, err
		}
		if known {
			return Identity{Kind: f.kind, UUID: f.formatUUID(uuid)}, nil
		}
	}
	return Identity{}, nil
}

// matches reports whether a disk has all magics of the format.
func (f format) matches(disk io.ReaderAt) (bool, error) {
	for _, m := range f.magics {
		text := make([]byte, len(m.text))
		if there, err := readFull(disk, text, m.at); err != nil || !there || string(text) != m.text {
			return false, err
		}
	}
	return true, nil
}

// readFull fills p, and reports whether the disk is long enough for that.
func readFull(disk io.ReaderAt, p []byte, at int64) (bool, error) {
	_, err := disk.ReadAt(p, at)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return err == nil, err
}

// formatUUID returns a UUID as blkid prints it.
func (f format) formatUUID(uuid []byte) string {
	switch f.kind {
	case "crypto_LUKS":
		return strings.TrimRight(string(uuid), "\x00")
	case "LVM2_member":
		s := string(uuid)
		return strings.Join([]string{s[:6], s[6:10], s[10:14], s[14:18], s[18:22], s[22:26], s[26:]}, "-")
	case "dos":
		return fmt.Sprintf("%08x", binary.LittleEndian.Uint32(uuid))
	case "exfat", "vfat":
		return fmt.Sprintf("%04X-%04X", binary.LittleEndian.Uint16(uuid[2:]), binary.LittleEndian.Uint16(uuid))
	case "ntfs":
		return fmt.Sprintf("%016X", binary.LittleEndian.Uint64(uuid))
	case "gpt": // its first three numbers are little-endian
		u := uuid
		uuid = []byte{u[3], u[2], u[1], u[0], u[5], u[4], u[7], u[6], u[8], u[9], u[10], u[11], u[12], u[13], u[14], u[15]}
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", uuid[:4], uuid[4:6], uuid[6:8], uuid[8:10], uuid[10:16])
}

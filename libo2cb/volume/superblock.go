// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

const opSuper = "read superblock"

// findSuper reads the superblock. Its offset depends on the block size, which is stored in the superblock itself. So
// findSuper tries each size from the smallest up, as the kernel does. It stops at the first signature, even if that
// superblock is damaged.
//
// ocfs2_sb_probe in fs/ocfs2/super.c.
func findSuper(r io.ReaderAt) (block []byte, blockSize int, err error) {
	head := make([]byte, minBlockSize)
	if err := readFull(r, head, 0); err != nil {
		return nil, 0, probeError(err, 0)
	}
	for size := minBlockSize; size <= maxBlockSize; size *= 2 {
		block := make([]byte, size)
		if err := readFull(r, block, int64(size)*superBlockNumber); err != nil {
			return nil, 0, probeError(err, size)
		}
		if string(block[:len(superSignature)]) != superSignature {
			continue
		}
		if isOCFS1(head) || u32(head, 4) == ocfs1Major {
			return nil, 0, &Error{
				Op:    opSuper,
				Block: 0,
				Found: "the header of OCFS version 1 in front of an OCFS2 superblock",
				Err:   ErrOCFS1,
			}
		}
		return block, size, nil
	}
	if isOCFS1(head) {
		return nil, 0, &Error{Op: opSuper, Block: 0, Found: fmt.Sprintf("signature %q", ocfs1Signature), Err: ErrOCFS1}
	}
	return nil, 0, &Error{
		Op:    opSuper,
		Block: NoBlock,
		Found: "no signature \"OCFSV2\" at block 2 for any block size",
		Err:   ErrNotOCFS2,
	}
}

// isOCFS1 looks for the signature in struct ocfs1_vol_disk_hdr, sector 0.
func isOCFS1(head []byte) bool {
	const signature = 8
	return string(head[signature:signature+len(ocfs1Signature)]) == ocfs1Signature
}

// probeError returns the error for a failed read during the probe. A device that is too short is ErrNotOCFS2.
func probeError(err error, blockSize int) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return &Error{
			Op:    opSuper,
			Block: NoBlock,
			Found: fmt.Sprintf("the device ends before byte %d", max(minBlockSize, blockSize*(superBlockNumber+1))),
			Err:   ErrNotOCFS2,
		}
	}
	return &Error{Op: opSuper, Block: NoBlock, Err: err}
}

// checkSuper validates the superblock in block and prepares to read the rest.
//
// ocfs2_verify_volume in fs/ocfs2/super.c, ocfs2_open in libocfs2 of ocfs2-tools.
func checkSuper(block []byte, r io.ReaderAt) (*disk, Features, error) {
	bad := func(format string, args ...any) (*disk, Features, error) {
		return nil, Features{}, corrupt(opSuper, superBlockNumber, format, args...)
	}
	f := readFeatures(block)
	if f.Has(IncompatMetaECC) && !verifyCheck(block, inodeCheck) {
		return bad("block checksum does not match")
	}
	// A repaired bit may have been one of the features.
	f = readFeatures(block)
	if major, minor := u16(block, superMajor), u16(block, superMinor); major != majorRevision || minor != minorRevision {
		return nil, f, &Error{
			Op:    opSuper,
			Block: superBlockNumber,
			Found: fmt.Sprintf("revision %d.%d instead of %d.%d", major, minor, majorRevision, minorRevision),
			Err:   ErrUnsupported,
		}
	}
	if unknown := f.Incompat &^ uint32(knownIncompat); unknown != 0 {
		return nil, f, &Error{
			Op:    opSuper,
			Block: superBlockNumber,
			Found: fmt.Sprintf("unknown incompatible features %#x", unknown),
			Err:   ErrUnsupported,
		}
	}
	blockBits, clusterBits := u32(block, superBlockBits), u32(block, superClusterBits)
	if blockBits > 31 || 1<<blockBits != len(block) {
		return bad("block size bits %d at the place for blocks of %d bytes", blockBits, len(block))
	}
	if clusterBits < minClusterBits || clusterBits > maxClusterBits {
		return bad("cluster size bits %d outside of %d..%d", clusterBits, minClusterBits, maxClusterBits)
	}
	if n := u64(block, inodeBlock); n != superBlockNumber {
		return bad("superblock says it is block %d", n)
	}
	if u64(block, superRootDir) == 0 || u64(block, superSystemDir) == 0 {
		return bad("no root or no system directory")
	}
	if n := u16(block, superMaxSlots); n > maxSlots {
		return bad("%d node slots, at most %d can be", n, maxSlots)
	}
	clusterLog := uint(clusterBits - blockBits)
	return &disk{
		r:          r,
		blockSize:  len(block),
		blocks:     uint64(u32(block, inodeClusters)) << clusterLog,
		clusterLog: clusterLog,
		generation: u32(block, inodeFSGeneration),
		metaECC:    f.Has(IncompatMetaECC),
		indexed:    f.Has(IncompatIndexedDirs),
	}, f, nil
}

func readFeatures(super []byte) Features {
	return Features{
		Compat:   u32(super, superCompat),
		Incompat: u32(super, superIncompat),
		ROCompat: u32(super, superROCompat),
	}
}

// marks are the signatures that other formats write before the offset of an OCFS2
// superblock. mkfs.ocfs2 clears the first MiB of the device (clear_both_ends in its
// mkfs.c), and leaves nothing but a header for the first OCFS in sectors 0 and 1.
//
// The offsets are from libblkid in util-linux, libblkid/src.
var marks = []struct {
	at    int
	magic string
	owner string
}{
	{0, "LUKS\xba\xbe", "a LUKS container"},
	{0, "\xfc\x4e\x2b\xa9", "a member of a RAID (md)"},       // metadata 1.1
	{4096, "\xfc\x4e\x2b\xa9", "a member of a RAID (md)"},    // metadata 1.2
	{24, "LVM2 001", "an LVM physical volume"},               // the label may be
	{512 + 24, "LVM2 001", "an LVM physical volume"},         // in any of the
	{1024 + 24, "LVM2 001", "an LVM physical volume"},        // first four sectors
	{1536 + 24, "LVM2 001", "an LVM physical volume"},        //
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
	for _, m := range marks {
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
		table, entry, entries = 446, 16, 4
		kind, first, length   = 4, 8, 12
	)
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

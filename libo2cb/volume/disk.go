// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"
)

// The on-disk format. All names and offsets are those of
// fs/ocfs2/ocfs2_fs.h; all integers on the disk are little-endian.
const (
	superBlockNumber = 2 // OCFS2_SUPER_BLOCK_BLKNO, in blocks of the volume's own size

	minBlockSize   = 512  // OCFS2_MIN_BLOCKSIZE
	maxBlockSize   = 4096 // OCFS2_MAX_BLOCKSIZE
	minClusterBits = 12   // OCFS2_MIN_CLUSTERSIZE, 4 KiB
	maxClusterBits = 20   // OCFS2_MAX_CLUSTERSIZE, 1 MiB
	maxSlots       = 255  // OCFS2_MAX_SLOTS

	majorRevision = 0  // OCFS2_MAJOR_REV_LEVEL
	minorRevision = 90 // OCFS2_MINOR_REV_LEVEL

	superSignature   = "OCFSV2\x00\x00" // OCFS2_SUPER_BLOCK_SIGNATURE
	inodeSignature   = "INODE01\x00"    // OCFS2_INODE_SIGNATURE
	extentSignature  = "EXBLK01\x00"    // OCFS2_EXTENT_BLOCK_SIGNATURE
	trailerSignature = "DIRTRL1\x00"    // OCFS2_DIR_TRAILER_SIGNATURE
	heartbeatFile    = "heartbeat"      // ocfs2_system_inodes[HEARTBEAT_SYSTEM_INODE]
	ocfs1Signature   = "OracleCFS"      // OCFS1_VOLUME_SIGNATURE, ocfs1_fs_compat.h of ocfs2-tools
	ocfs1Major       = 2                // OCFS1_MAJOR_VERSION
	stackO2CB        = "o2cb"           // OCFS2_CLASSIC_CLUSTER_STACK in fs/ocfs2/ocfs2.h
)

// struct ocfs2_dinode: every inode is one block; the superblock is one too.
const (
	inodeClusters     = 0x14 // i_clusters, u32
	inodeSize         = 0x20 // i_size, u64
	inodeFlags        = 0x2c // i_flags, u32
	inodeBlock        = 0x50 // i_blkno, u64
	inodeFSGeneration = 0x60 // i_fs_generation, u32
	inodeDynFeatures  = 0x76 // i_dyn_features, u16
	inodeCheck        = 0x80 // i_check
	inodeRecoveries   = 0xbc // id1.journal1.ij_recovery_generation, u32
	inodeBody         = 0xc0 // id2

	inodeValid       = 0x0001 // OCFS2_VALID_FL
	inodeIsHeartbeat = 0x0200 // OCFS2_HEARTBEAT_FL
	dynInlineData    = 0x0001 // OCFS2_INLINE_DATA_FL
	dynIndexedDir    = 0x0008 // OCFS2_INDEXED_DIR_FL
)

// struct ocfs2_super_block, offsets from the start of its block.
const (
	superMajor       = inodeBody + 0x00 // s_major_rev_level, u16
	superMinor       = inodeBody + 0x02 // s_minor_rev_level, u16
	superCompat      = inodeBody + 0x1c // s_feature_compat, u32
	superIncompat    = inodeBody + 0x20 // s_feature_incompat, u32
	superROCompat    = inodeBody + 0x24 // s_feature_ro_compat, u32
	superRootDir     = inodeBody + 0x28 // s_root_blkno, u64
	superSystemDir   = inodeBody + 0x30 // s_system_dir_blkno, u64
	superBlockBits   = inodeBody + 0x38 // s_blocksize_bits, u32
	superClusterBits = inodeBody + 0x3c // s_clustersize_bits, u32
	superMaxSlots    = inodeBody + 0x40 // s_max_slots, u16
	superLabel       = inodeBody + 0x50 // s_label
	superUUID        = inodeBody + 0x90 // s_uuid
	superStack       = inodeBody + 0xa0 // s_cluster_info.ci_stack
	superStackFlags  = inodeBody + 0xa4 // s_cluster_info.ci_stackflags, u8
	superCluster     = inodeBody + 0xa8 // s_cluster_info.ci_cluster

	labelLength   = 64 // OCFS2_MAX_VOL_LABEL_LEN
	uuidLength    = 16 // OCFS2_VOL_UUID_LEN
	stackLength   = 4  // OCFS2_STACK_LABEL_LEN
	clusterLength = 16 // OCFS2_CLUSTER_NAME_LEN

	globalHeartbeat = 0x01 // OCFS2_CLUSTER_O2CB_GLOBAL_HEARTBEAT
)

// struct ocfs2_extent_list, offsets from its own start.
const (
	listDepth   = 0x00 // l_tree_depth, u16
	listCount   = 0x02 // l_count, u16
	listUsed    = 0x04 // l_next_free_rec, u16
	listRecords = 0x10 // l_recs
	recordSize  = 0x10 // sizeof(struct ocfs2_extent_rec)

	recordStart        = 0x00 // e_cpos, u32
	recordLeafClusters = 0x04 // e_leaf_clusters, u16
	recordBlock        = 0x08 // e_blkno, u64
)

// struct ocfs2_extent_block: an inner node or leaf of an extent tree.
const (
	extentCheck        = 0x08 // h_check
	extentFSGeneration = 0x14 // h_fs_generation, u32
	extentBlock        = 0x18 // h_blkno, u64
	extentList         = 0x30 // h_list
)

// struct ocfs2_inline_data, struct ocfs2_dir_entry and struct
// ocfs2_dir_block_trailer.
const (
	inlineCount = inodeBody + 0x00 // id_count, u16
	inlineData  = inodeBody + 0x08 // id_data

	entryInode   = 0x00 // inode, u64
	entryLength  = 0x08 // rec_len, u16
	entryNameLen = 0x0a // name_len, u8
	entryName    = 0x0c // name; also the smallest entry

	trailerSize   = 0x40 // sizeof(struct ocfs2_dir_block_trailer)
	trailerMagic  = 0x10 // db_signature
	trailerBlock  = 0x28 // db_blkno, u64; the offsets in the header file's comments are wrong from here on
	trailerParent = 0x30 // db_parent_dinode, u64
	trailerCheck  = 0x38 // db_check
)

// struct ocfs2_block_check.
const (
	checkSize = 8 // sizeof
	checkCRC  = 0 // bc_crc32e, u32
	checkECC  = 4 // bc_ecc, u16
)

// disk reads the blocks of one volume. It has the fields of the superblock that are needed to validate them.
type disk struct {
	r          io.ReaderAt
	blockSize  int
	blocks     uint64 // size of the volume in blocks
	clusterLog uint   // log2 of blocks per cluster
	generation uint32 // i_fs_generation: all blocks of one mkfs run carry the same
	metaECC    bool
	indexed    bool
}

// read returns block number n. what describes the block in errors.
func (d *disk) read(n uint64, what string) ([]byte, error) {
	if n <= superBlockNumber || n >= d.blocks {
		return nil, corrupt("read "+what, NoBlock, "block number %d is outside of the volume's %d blocks", n, d.blocks)
	}
	block := make([]byte, d.blockSize)
	if err := readFull(d.r, block, int64(n)*int64(d.blockSize)); err != nil {
		return nil, readError("read "+what, int64(n), err)
	}
	return block, nil
}

// readInode returns the inode in block n after the checks that the kernel does.
//
// ocfs2_validate_inode_block in fs/ocfs2/inode.c.
func (d *disk) readInode(n uint64, what string) ([]byte, error) {
	inode, err := d.readVerified(n, what, inodeHead)
	if err != nil {
		return nil, err
	}
	if u32(inode, inodeFlags)&inodeValid == 0 {
		return nil, corrupt("read "+what, n, "inode is not in use (flags %#x)", u32(inode, inodeFlags))
	}
	return inode, nil
}

// head describes the header of one kind of block: its signature, and the offsets of the fields to validate.
type head struct {
	kind, signature          string
	check, block, generation int
}

var (
	inodeHead  = head{"inode", inodeSignature, inodeCheck, inodeBlock, inodeFSGeneration}
	extentHead = head{"extent block", extentSignature, extentCheck, extentBlock, extentFSGeneration}
)

// readVerified returns block n if it is undamaged, has the header h, and belongs to this volume.
func (d *disk) readVerified(n uint64, what string, h head) ([]byte, error) {
	op := "read " + what
	block, err := d.read(n, what)
	if err != nil {
		return nil, err
	}
	if d.metaECC && !verifyCheck(block, h.check) {
		return nil, corrupt(op, n, "block checksum does not match")
	}
	if got := string(block[:len(h.signature)]); got != h.signature {
		return nil, corrupt(op, n, "signature %q instead of %q", got, h.signature)
	}
	if got := u64(block, h.block); got != n {
		return nil, corrupt(op, n, "%s says it is block %d", h.kind, got)
	}
	if got := u32(block, h.generation); got != d.generation {
		return nil, corrupt(op, n, "generation %#x instead of the volume's %#x", got, d.generation)
	}
	return block, nil
}

// readFull fills p from offset; a device that ends too early gives io.ErrUnexpectedEOF.
func readFull(r io.ReaderAt, p []byte, offset int64) error {
	n, err := r.ReadAt(p, offset)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// readError returns the error for a failed read. A truncated volume is ErrCorrupt.
func readError(op string, block int64, err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return &Error{Op: op, Block: block, Found: "the device ends before it", Err: ErrCorrupt}
	}
	return &Error{Op: op, Block: block, Err: err}
}

// corrupt returns the error for a block with invalid contents. block is NoBlock
// or a block number.
func corrupt[N int | uint64](op string, block N, format string, args ...any) error {
	return &Error{Op: op, Block: int64(block), Found: fmt.Sprintf(format, args...), Err: ErrCorrupt}
}

func u16(b []byte, at int) uint16 { return binary.LittleEndian.Uint16(b[at:]) }
func u32(b []byte, at int) uint32 { return binary.LittleEndian.Uint32(b[at:]) }
func u64(b []byte, at int) uint64 { return binary.LittleEndian.Uint64(b[at:]) }

// extent is a run of blocks of a file.
type extent struct {
	offset uint64 // first block, counted from the start of the file
	block  uint64 // first block on the volume
	blocks uint64
}

// maxExtentBlocks bounds how many blocks of a directory's extent tree are read.
// The largest system directory (255 node slots) has 64 KiB.
const maxExtentBlocks = 256

// extents returns the extents of a file in order. node is block n, and has the root of the extent tree at offset at.
// The depth must decrease at each level, so a cycle on the disk cannot cause an endless loop.
func (d *disk) extents(node []byte, at int, n uint64, what string) ([]extent, error) {
	budget := maxExtentBlocks
	return d.walk(node, at, n, int(u16(node, at+listDepth)), what, &budget)
}

func (d *disk) walk(node []byte, at int, n uint64, depth int, what string, budget *int) ([]extent, error) {
	op := "read " + what
	if got := int(u16(node, at+listDepth)); got != depth {
		return nil, corrupt(op, n, "extent tree of depth %d where %d was expected", got, depth)
	}
	used, capacity := int(u16(node, at+listUsed)), (len(node)-at-listRecords)/recordSize
	if count := int(u16(node, at+listCount)); count > capacity || used > count {
		return nil, corrupt(op, n, "extent list with %d of %d records, room is for %d", used, count, capacity)
	}
	var found []extent
	for i := range used {
		record := node[at+listRecords+i*recordSize:][:recordSize]
		if depth > 0 {
			below, err := d.descend(u64(record, recordBlock), depth-1, what, budget)
			if err != nil {
				return nil, err
			}
			found = append(found, below...)
			continue
		}
		e := extent{
			offset: uint64(u32(record, recordStart)) << d.clusterLog,
			block:  u64(record, recordBlock),
			blocks: uint64(u16(record, recordLeafClusters)) << d.clusterLog,
		}
		inVolume := e.block > superBlockNumber && e.block < d.blocks && e.blocks <= d.blocks-e.block
		if !inVolume || e.blocks == 0 {
			return nil, corrupt(op, n, "extent of %d blocks at block %d, the volume has %d",
				e.blocks, e.block, d.blocks)
		}
		found = append(found, e)
	}
	return found, nil
}

// descend reads the extent block n, which is the root of a tree of the given depth.
//
// ocfs2_validate_extent_block in fs/ocfs2/alloc.c.
func (d *disk) descend(n uint64, depth int, what string, budget *int) ([]extent, error) {
	*budget--
	if *budget < 0 {
		return nil, corrupt("read "+what, n, "extent tree of more than %d blocks", maxExtentBlocks)
	}
	block, err := d.readVerified(n, what, extentHead)
	if err != nil {
		return nil, err
	}
	return d.walk(block, extentList, n, depth, what, budget)
}

// verifyCheck validates the block check that starts at offset at in block, and
// repairs a single flipped bit in the memory copy as the kernel does. It
// reports whether the block is good now.
//
// ocfs2_block_check_validate in fs/ocfs2/blockcheck.c.
func verifyCheck(block []byte, at int) bool {
	var stored [checkSize]byte
	field := block[at : at+checkSize]
	copy(stored[:], field)
	clear(field) // the check is computed over the block with a zeroed check
	defer copy(field, stored[:])

	crc := u32(stored[:], checkCRC)
	if metaCRC(block) == crc {
		return true
	}
	fix := hamming(block) ^ uint32(u16(stored[:], checkECC))
	flipCodeBit(block, fix)
	return metaCRC(block) == crc
}

// metaCRC is the kernel's crc32_le(~0, block): CRC-32 IEEE without the final inversion.
func metaCRC(block []byte) uint32 { return ^crc32.ChecksumIEEE(block) }

// hamming is the parity vector of block: the exclusive or of the code positions
// of all bits that are set.
//
// ocfs2_hamming_encode in fs/ocfs2/blockcheck.c.
func hamming(block []byte) uint32 {
	var parity uint32
	for i, b := range block {
		for ; b != 0; b &= b - 1 {
			parity ^= codePosition(uint32(i)*8 + uint32(bits.TrailingZeros8(b)))
		}
	}
	return parity
}

// codePosition returns the position of data bit i in the Hamming code. Positions count
// from 1, and each power of two is taken by a parity bit.
func codePosition(i uint32) uint32 {
	position := i + 1
	for p := uint32(1); p <= position; p <<= 1 {
		position++
	}
	return position
}

// flipCodeBit inverts the data bit at a code position. It ignores parity bits, which are at the powers of two,
// and positions beyond the block.
func flipCodeBit(block []byte, position uint32) {
	if bits.OnesCount32(position) < 2 {
		return
	}
	// Subtract one parity bit for each power of two below position.
	i := position - 1 - uint32(bits.Len32(position))
	if int(i/8) < len(block) {
		block[i/8] ^= 1 << (i % 8)
	}
}

// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// disk reads the blocks of one volume. It has the fields of the superblock that are needed to validate them.
type disk struct {
	r          io.ReaderAt
	blockSize  int
	blocks     uint64 // size of the volume in blocks
	clusterLog uint   // log2 of blocks per cluster
	generation uint32 // i_fs_generation: all blocks of one mkfs run carry the same
	metaECC    bool   // metadata blocks have checksums
	indexed    bool   // directories may have an index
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
	inodeHead = head{
		kind:       "inode",
		signature:  inodeSignature,
		check:      inodeCheck,
		block:      inodeBlock,
		generation: inodeFSGeneration,
	}
	extentHead = head{
		kind:       "extent block",
		signature:  extentSignature,
		check:      extentCheck,
		block:      extentBlock,
		generation: extentFSGeneration,
	}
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

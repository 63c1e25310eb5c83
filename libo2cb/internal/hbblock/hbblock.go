// SPDX-License-Identifier: Apache-2.0

// Package hbblock is the format of a heartbeat block: struct o2hb_disk_heartbeat_block in
// fs/ocfs2/cluster/ocfs2_heartbeat.h, and the note that a fence adds.
//
// Each node has one block on a shared disk, and shows that it is alive by rewriting it with a new sequence number.
// The generation identifies one run of its heartbeat, and is 0 after that has ended. A node that has fenced another
// one ends the heartbeat in its place, and leaves a note in the block.
package hbblock

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// Offsets of the kernel's fields.
const (
	Sequence   = 0x00 // hb_seq, u64
	Node       = 0x08 // hb_node, u8
	Checksum   = 0x0c // hb_cksum, u32
	Generation = 0x10 // hb_generation, u64
	DeadMillis = 0x18 // hb_dead_ms, u32
)

// The note follows the kernel's fields. The kernel ignores it, and the node's next heartbeat erases it.
const (
	magic = "fenced\x00\x01"

	noteMagic      = 0x40
	noteGeneration = 0x48 // u64
	noteTime       = 0x50 // u64
	noteBy         = 0x58 // u8
	noteCause      = 0x59 // u8
	noteDrill      = 0x60 // u64
)

var order = binary.LittleEndian

// Note says which node has ended a heartbeat, when and why.
type Note struct {
	By         int    // the number of the node that wrote the note
	Time       int64  // by that node's clock, in seconds since 1970
	Generation uint64 // the generation that was ended; never 0
	Cause      uint8  // a volume.Cause
	Drill      uint64 // see volume.Fence
}

// CRC returns the checksum of a block: the kernel's crc32_le(0, block) over the whole block with a
// checksum field of zero. Go's CRC-32 inverts before and after, the kernel's does not.
//
// o2hb_compute_block_crc_le in fs/ocfs2/cluster/heartbeat.c.
func CRC(block []byte) uint32 {
	const seed = ^uint32(0)
	crc := crc32.Update(seed, crc32.IEEETable, block[:Checksum])
	crc = crc32.Update(crc, crc32.IEEETable, make([]byte, 4))
	return ^crc32.Update(crc, crc32.IEEETable, block[Checksum+4:])
}

// Valid reports whether a block has the right checksum.
func Valid(block []byte) bool { return CRC(block) == order.Uint32(block[Checksum:]) }

// ReadNote returns the note of a block, or the zero Note.
func ReadNote(block []byte) Note {
	ended := order.Uint64(block[noteGeneration:])
	hasNote := bytes.HasPrefix(block[noteMagic:], []byte(magic)) && ended != 0
	// A note counts only in a valid block whose heartbeat has ended.
	if !hasNote || order.Uint64(block[Generation:]) != 0 || !Valid(block) {
		return Note{}
	}
	return Note{
		By:         int(block[noteBy]),
		Time:       int64(order.Uint64(block[noteTime:])),
		Generation: ended,
		Cause:      block[noteCause],
		Drill:      order.Uint64(block[noteDrill:]),
	}
}

// End changes a block so that every kernel declares its node dead at the next reading. It keeps the
// sequence number, because the kernel takes two changes of that for a sign of life.
func End(block []byte, n Note) {
	copy(block[noteMagic:], magic)
	order.PutUint64(block[noteGeneration:], n.Generation)
	order.PutUint64(block[noteTime:], uint64(n.Time))
	block[noteBy], block[noteCause] = byte(n.By), n.Cause
	order.PutUint64(block[noteDrill:], n.Drill)
	Stop(block)
}

// Clear is like Stop, for the block that this node has left behind in a crash. It also sets the dead time to zero.
// The kernel always writes a dead time, so readers can still tell the crash from an unmount. The kernel ignores a
// dead time of zero.
func Clear(block []byte) {
	order.PutUint32(block[DeadMillis:], 0)
	Stop(block)
}

// Stop is like End, but leaves no note. The block then looks as it does after an unmount.
func Stop(block []byte) {
	order.PutUint64(block[Generation:], 0)
	order.PutUint32(block[Checksum:], CRC(block))
}

// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// RecordSize is the size of an encoded Record. It equals the size of a lock's value block
// (DLM_LVB_LEN in fs/ocfs2/dlm/dlmapi.h).
const RecordSize = 64

// Record is the information that a node publishes about itself.
type Record struct {
	Node   int    // its number, 0..254
	Layout Layout // the layout in its kernel
	// Timing is the timing in its kernel, in whole milliseconds up to 49 days. A fence method other
	// than "reset" or "panic" is decoded as "other".
	Timing cluster.Timing
	// File is the digest of the layout in its configuration file. It is zero if the file cannot be
	// read or lacks the cluster.
	File Digest
}

// Errors returned by Decode.
var (
	// ErrEmpty means that all bytes are zero: nothing was published, or the record was lost with
	// the node that last read it.
	ErrEmpty = errors.New("nothing is published")
	// ErrForeign means that the block holds something other than a Record.
	ErrForeign = errors.New("not a record of o2cb_ctl")
	// ErrVersion means that the record comes from another version of this program.
	ErrVersion = errors.New("a record of another version of o2cb_ctl")
	// ErrDamaged means that the checksum is wrong or a value is out of range.
	ErrDamaged = errors.New("a damaged record")
)

const (
	magic   = "o2cp"
	version = 1
)

// Offsets in an encoded record. Numbers are big-endian.
const (
	atVersion     = 4
	atNode        = 5
	atMode        = 6
	atFence       = 7
	atTiming      = 8 // four numbers of 32 bits
	atNodes       = 24
	atRegions     = 30
	atFile        = 36
	atNodeCount   = 42
	atRegionCount = 43
	atName        = 44
	atChecksum    = 60
)

// Codes of the heartbeat mode in a record.
const (
	codeLocal  = 1
	codeGlobal = 2
)

// fenceMethods returns the fence methods, indexed by their codes. An unknown method gets the last code.
func fenceMethods() []string { return []string{"", "reset", "panic", "other"} }

// Encode returns the record as a value block. Values that do not fit are clamped, as described at the fields.
func (r Record) Encode() [RecordSize]byte {
	var b [RecordSize]byte
	copy(b[:], magic)
	b[atVersion] = version
	b[atNode] = byte(r.Node)
	b[atMode] = codeLocal
	if r.Layout.Mode == cluster.GlobalHeartbeat {
		b[atMode] = codeGlobal
	}
	b[atFence] = fenceCode(r.Timing.FenceMethod)
	for i, n := range []int64{r.Timing.IdleTimeout.Milliseconds(), r.Timing.KeepaliveDelay.Milliseconds(),
		r.Timing.ReconnectDelay.Milliseconds(), int64(r.Timing.DeadThreshold)} {
		binary.BigEndian.PutUint32(b[atTiming+4*i:], uint32(min(max(n, 0), math.MaxUint32)))
	}
	copy(b[atNodes:], r.Layout.Nodes[:])
	copy(b[atRegions:], r.Layout.Regions[:])
	copy(b[atFile:], r.File[:])
	b[atNodeCount] = byte(clampToByte(r.Layout.NodeCount))
	b[atRegionCount] = byte(clampToByte(r.Layout.RegionCount))
	copy(b[atName:atChecksum], r.Layout.Name)
	setChecksum(&b)
	return b
}

// setChecksum stores the checksum of an encoded record.
func setChecksum(b *[RecordSize]byte) {
	binary.BigEndian.PutUint32(b[atChecksum:], crc32.ChecksumIEEE(b[:atChecksum]))
}

func fenceCode(method string) byte {
	words := fenceMethods()
	if code := slices.Index(words, method); code >= 0 {
		return byte(code)
	}
	return byte(len(words) - 1)
}

// Decode returns the record in a value block. It fails with ErrEmpty, ErrForeign,
// ErrVersion or ErrDamaged.
func Decode(block []byte) (Record, error) {
	var r Record
	switch {
	case len(bytes.Trim(block, "\x00")) == 0:
		return r, ErrEmpty
	case len(block) != RecordSize || string(block[:len(magic)]) != magic:
		return r, ErrForeign
	case binary.BigEndian.Uint32(block[atChecksum:]) != crc32.ChecksumIEEE(block[:atChecksum]):
		return r, ErrDamaged
	case block[atVersion] != version:
		return r, fmt.Errorf("%w: %d, this one knows %d", ErrVersion, block[atVersion], version)
	}
	mode, fence := block[atMode], int(block[atFence])
	isUnknownMode := mode != codeLocal && mode != codeGlobal
	if isUnknownMode || fence >= len(fenceMethods()) || block[atNode] > cluster.MaxNodeNumber {
		return r, ErrDamaged
	}
	// number returns the i-th timing value, in the order in which Encode writes
	// them.
	number := func(i int) int64 { return int64(binary.BigEndian.Uint32(block[atTiming+4*i:])) }
	milliseconds := func(i int) time.Duration { return time.Duration(number(i)) * time.Millisecond }
	r.Node = int(block[atNode])
	r.Timing = cluster.Timing{IdleTimeout: milliseconds(0), KeepaliveDelay: milliseconds(1), ReconnectDelay: milliseconds(2),
		DeadThreshold: int(min(number(3), math.MaxInt)), FenceMethod: fenceMethods()[fence]}
	r.Layout.Mode = cluster.LocalHeartbeat
	if mode == codeGlobal {
		r.Layout.Mode = cluster.GlobalHeartbeat
	}
	copy(r.Layout.Nodes[:], block[atNodes:])
	copy(r.Layout.Regions[:], block[atRegions:])
	copy(r.File[:], block[atFile:])
	r.Layout.NodeCount = int(block[atNodeCount])
	r.Layout.RegionCount = int(block[atRegionCount])
	r.Layout.Name = unix.ByteSliceToString(block[atName:atChecksum])
	return r, nil
}

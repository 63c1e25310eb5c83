// SPDX-License-Identifier: Apache-2.0

// Package imagetest creates images of OCFS2 volumes with heartbeats, for the tests of the packages
// that read them.
package imagetest

import (
	"compress/gzip"
	"encoding/binary"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Offsets in the superblock of the volume, which has blocks of 1 KiB; fs/ocfs2/ocfs2_fs.h.
const (
	Superblock  = 2 * 1024
	Incompat    = Superblock + 0xe0
	UUID        = Superblock + 0x150
	StackLabel  = Superblock + 0x160
	StackFlags  = Superblock + 0x164
	ClusterName = Superblock + 0x168
)

// Write creates the image of a volume of the cluster "web" with a local heartbeat, and returns its path. region is the
// volume's UUID. The functions in change can edit the image first.
func Write(tb testing.TB, region string, change ...func(image []byte)) (path string) {
	tb.Helper()
	packed, err := os.Open(filepath.Join(moduleRoot(tb), "libo2cb/volume/testdata/classic-1024.img.gz"))
	if err != nil {
		tb.Fatal(err)
	}
	defer packed.Close()
	r, err := gzip.NewReader(packed)
	if err != nil {
		tb.Fatal(err)
	}
	image, err := io.ReadAll(r)
	if err != nil {
		tb.Fatal(err)
	}
	if _, err := hex.Decode(image[UUID:UUID+16], []byte(region)); err != nil {
		tb.Fatal(err)
	}
	image[Incompat+1] |= 0x40 // cluster information is valid
	copy(image[StackLabel:], "o2cb")
	copy(image[ClusterName:], "web")
	for _, c := range change {
		c(image)
	}
	path = filepath.Join(tb.TempDir(), "disk")
	if err := os.WriteFile(path, image, 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

// Beat writes the blocks of nodes into the heartbeat area of a volume.
func Beat(tb testing.TB, path string, slots ...volume.Slot) {
	tb.Helper()
	v, err := volume.Open(path)
	if err != nil {
		tb.Fatal(err)
	}
	BeatIn(tb, path, v.Area, slots...)
}

// BeatIn is like Beat, but writes to the given area.
func BeatIn(tb testing.TB, path string, a cluster.Area, slots ...volume.Slot) {
	tb.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		tb.Fatal(err)
	}
	defer f.Close()
	for _, s := range slots {
		at := (int64(a.StartBlock) + int64(s.Number)) * int64(a.BlockBytes)
		if _, err := f.WriteAt(Block(s, a.BlockBytes), at); err != nil {
			tb.Fatal(err)
		}
	}
}

// Block is the block that the kernel of a node writes: struct
// o2hb_disk_heartbeat_block with crc32_le(0, …) over all of it. lib/crc32.c.
func Block(s volume.Slot, size int) []byte {
	b := make([]byte, size)
	// The offsets are those of hb_seq, hb_node, hb_generation and hb_dead_ms. The checksum, hb_cksum, is at 0x0c.
	binary.LittleEndian.PutUint64(b[0x00:], s.Sequence)
	b[0x08] = byte(s.Node)
	binary.LittleEndian.PutUint64(b[0x10:], s.Generation)
	binary.LittleEndian.PutUint32(b[0x18:], uint32(s.DeadTime.Milliseconds()))
	var crc uint32
	for _, c := range b {
		crc ^= uint32(c)
		for range 8 {
			crc = crc>>1 ^ 0xedb88320*(crc&1) // the polynomial of CRC-32, bit-reversed
		}
	}
	binary.LittleEndian.PutUint32(b[0x0c:], crc)
	return b
}

// moduleRoot returns the folder of go.mod, above that of the test.
func moduleRoot(tb testing.TB) string {
	tb.Helper()
	dir, err := os.Getwd()
	for err == nil {
		if _, err = os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if parent := filepath.Dir(dir); parent != dir {
			dir, err = parent, nil
		}
	}
	tb.Fatal(err)
	return ""
}

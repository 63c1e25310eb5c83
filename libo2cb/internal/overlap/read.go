// SPDX-License-Identifier: Apache-2.0

package overlap

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"math/bits"

	"github.com/o2cb-go/o2cb/internal/debugfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// reading is the state of a region at one moment.
type reading struct {
	blocks    map[int]volume.Slot // by node
	liveNodes []int               // according to the kernel; empty without debugfs
	original  bool                // see isOriginal
	mounted   []int               // the nodes in the slot map; empty if it cannot be read
	expired   []int               // the nodes whose block is recorded as silent for the dead time; only for the stopping region
}

func (q query) read(region cluster.Region) (reading, error) {
	path, err := volume.Node(q.Root, region.Device)
	if err != nil {
		return reading{}, err
	}
	return q.readDevice(path, region)
}

func (q query) readDevice(path string, region cluster.Region) (reading, error) {
	device, err := volume.OpenDevice(path)
	if err != nil {
		return reading{}, err
	}
	defer device.Close()
	v, err := volume.Read(device, device.SectorSize())
	if err != nil {
		return reading{}, err
	}
	if v.UUID != region.Name {
		return reading{}, fmt.Errorf("%s does not hold the volume %s", path, region.Name)
	}
	mount, _ := stack.New(q.Root, nil).DebugFS() // it is optional
	r := reading{
		blocks:    map[int]volume.Slot{},
		liveNodes: debugfs.Nodes(mount, "o2hb/"+region.Name+"/livenodes"),
		original:  isOriginal(device, v),
	}
	if slots, err := volume.FindSlotMap(device); err == nil {
		r.mounted, _ = slots.Nodes(device)
	}
	blocks, err := volume.ReadSlots(device, v.Area)
	for _, b := range blocks {
		r.blocks[b.Number] = b
		if region == q.Stopping && len(r.liveNodes) == 0 && hbrecord.Ended(q.Root).Has(b, b.DeadTime) {
			r.expired = append(r.expired, b.Number)
		}
	}
	return r, err
}

// The place of s_uuid_hash, and OCFS2_HASH_SHIFT: fs/ocfs2/ocfs2_fs.h.
const (
	superblockNumber = 2
	uuidHashOffset   = 0xc0 + 0x44
	hashShift        = 5
)

// isOriginal reports whether a volume is known to have the UUID that mkfs.ocfs2 gave it. A snapshot needs a new UUID
// to run beside its original, but keeps the hash of the old one, which is the seed for the names on the disk.
// A volume without extended attributes and indexed directories has no hash.
func isOriginal(device io.ReaderAt, v *volume.Volume) bool {
	var stored [4]byte
	if _, err := device.ReadAt(stored[:], int64(superblockNumber*v.BlockSize+uuidHashOffset)); err != nil {
		return false
	}
	uuid, _ := hex.DecodeString(v.UUID) // package volume has encoded it
	var hash uint32
	for _, b := range uuid {
		hash = bits.RotateLeft32(hash, hashShift) ^ uint32(b)
	}
	return hash == binary.LittleEndian.Uint32(stored[:])
}

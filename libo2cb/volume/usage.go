// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"fmt"
	"io"
)

// id1.bitmap1 of struct ocfs2_dinode, in clusters.
const (
	bitmapUsed  = 0xb8 // i_used, u32
	bitmapTotal = 0xbc // i_total, u32
)

// Usage returns how many bytes of the volume on r are allocated, as statfs(2) counts them. It takes no lock, so it lacks
// the changes that are only in a journal so far. If more than 90 % are allocated, it also returns the part of them that the
// nodes have reserved and not used yet. It returns the same errors as [Read].
func (v *Volume) Usage(r io.ReaderAt) (used, reserved uint64, err error) {
	super, _, err := findSuper(r)
	if err != nil {
		return 0, 0, err
	}
	d, _, err := checkSuper(super, r)
	if err != nil {
		return 0, 0, err
	}
	dir := u64(super, superSystemDir)
	_, global, err := d.systemFile(dir, "global_bitmap", "global bitmap")
	if err != nil {
		return 0, 0, err
	}
	used = uint64(u32(global, bitmapUsed)) * uint64(v.ClusterSize)
	if used <= v.Size()/10*9 {
		return used, 0, nil
	}
	// Each slot has a local allocator: a range of clusters that its node has
	// reserved. The global bitmap counts the whole range as used.
	for slot := range v.MaxSlots {
		_, local, err := d.systemFile(dir, fmt.Sprintf("local_alloc:%04d", slot), "local allocator")
		if err != nil {
			return 0, 0, err
		}
		total := u32(local, bitmapTotal)
		reserved += uint64(total-min(total, u32(local, bitmapUsed))) * uint64(v.ClusterSize)
	}
	return used, reserved, nil
}

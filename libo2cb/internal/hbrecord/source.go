// SPDX-License-Identifier: Apache-2.0

package hbrecord

import "github.com/o2cb-go/o2cb/libo2cb/volume"

// FindSource returns the region of which a starting region is a copy, or "" if that is not known. before is this
// node's block in the starting region, as it was before the start.
//
// A snapshot of a mounted volume contains this node's heartbeat block of the original. So if before has a generation
// that is recorded for another region, that region is the source.
func (s Store) FindSource(region string, before volume.Slot) string {
	for _, r := range s.load(before.Number) {
		if before.Valid && before.Generation != 0 && r.Block.Generation == before.Generation && r.region != region {
			return r.region
		}
	}
	// The first start of the copy overwrites that block. After that, only the copy's own record names the source.
	return s.Source(region, before.Number)
}

// Source returns the source that is recorded for a region and a node, or "" if there is none.
func (s Store) Source(region string, node int) string {
	for _, r := range s.load(node) {
		if r.region == region {
			return r.Source
		}
	}
	return ""
}

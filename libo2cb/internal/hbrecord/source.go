// SPDX-License-Identifier: Apache-2.0

package hbrecord

import "github.com/o2cb-go/o2cb/libo2cb/volume"

// FindSource returns the other region of which a starting region is a copy, or "" if that is not known. before is this
// node's block from before the start. A snapshot of a mounted volume has a block of that volume's heartbeat.
func (s Store) FindSource(region string, before volume.Slot) string {
	for _, r := range s.load(before.Number) {
		if before.Valid && before.Generation != 0 && r.Block.Generation == before.Generation && r.region != region {
			return r.region
		}
	}
	return s.Source(region, before.Number) // its first start has overwritten the block
}

// Source returns the field Source of a record, or "".
func (s Store) Source(region string, node int) string {
	for _, r := range s.load(node) {
		if r.region == region {
			return r.Source
		}
	}
	return ""
}

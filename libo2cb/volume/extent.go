// SPDX-License-Identifier: Apache-2.0

package volume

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
	tree := extentTree{disk: d, what: what, blocksLeft: maxExtentBlocks}
	return tree.walk(node, at, n, int(u16(node, at+listDepth)))
}

// extentTree reads the extent tree of one file.
type extentTree struct {
	*disk
	what       string // the file, for errors
	blocksLeft int    // how many more blocks may be read
}

// walk returns the extents below the list at offset at of node, which is block n. The list must have the given depth.
func (t *extentTree) walk(node []byte, at int, n uint64, depth int) ([]extent, error) {
	op := "read " + t.what
	if got := int(u16(node, at+listDepth)); got != depth {
		return nil, corrupt(op, n, "extent tree of depth %d where %d was expected", got, depth)
	}
	used, capacity := int(u16(node, at+listUsed)), (len(node)-at-listRecords)/recordSize
	if count := int(u16(node, at+listCount)); count > capacity || used > count {
		return nil, corrupt(op, n, "extent list with %d of %d records, but there is room for %d", used, count, capacity)
	}
	var found []extent
	for i := range used {
		record := node[at+listRecords+i*recordSize:][:recordSize]
		if depth > 0 {
			below, err := t.descend(u64(record, recordBlock), depth-1)
			if err != nil {
				return nil, err
			}
			found = append(found, below...)
			continue
		}
		e := extent{
			offset: uint64(u32(record, recordStart)) << t.clusterLog,
			block:  u64(record, recordBlock),
			blocks: uint64(u16(record, recordLeafClusters)) << t.clusterLog,
		}
		inVolume := e.block > superBlockNumber && e.block < t.blocks && e.blocks <= t.blocks-e.block
		if !inVolume || e.blocks == 0 {
			return nil, corrupt(op, n, "extent of %d blocks at block %d, the volume has %d",
				e.blocks, e.block, t.blocks)
		}
		found = append(found, e)
	}
	return found, nil
}

// descend reads the extent block n, which is the root of a tree of the given depth.
//
// ocfs2_validate_extent_block in fs/ocfs2/alloc.c.
func (t *extentTree) descend(n uint64, depth int) ([]extent, error) {
	t.blocksLeft--
	if t.blocksLeft < 0 {
		return nil, corrupt("read "+t.what, n, "extent tree of more than %d blocks", maxExtentBlocks)
	}
	block, err := t.readVerified(n, t.what, extentHead)
	if err != nil {
		return nil, err
	}
	return t.walk(block, extentList, n, depth)
}

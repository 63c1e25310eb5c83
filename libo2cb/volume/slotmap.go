// SPDX-License-Identifier: Apache-2.0

package volume

import "io"

// The two formats of the slot map: struct ocfs2_slot_map and struct ocfs2_extended_slot.
const (
	slotMapFile = "slot_map"

	incompatExtendedSlotMap = 0x0100 // OCFS2_FEATURE_INCOMPAT_EXTENDED_SLOT_MAP

	classicSlotSize  = 2      // the node's number, u16
	classicSlotFree  = 0xffff // OCFS2_INVALID_SLOT
	extendedSlotSize = 8
	extendedValid    = 0 // es_valid, u8
	extendedNode     = 4 // es_node_num, u32
)

// SlotMap is the location of a volume's slot map, which lists the nodes that have mounted the volume.
// A node leaves the map when it unmounts, or when another node has replayed its journal.
//
// tunefs.ocfs2 can move the map while no node has the volume mounted.
type SlotMap struct {
	blocks    []uint64
	blockSize int
	slots     int
	slotSize  int
	journals  map[int]journal // by slot; filled as they are needed
}

// FindSlotMap locates the slot map on r, which is the whole device. It returns the same errors as [Read].
func FindSlotMap(r io.ReaderAt) (*SlotMap, error) {
	const what = "slot map"
	super, _, err := findSuper(r)
	if err != nil {
		return nil, err
	}
	d, features, err := checkSuper(super, r)
	if err != nil {
		return nil, err
	}
	m := &SlotMap{blockSize: d.blockSize, slots: int(u16(super, superMaxSlots)), slotSize: classicSlotSize}
	if features.Has(incompatExtendedSlotMap) {
		m.slotSize = extendedSlotSize
	}
	if m.slots == 0 {
		return m, nil // a heartbeat device
	}
	n, inode, err := d.systemFile(u64(super, superSystemDir), slotMapFile, what)
	if err != nil {
		return nil, err
	}
	extents, err := d.extents(inode, inodeBody, n, what)
	if err != nil {
		return nil, err
	}
	needed := (m.slots*m.slotSize + m.blockSize - 1) / m.blockSize
	for _, e := range extents {
		if e.offset != uint64(len(m.blocks)) {
			break
		}
		for i := uint64(0); i < e.blocks && len(m.blocks) < needed; i++ {
			m.blocks = append(m.blocks, e.block+i)
		}
	}
	if len(m.blocks) < needed {
		return nil, corrupt("read "+what, n, "%d blocks, and %d slots need %d", len(m.blocks), m.slots, needed)
	}
	return m, nil
}

// Nodes returns the numbers of the nodes in the map, in the order of their slots. Reads from r must
// not be cached: use [OpenDevice]. The error is an *Error.
func (m *SlotMap) Nodes(r io.ReaderAt) ([]int, error) {
	slots, err := m.read(r)
	var nodes []int
	for _, s := range slots {
		nodes = append(nodes, s.node)
	}
	return nodes, err
}

// usedSlot is an entry of the map.
type usedSlot struct{ number, node int }

func (m *SlotMap) read(r io.ReaderAt) (used []usedSlot, err error) {
	content := make([]byte, len(m.blocks)*m.blockSize)
	for i, n := range m.blocks {
		if err := readFull(r, content[i*m.blockSize:][:m.blockSize], int64(n)*int64(m.blockSize)); err != nil {
			return nil, readError("read slot map", int64(n), err)
		}
	}
	for i := range m.slots {
		switch slot := content[i*m.slotSize:]; {
		case m.slotSize == classicSlotSize && u16(slot, 0) != classicSlotFree:
			used = append(used, usedSlot{i, int(u16(slot, 0))})
		case m.slotSize == extendedSlotSize && slot[extendedValid] != 0:
			used = append(used, usedSlot{i, int(u32(slot, extendedNode))})
		}
	}
	return used, nil
}

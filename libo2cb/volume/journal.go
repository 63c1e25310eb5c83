// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// folioSize is the size of the largest unit in the page cache, with pages of 4 KiB. The kernel drops only whole units.
const folioSize = 2 << 20

// DropJournals removes the journals of the nodes in the map from this machine's page cache. It skips the
// node with the number except. The kernel would otherwise replay an old copy that a program such as blkid has left
// there, and lose committed writes. d must be the device of the map. Calls must not overlap.
func (m *SlotMap) DropJournals(d *Device, except int) error {
	slots, err := m.read(d)
	if err != nil { // the journals of the earlier calls need no read
		for _, j := range m.journals {
			err = errors.Join(err, m.drop(d, j.extents))
		}
		return err
	}
	for _, s := range slots {
		if s.node != except {
			j, failed := m.journal(d, s.number)
			err = errors.Join(err, failed, m.drop(d, j.extents))
		}
	}
	return err
}

func (m *SlotMap) drop(d *Device, extents []extent) (err error) {
	for _, e := range extents {
		from, to := int64(e.block)*int64(m.blockSize), int64(e.block+e.blocks)*int64(m.blockSize)
		from, to = from&^(folioSize-1), (to+folioSize-1)&^(folioSize-1)
		err = errors.Join(err, os.NewSyscallError("fadvise", unix.Fadvise(int(d.file.Fd()), from, to-from, unix.FADV_DONTNEED)))
	}
	return err
}

// Journal is like [SlotMap.Nodes], and also returns the slot of one node and the recovery generation of its journal.
// Each replay raises the generation, whichever node has the slot afterwards. slot is -1 if the node is not in the map.
// Calls must not overlap.
func (m *SlotMap) Journal(r io.ReaderAt, node int) (nodes []int, slot int, generation uint32, err error) {
	slots, err := m.read(r)
	slot = -1
	for _, s := range slots {
		if nodes = append(nodes, s.node); s.node == node {
			slot = s.number
		}
	}
	if slot < 0 {
		return nodes, slot, 0, err
	}
	j, err := m.journal(r, slot)
	if err != nil {
		return nil, -1, 0, err
	}
	inode := make([]byte, m.blockSize)
	if err := readFull(r, inode, int64(j.inode)*int64(m.blockSize)); err != nil {
		return nil, -1, 0, readError("read journal", int64(j.inode), err)
	}
	if string(inode[:len(inodeSignature)]) != inodeSignature {
		return nil, -1, 0, corrupt("read journal", j.inode, "no inode")
	}
	return nodes, slot, u32(inode, inodeRecoveries), nil
}

// journal is the place of a slot's journal. Like the map, it changes only while no node has the volume mounted.
type journal struct {
	inode   uint64
	extents []extent
}

func (m *SlotMap) journal(r io.ReaderAt, slot int) (j journal, err error) {
	const what = "journal"
	if j, known := m.journals[slot]; known {
		return j, nil
	}
	super, _, err := findSuper(r)
	if err != nil {
		return j, err
	}
	d, _, err := checkSuper(super, r)
	if err != nil {
		return j, err
	}
	n, inode, err := d.systemFile(u64(super, superSystemDir), fmt.Sprintf("journal:%04d", slot), what)
	if err != nil {
		return j, err
	}
	extents, err := d.extents(inode, inodeBody, n, what)
	if err != nil {
		return j, err
	}
	if m.journals == nil {
		m.journals = map[int]journal{}
	}
	m.journals[slot] = journal{n, extents}
	return m.journals[slot], nil
}

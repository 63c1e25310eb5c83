// SPDX-License-Identifier: Apache-2.0

package volume

import (
	"errors"
	"fmt"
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
		for _, extents := range m.journals {
			err = errors.Join(err, m.drop(d, extents))
		}
		return err
	}
	for _, s := range slots {
		if s.node != except {
			extents, failed := m.journal(d, s.number)
			err = errors.Join(err, failed, m.drop(d, extents))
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

// journal returns the extents of a slot's journal. Like the map, they change only while no node has the volume mounted.
func (m *SlotMap) journal(device *Device, slot int) ([]extent, error) {
	const what = "journal"
	if extents, known := m.journals[slot]; known {
		return extents, nil
	}
	super, _, err := findSuper(device)
	if err != nil {
		return nil, err
	}
	d, _, err := checkSuper(super, device)
	if err != nil {
		return nil, err
	}
	n, inode, err := d.systemFile(u64(super, superSystemDir), fmt.Sprintf("journal:%04d", slot), what)
	if err != nil {
		return nil, err
	}
	extents, err := d.extents(inode, inodeBody, n, what)
	if err != nil {
		return nil, err
	}
	if m.journals == nil {
		m.journals = map[int][]extent{}
	}
	m.journals[slot] = extents
	return extents, nil
}

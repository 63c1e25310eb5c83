// SPDX-License-Identifier: Apache-2.0

package host

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/internal/superblock"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file implements [Volume] for a real device. Other nodes write to the same device, so the page cache of this node can be
// outdated. All reads and writes bypass it. Otherwise a living node could look silent, and a write could restore old blocks.

// diskVolume opens its device for each call. A descriptor that stays open would make lvchange and drbdadm fail
// after an unmount.
type diskVolume struct {
	root    string // the machine's root directory
	path    string // the device
	super   *volume.Volume
	slotMap *volume.SlotMap // where the slot map is; nil until its first use
}

func (l *linux) Volume(device string) (Volume, error) {
	path, err := volume.Node(l.root, device)
	if err != nil {
		return nil, fmt.Errorf("find %s in /dev: %w", device, err)
	}
	v := &diskVolume{root: l.root, path: path}
	d, err := volume.OpenDevice(path)
	if err != nil {
		return v, err
	}
	defer d.Close()
	v.super, err = volume.Read(d, d.SectorSize())
	return v, err
}

// VolumeAt returns the volume on the device at a path, whose superblock the caller has read.
func VolumeAt(root, path string, super *volume.Volume) Volume {
	return &diskVolume{root: root, path: path, super: super}
}

func (v *diskVolume) Superblock() *volume.Volume { return v.super }

func (v *diskVolume) Heartbeats(nodes int) ([]volume.Slot, error) {
	area := v.super.Area
	area.Blocks = min(area.Blocks, nodes)
	d, err := volume.OpenDevice(v.path)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return volume.ReadSlots(d, area)
}

func (v *diskVolume) Slots(node int) (nodes []int, slot int, replays uint32, err error) {
	d, err := volume.OpenDevice(v.path)
	if err != nil {
		return nil, 0, 0, err
	}
	defer d.Close()
	if err := v.findSlotMap(d); err != nil {
		return nil, 0, 0, err
	}
	return v.slotMap.Journal(d, node)
}

func (v *diskVolume) DropJournals(except int) error {
	d, err := volume.OpenDevice(v.path)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := v.findSlotMap(d); err != nil {
		return err
	}
	return v.slotMap.DropJournals(d, except)
}

// findSlotMap sets v.slotMap, unless it is known already.
func (v *diskVolume) findSlotMap(d *volume.Device) (err error) {
	if v.slotMap != nil {
		return nil
	}
	v.slotMap, err = volume.FindSlotMap(d)
	return err
}

func (v *diskVolume) Demote(m Mount, global bool) error {
	folder := filepath.Join(v.root, mountsDir, m.Device)
	return superblock.Demote(superblock.Mount{UUID: v.super.UUID, Folder: folder, Inode: m.Inode, Global: global})
}

func (v *diskVolume) EditBlock(node int, edit func([]byte) bool) error {
	// A write beyond the heartbeat area would damage the file system.
	area := v.super.Area
	if node >= area.Blocks {
		return fmt.Errorf("%s has no heartbeat block for node %d", v.path, node)
	}
	// One page of the page cache can hold the blocks of several nodes: eight with sectors of 512 bytes and pages of 4 KiB.
	// Without O_DIRECT, the write could also put old heartbeats of the other nodes back on the disk.
	f, err := os.OpenFile(v.path, os.O_RDWR|unix.O_DIRECT|unix.O_DSYNC, 0)
	if err != nil {
		return err
	}
	defer f.Close() // O_DSYNC has reported all errors
	// O_DIRECT needs an aligned buffer.
	block, err := unix.Mmap(-1, 0, area.BlockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	defer unix.Munmap(block)

	offset := (int64(area.StartBlock) + int64(node)) * int64(area.BlockBytes)
	// After a failed read, the buffer does not have the block. Writing it could end the heartbeat of a living node, and
	// the other nodes would then replay its journal.
	if _, err := f.ReadAt(block, offset); err != nil {
		return err
	}
	if mustWrite := edit(block); !mustWrite {
		return nil
	}
	_, err = f.WriteAt(block, offset)
	return err
}

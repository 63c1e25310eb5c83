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

// diskVolume opens its device for each call. A descriptor that stays open would make lvchange and drbdadm fail
// after an unmount.
type diskVolume struct {
	root, path string
	super      *volume.Volume
	slotMap    *volume.SlotMap // found at its first use
}

func (l *linux) Volume(device string) (Volume, error) {
	path, err := volume.Node(l.root, device)
	if err != nil {
		return nil, fmt.Errorf("find %s in /dev: %w", device, err)
	}
	v := &diskVolume{root: l.root, path: path}
	return v, v.open(func(d *volume.Device) (err error) {
		v.super, err = volume.Read(d, d.SectorSize())
		return err
	})
}

// VolumeAt returns the volume on the device at a path, whose superblock the caller has read.
func VolumeAt(root, path string, super *volume.Volume) Volume {
	return &diskVolume{root: root, path: path, super: super}
}

func (v *diskVolume) open(use func(*volume.Device) error) error {
	d, err := volume.OpenDevice(v.path)
	if err != nil {
		return err
	}
	defer d.Close()
	return use(d)
}

func (v *diskVolume) openSlotMap(use func(*volume.Device) error) error {
	return v.open(func(d *volume.Device) (err error) {
		if v.slotMap == nil {
			if v.slotMap, err = volume.FindSlotMap(d); err != nil {
				return err
			}
		}
		return use(d)
	})
}

func (v *diskVolume) Superblock() *volume.Volume { return v.super }

func (v *diskVolume) Heartbeats(nodes int) (blocks []volume.Slot, err error) {
	area := v.super.Area
	area.Blocks = min(area.Blocks, nodes)
	err = v.open(func(d *volume.Device) (err error) {
		blocks, err = volume.ReadSlots(d, area)
		return err
	})
	return blocks, err
}

func (v *diskVolume) Slots(node int) (nodes []int, slot int, replays uint32, err error) {
	err = v.openSlotMap(func(d *volume.Device) (err error) {
		nodes, slot, replays, err = v.slotMap.Journal(d, node)
		return err
	})
	return nodes, slot, replays, err
}

func (v *diskVolume) DropJournals(except int) error {
	return v.openSlotMap(func(d *volume.Device) error { return v.slotMap.DropJournals(d, except) })
}

func (v *diskVolume) Demote(m Mount, global bool) error {
	folder := filepath.Join(v.root, mountsDir, m.Device)
	return superblock.Demote(superblock.Mount{UUID: v.super.UUID, Folder: folder, Inode: m.Inode, Global: global})
}

// EditBlock bypasses the page cache, in which one page holds the blocks of eight nodes.
func (v *diskVolume) EditBlock(node int, edit func([]byte) bool) error {
	area := v.super.Area
	if node >= area.Blocks {
		return fmt.Errorf("%s has no heartbeat block for node %d", v.path, node)
	}
	f, err := os.OpenFile(v.path, os.O_RDWR|unix.O_DIRECT|unix.O_DSYNC, 0)
	if err != nil {
		return err
	}
	defer f.Close() // O_DSYNC has reported all errors
	aligned, err := unix.Mmap(-1, 0, area.BlockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	defer unix.Munmap(aligned)
	offset := (int64(area.StartBlock) + int64(node)) * int64(area.BlockBytes)
	if _, err = f.ReadAt(aligned, offset); err == nil && edit(aligned) {
		_, err = f.WriteAt(aligned, offset)
	}
	return err
}

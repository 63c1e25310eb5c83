// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file finds out what is on a disk, and whether another machine uses it. The answers decide whether init may
// erase the disk. An OCFS2 volume shows its users in two places: the heartbeat blocks, and the slot map, which lists
// the nodes that have mounted it.

// Volume is an OCFS2 volume on the disk.
type Volume struct {
	UUID     string
	Label    string
	Cluster  string
	Slots    int
	Foreign  bool  `json:",omitempty"` // it is for another cluster stack
	Global   bool  // it needs a global heartbeat
	Finished bool  // mkfs.ocfs2 was not interrupted
	Occupied bool  // a node has it mounted or did not unmount it, or the slot map cannot be read
	Beating  []int // the numbers of the nodes that use it now
}

// signature identifies a file system, a RAID or a partition table, as wipefs(8) lists it.
type signature struct{ Type, UUID, Label, Usage string }

// signatures lists all signatures on a disk. blkid(8) prints nothing if there are several.
func (m *Machine) signatures(ctx context.Context, disk string) ([]signature, error) {
	out, err := m.output(ctx, "wipefs", "--json", "--output", "TYPE,UUID,LABEL,USAGE", m.path(disk))
	if err != nil || strings.TrimSpace(out) == "" { // older versions print nothing for an empty disk
		return nil, err
	}
	var list struct{ Signatures []signature }
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		return nil, fmt.Errorf("read the output of wipefs %s: %w", disk, err)
	}
	return list.Signatures, nil
}

// dropCache empties this machine's cache of a disk. It may hold what was there before another machine wrote.
func (m *Machine) dropCache(disk string) error {
	f, err := os.Open(m.path(disk))
	if err != nil {
		return err
	}
	_, _ = unix.IoctlRetInt(int(f.Fd()), unix.BLKFLSBUF)
	return f.Close()
}

// readContent reads what is on the disk.
func (m *Machine) readContent(ctx context.Context, d *Disk, disk string) (err error) {
	if len(d.Mounted) == 0 {
		if err := m.dropCache(disk); err != nil {
			return err
		}
	}
	// An exclusive open fails with EBUSY while the disk is mounted, or another program has opened it exclusively.
	if fd, err := unix.Open(m.path(disk), unix.O_RDONLY|unix.O_EXCL|unix.O_CLOEXEC, 0); err == nil {
		_ = unix.Close(fd)
	} else {
		d.Busy = errors.Is(err, unix.EBUSY)
	}
	if d.signatures, err = m.signatures(ctx, disk); err != nil {
		return err
	}
	device, err := volume.OpenDevice(m.path(disk))
	if err != nil {
		return err
	}
	defer device.Close()
	d.Blank = isBlank(device)
	for _, s := range d.signatures {
		name := s.Type
		switch {
		case strings.HasPrefix(s.Usage, "partition"):
			name = "a partition table (" + s.Type + ")"
		case strings.HasPrefix(s.Type, "ext"):
			d.InUse = ext4InUse(device)
		case s.Usage == "raid" && s.Type != "LVM2_member":
			d.Member = s.Type
		}
		if !slices.Contains(d.Content, name) {
			d.Content = append(d.Content, name)
		}
	}
	m.readVolume(ctx, d, disk, device)
	return nil
}

// isBlank reports whether a disk has only zeros before probeOffset. It does not read the block of the probe (probe.go),
// because an interrupted call may have left a probe there.
func isBlank(device *volume.Device) bool {
	start := make([]byte, probeOffset)
	_, err := device.ReadAt(start, 0)
	return err == nil && bytes.Count(start, []byte{0}) == len(start)
}

// readVolume reads the OCFS2 volume on the disk, if there is one, and looks for its users.
func (m *Machine) readVolume(ctx context.Context, d *Disk, disk string, device *volume.Device) {
	v, err := volume.Open(m.path(disk))
	if err != nil && !slices.Contains(d.Content, "ocfs2") {
		return
	}
	occupied, known := m.readSlotMap(ctx, disk)
	// The disk has the signature of OCFS2, but this program cannot open the volume. It may still be in use.
	if err != nil {
		if occupied {
			d.InUse = Unclean
		} else if !known && !errors.Is(err, volume.ErrCorrupt) { // a newer kernel may know its features
			d.InUse = "its slot map cannot be read, so another machine may have it mounted"
		}
		return
	}
	nodes, _ := m.beating(device, v) // if the blocks cannot be read, the slot map still shows a mount
	switch {
	// Owner names a RAID or a similar device whose signature is on the disk too. Only without one is the volume that
	// of the disk itself.
	case v.Owner == "":
		finished := !m.unfinished(ctx, disk, device, v)
		mayBeOccupied := !known && finished && !v.HeartbeatDevice
		d.Volume = &Volume{UUID: v.UUID, Label: v.Label, Cluster: v.ClusterName, Slots: v.MaxSlots, Global: v.GlobalHeartbeat,
			Foreign: !v.LocalMount && v.Stack != stack.Label, Finished: finished, Occupied: occupied || mayBeOccupied, Beating: nodes}
	case len(nodes) > 0:
		d.InUse = fmt.Sprintf("node %d of a cluster writes heartbeats to it", nodes[0])
	case occupied:
		d.InUse = Unclean
	case slices.Equal(d.Content, []string{"ocfs2"}):
		// wipefs does not list the owner's signature. It may be a false one on a volume that is still needed.
		d.Member = v.Owner
	}
}

// Unclean describes a file system whose superblock says that it is mounted.
const Unclean = "another machine has it mounted, or it was not unmounted cleanly"

// ext4InUse returns why an ext4 file system may be in use, or "". Its superblock has the flag needs_recovery while it
// is mounted on any machine.
func ext4InUse(device *volume.Device) string {
	block := make([]byte, 4096)
	if _, err := device.ReadAt(block, 0); err != nil {
		return ""
	}
	// The superblock begins at byte 1024. It has s_feature_incompat at 0x60, and s_last_mounted at 0x88.
	super := block[1024:]
	const needsRecovery = 0x4
	if binary.LittleEndian.Uint32(super[0x60:])&needsRecovery == 0 {
		return ""
	}
	if where, _, _ := bytes.Cut(super[0x88:0x88+64], []byte{0}); len(where) > 0 {
		return Unclean + "; it was last mounted on " + string(where)
	}
	return Unclean
}

// readSlotMap reports whether the slot map of a volume lists a node. That is the only trace of a mount without heartbeats
// on the volume itself: with a global heartbeat, with another cluster stack, or without a cluster.
func (m *Machine) readSlotMap(ctx context.Context, disk string) (occupied, known bool) {
	// debugfs.ocfs2 also exits with 0 when it cannot read the map. Only the heading shows success.
	out, _ := m.output(ctx, "debugfs.ocfs2", "-R", "slotmap", m.path(disk))
	_, rows, known := strings.Cut(out, "Node#")
	return strings.TrimSpace(rows) != "", known
}

// unfinished reports whether mkfs.ocfs2 was interrupted. That program writes the superblock early, and lost+found
// last.
//
// An unfinished volume is erased, so the answer is false in case of doubt. A missing lost+found is not enough,
// because people remove it, for a database for example. Nor is the exit status of debugfs.ocfs2, which is 0 even if
// it cannot read the volume. No node may ever have written a heartbeat, and the root directory must list exactly "."
// and "..".
func (m *Machine) unfinished(ctx context.Context, disk string, device *volume.Device, v *volume.Volume) bool {
	slots, err := volume.ReadSlots(device, v.Area)
	if err != nil || slices.ContainsFunc(slots, func(s volume.Slot) bool { return s.Valid }) {
		return false // a node has used it, and its journal may have files that the root directory does not show yet
	}
	out, err := m.output(ctx, "debugfs.ocfs2", "-R", "ls /", m.path(disk))
	entries := strings.Split(strings.TrimSpace(out), "\n")
	rootIsEmpty := len(entries) == 2 && strings.HasSuffix(entries[0], " .") && strings.HasSuffix(entries[1], " ..")
	return err == nil && rootIsEmpty
}

// watched is the time between two readings of the heartbeat blocks. It is more than two heartbeat intervals.
const watched = 4500 * time.Millisecond

// beating returns the numbers of the nodes that write heartbeats to a volume now. It does not wait if all generations
// are 0, which means that no node has a heartbeat running.
func (m *Machine) beating(device *volume.Device, v *volume.Volume) ([]int, error) {
	before, err := volume.ReadSlots(device, v.Area)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(before, func(s volume.Slot) bool { return s.Generation != 0 }) {
		return nil, nil
	}
	m.sleep(watched)
	after, err := volume.ReadSlots(device, v.Area)
	if err != nil {
		return nil, err
	}
	return volume.Beating(before, after), nil
}

// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
)

// ErrFenced means that a disk is reserved and this node cannot get a key.
var ErrFenced = keys.ErrFenced

// Join registers this node's key on the disks below a block device, if storage fencing is on or the cluster
// has reserved them. It also removes the keys of this node's earlier boots. So call it only when no other
// machine runs with this node's number: see package admission.
//
// After a crash with watchdog fencing, Join can wait until the dead time and about 20 seconds have passed since the boot.
//
// Join also empties the device's page cache, so that a mount replays the journals of dead nodes from the disk.
//
// Join fails only if ctx ends, or on a disk that this cluster has reserved: if the disk would refuse this node's
// writes, or if a key of an earlier boot cannot be removed. The service reports all other problems.
func Join(ctx context.Context, device string) error {
	// A mount empties the cache only if it changes the device's block size. If the open fails, the mount reports that.
	if f, err := os.OpenFile(device, os.O_RDONLY|unix.O_NONBLOCK, 0); err == nil {
		_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
		_ = f.Close()
	}
	m, name, err := findDevice(device)
	if err != nil {
		return nil // only a block device can be reserved
	}
	return keys.Join(ctx, m, name)
}

// findDevice returns this machine, and the kernel's name of the block device at a path.
func findDevice(path string) (m host.Machine, name string, err error) {
	info, err := os.Stat(path)
	if err == nil && info.Mode().Type() != fs.ModeDevice {
		err = fmt.Errorf("%s: %w", path, unix.ENOTBLK)
	} else if err == nil {
		name, err = blockdev.ByPath(path).LinkedName()
	}
	return host.Linux("/"), name, err
}

// Inspect reads the keys of the disks below a block device. It changes nothing, and needs neither a cluster
// nor a volume. Without a cluster, nodes have numbers instead of names. A disk that could be reserved, and
// has no keys, is [Off].
func Inspect(device string) ([]Disk, error) {
	m, name, err := findDevice(device)
	if err != nil {
		return nil, err
	}
	reports, err := keys.Inspect(m, name)
	return disksOf(reports), err
}

// AddKey lets this machine write to the reserved disks below a block device, as fsck.ocfs2 and mkfs.ocfs2
// must. It needs no cluster. The key lasts until [RemoveKey], or until this machine mounts a volume there.
// added is false if the machine could write already.
func AddKey(ctx context.Context, device string) (added bool, err error) {
	m, name, err := findDevice(device)
	if err != nil {
		return false, err
	}
	return keys.AddKey(ctx, m, name)
}

// RemoveKey undoes [AddKey] on this machine. removed is false if it had no such key.
func RemoveKey(ctx context.Context, device string) (removed bool, err error) {
	m, name, err := findDevice(device)
	if err != nil {
		return false, err
	}
	return keys.RemoveKey(ctx, m, name)
}

// Reserve reserves the disks below a block device now, although some nodes have no key. It refuses if such
// a node uses a volume there. This node must have registered its key.
func Reserve(ctx context.Context, device string) error {
	m, name, err := findDevice(device)
	if err != nil {
		return err
	}
	return keys.Reserve(ctx, m, name)
}

// Clear removes the reservation and all keys from the disks below a block device. Nodes with storage
// fencing on register again. Without force it refuses if a fenced node has not come back, because that
// node may only be paused. It also refuses to remove the keys of another program, or of a running
// cluster that this machine is not a part of.
func Clear(ctx context.Context, device string, force bool) error {
	m, name, err := findDevice(device)
	if err != nil {
		return err
	}
	return keys.Clear(ctx, m, name, force)
}

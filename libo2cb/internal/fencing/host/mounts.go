// SPDX-License-Identifier: Apache-2.0

package host

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// This file finds the mounted OCFS2 volumes. Each mount has a slot in its volume's slot map. Package selfreset resets a node
// whose mount has lost its slot, because that means that another node has replayed its journal. An unmount frees the slot
// too. So a mount must count as ended before that happens, or an unmount would reset the node.

// mountsDir has a folder for each mounted volume, in any mount namespace, with the name of its device. The kernel makes that
// folder after the mount has taken its slot.
const mountsDir = "sys/fs/ocfs2"

func (l *linux) Mounts() (all []Mount) {
	devices, _ := smallfile.Directories(filepath.Join(l.root, mountsDir)) // it is missing until the first mount
	for _, device := range devices {
		if m := l.mountOf(device); m.Inode != 0 {
			all = append(all, m)
		}
	}
	return all
}

// mountOf returns the current mount of a device, or the zero Mount if it has none.
func (l *linux) mountOf(device string) Mount {
	info, err := os.Stat(filepath.Join(l.root, mountsDir, device))
	if err != nil {
		return Mount{}
	}
	return Mount{Device: device, Inode: uint64(info.Sys().(*syscall.Stat_t).Ino)}
}

func (l *linux) StillMounted(m Mount) bool {
	// A later mount of the same device has another inode, and may have another slot.
	if l.mountOf(m.Device) != m {
		return false
	}
	if !l.freesSlotFirst {
		return true
	}
	// On this kernel the folder outlasts the slot. But a mount leaves the mount table before it frees its slot.
	number := blockdev.ByName(l.root, m.Device).Number()
	table, _ := procfs.New(l.root).Here("ocfs2")
	return slices.ContainsFunc(table, func(entry procfs.Mount) bool { return entry.Device == number })
}

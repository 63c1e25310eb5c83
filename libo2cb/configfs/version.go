// SPDX-License-Identifier: Apache-2.0

package configfs

import "github.com/o2cb-go/o2cb/libo2cb/kernelfault"

// This file tells from the kernel's version whether it has the faults that this
// package works around.

// host is the root directory from which the kernel's version and threads are read.
const host = "/"

// fixedSeries maps a stable series to its first patch level with the commit "ocfs2/heartbeat: fix
// slot mapping rollback leaks on error paths". With that commit, which is also in 7.1, a failed
// start leaves no thread.
var fixedSeries = map[[2]int]int{{6, 1}: 191, {6, 12}: 114}

// stopsFailedStarts reports whether this kernel stops the thread of a failed start itself. It
// returns false for an unknown kernel.
func stopsFailedStarts(root string) bool {
	v := version(root)
	since, series := fixedSeries[[2]int{v.Major, v.Minor}]
	return v.AtLeast(7, 1) || (series && v.Patch >= since)
}

// detectsUnnumberedNodes reports whether this kernel can tell a node without number from node
// 0; see dropNode.
func detectsUnnumberedNodes(root string) bool { return version(root).AtLeast(5, 1) }

// pidAttributeUnsafe reports whether this kernel may read the attribute pid of a region from
// freed memory, as after a change of the local node (CVE-2026-139797): "ocfs2/cluster: hold
// a reference on the heartbeat thread" is in 6.1.194 and 6.12.119, and not in 7.2.
func pidAttributeUnsafe(root string) bool {
	v := version(root)
	switch [2]int{v.Major, v.Minor} {
	case [2]int{6, 1}:
		return v.Patch >= 191 && v.Patch < 194
	case [2]int{6, 12}:
		return v.Patch >= 110 && v.Patch < 119
	}
	return v.AtLeast(7, 1)
}

// version returns the version of the kernel's sources, 0.0 if it is not known.
func version(root string) kernelfault.Version {
	k, _ := kernelfault.Running(root)
	return k.Version
}

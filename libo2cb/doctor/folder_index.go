// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
)

// removeIndex returns the command that removes the index of folders from a volume. It changes nothing on a volume
// without one. fsck.ocfs2 would rebuild the index with a hash that most kernels do not look for.
func removeIndex(device string) string {
	return "tunefs.ocfs2 --fs-features=noindexed-dirs " + device
}

// indexRisk warns of a volume with the index of folders, unless this kernel finds each name in it.
func (e *examination) indexRisk(target, device string) []Result {
	k, err := kernelfault.Running(e.root)
	if k.HasOneNameHash() || err == nil && k.FindsBothNameHashes() {
		return nil
	}
	device = shellword.Quote(device)
	return []Result{{
		Check:   "volumes",
		State:   Warning,
		Code:    "volume-indexed",
		Subject: target,
		Found:   target + " has an index of folders, so files whose names are not ASCII may not open after fsck.ocfs2 or a change of the kernel",
		// Only fsck.ocfs2 separates two files that the fault has given one name.
		Fix: "unmount the volume on all nodes, then type on one: " + removeIndex(device) + " && fsck.ocfs2 -fy " + device,
	}}
}

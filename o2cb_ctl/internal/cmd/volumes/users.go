// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"slices"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// userHistory remembers which nodes had mounted a volume last.
type userHistory struct {
	last child.Users // the last reading in which a node had mounted it
}

func (h *userHistory) observe(now child.Users) {
	if len(now.Mounted) > 0 {
		h.last = now
	}
}

// unmountedByHand takes a new reading. It reports whether all nodes have unmounted the volume, perhaps for fsck.ocfs2.
// Only a new shutdown note from each of the last users rules that out. self is this node's number.
func (h *userHistory) unmountedByHand(now child.Users, self int) bool {
	h.observe(now)
	if wasMounted, isMounted := len(h.last.Mounted) > 0, len(now.Mounted) > 0; isMounted || !wasMounted {
		return false
	}
	// This node's slot is from its last boot. If it was the only one, fsck.ocfs2 may have cleared it.
	others := slices.DeleteFunc(slices.Clone(h.last.Mounted), func(node int) bool { return node == self })
	lacksNewNote := func(node int) bool {
		note := now.ShutdownNotes[node]
		return note == 0 || note == h.last.ShutdownNotes[node]
	}
	return len(others) == 0 || slices.ContainsFunc(others, lacksNewNote)
}

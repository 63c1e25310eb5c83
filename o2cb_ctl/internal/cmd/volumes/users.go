// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"slices"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/child"
)

// A late mount must not mount a volume that the administrator has unmounted on all nodes, because fsck.ocfs2
// may be running on it. But it should go ahead if the other nodes have merely shut down. To tell these cases
// apart, a node that shuts down leaves a shutdown note on the volume. 0 means that a node has left no note.

// userHistory remembers which nodes were the last to have a volume mounted.
type userHistory struct {
	last child.Users // the last reading in which at least one node had the volume mounted
}

func (h *userHistory) observe(now child.Users) {
	if len(now.Mounted) > 0 {
		h.last = now
	}
}

// unmountedByHand records the reading now, and reports whether all nodes have unmounted the volume for a
// reason other than a shutdown. It assumes so unless each of the last users has left a new shutdown note.
// self is this node's number.
func (h *userHistory) unmountedByHand(now child.Users, self int) bool {
	h.observe(now)
	if wasMounted, isMounted := len(h.last.Mounted) > 0, len(now.Mounted) > 0; isMounted || !wasMounted {
		return false
	}
	// If this node is among the last users, its slot is left over from its last boot. If it was the only user,
	// fsck.ocfs2 may have cleared that slot, so the result is true.
	others := slices.DeleteFunc(slices.Clone(h.last.Mounted), func(node int) bool { return node == self })
	lacksNewNote := func(node int) bool {
		note := now.ShutdownNotes[node]
		return note == 0 || note == h.last.ShutdownNotes[node]
	}
	return len(others) == 0 || slices.ContainsFunc(others, lacksNewNote)
}

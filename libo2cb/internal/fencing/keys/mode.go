// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// mode is what O2CB_STORAGE_FENCING asks of this node. In each mode, a node registers its key on a disk that is
// reserved, and fences dead nodes there.
type mode int

const (
	// off reserves no disk.
	off mode = iota
	// automatic is the default. It reserves a suitable disk only while all nodes have keys, and leaves out a disk on
	// which a healthy node can lose its key. A disk that stays unprotected is no failure.
	automatic
	// required reserves each suitable disk, and restores a lost reservation without the absent nodes.
	required
)

func modeOf(set *settings.Settings) mode {
	switch {
	case set.StorageFencing:
		return required
	case set.StorageFencingOff:
		return off
	}
	return automatic
}

// readMode returns the mode of a machine. Settings that cannot be read may say false, so they mean off.
func readMode(m host.Machine) mode {
	set, err := m.Settings()
	if err != nil {
		return off
	}
	return modeOf(set)
}

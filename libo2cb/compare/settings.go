// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"cmp"
	"hash/crc32"

	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file compares the settings that should be equal on all nodes, but that
// clbuild does not copy to them.

// settingSums has a checksum for each value of [settings.Settings.Uncopied], because the values do not fit into a
// value block. Zero means that the node's version does not publish the setting.
type settingSums [7]uint16

// checksum returns a 16-bit checksum. It is never 0, which means "not
// published".
func checksum(value string) uint16 { return max(uint16(crc32.ChecksumIEEE([]byte(value))), 1) }

func sumsOf(all []settings.Change) (sums settingSums) {
	for i, s := range all {
		sums[i] = checksum(s.Value)
	}
	return sums
}

// differences compares the checksums of a peer with this node's settings.
func (sums settingSums) differences(own []settings.Change) (found []peers.Difference) {
	// A checksum cannot be reversed, but those of the usual values can be
	// recognized.
	words := map[uint16]string{
		checksum(""):             "not set",
		checksum(settings.Reset): settings.Reset,
		checksum(settings.Warn):  settings.Warn,
	}
	for i, s := range own {
		if sums[i] != 0 && sums[i] != checksum(s.Value) {
			found = append(found, peers.Difference{
				Setting: s.Variable,
				Own:     cmp.Or(s.Value, "not set"),
				Theirs:  cmp.Or(words[sums[i]], "another value"),
			})
		}
	}
	return found
}

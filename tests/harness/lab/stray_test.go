// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"slices"
	"testing"
)

func TestExplicitStarts(t *testing.T) {
	for command, want := range map[string][]string{
		"mount /dev/ubda /srv":                                      nil,
		"o2cb_ctl heartbeat stop /dev/ubda":                         nil,
		"o2cb_ctl heartbeat start /dev/ubda && mount /dev/ubdb /v1": {"ubda"},
		"o2cb_ctl heartbeat start /dev/vdb /dev/nbd0":               {"vdb", "nbd0"},
		"ocfs2_hb_ctl -S -d /dev/ubdc":                              {"ubdc"},
		"o2cb_ctl heartbeat start $disk":                            {anyDisk},
	} {
		var h intendedHeartbeats
		if h.addStarts([]string{"sh", "-c", command}); !slices.Equal(h.disks, want) {
			t.Errorf("%s: %q, want %q", command, h.disks, want)
		}
	}
}

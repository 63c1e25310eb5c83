// SPDX-License-Identifier: Apache-2.0

package join

import (
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestUnnoticed(t *testing.T) {
	own, peer := volume.Slot{Number: 1, Valid: true, Generation: 8}, volume.Slot{Valid: true, Generation: 7, Sequence: 100}
	writes, restarted := peer, peer
	writes.Sequence, restarted.Generation = 104, 9
	fenced, both, onlyPeer := volume.Slot{Number: 1, Valid: true, Fence: volume.Fence{Generation: 8}}, []int{0, 1}, []int{0}
	for name, tt := range map[string]struct {
		own, peer            volume.Slot
		before, mounted      []int
		watched, early, want bool
	}{
		"a survivor":                     {own, writes, both, both, true, true, true},
		"a survivor that was paused":     {own, writes, both, both, true, false, true},
		"recovered":                      {own, writes, both, onlyPeer, true, true, false},
		"fenced":                         {fenced, writes, both, both, true, true, false},
		"fenced and recovered":           {fenced, writes, onlyPeer, onlyPeer, true, true, false},
		"too soon to tell":               {own, peer, both, both, false, true, true},
		"the peer is dead too":           {own, peer, both, both, true, true, false},
		"the peer has booted too":        {own, restarted, both, both, true, true, false},
		"only locks":                     {own, writes, nil, nil, true, true, true},
		"only locks, after the verdict":  {own, writes, nil, nil, true, false, false},
		"not mounted":                    {own, writes, onlyPeer, onlyPeer, true, true, true},
		"not mounted, after the verdict": {own, writes, onlyPeer, onlyPeer, true, false, false},
	} {
		now := Traces{own: tt.own, peers: []volume.Slot{tt.peer}, mounted: tt.mounted}
		if got := now.unnoticed(Traces{own: own, peers: []volume.Slot{peer}, mounted: tt.before}, waitPhase{watched: tt.watched, early: tt.early}); got != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

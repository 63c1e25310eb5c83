// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestObserve(t *testing.T) {
	beat := func(node int, sequence uint64) volume.Slot {
		return volume.Slot{Number: node, Node: node, Sequence: sequence, Generation: 7, DeadTime: time.Minute, Valid: true}
	}
	damaged, stranger := beat(1, 50), beat(1, 60)
	damaged.Valid, stranger.Node = false, 2
	var r Region
	for i, step := range []struct {
		block   volume.Slot
		beating bool
		missed  int
	}{
		{beat(1, 100), false, 0},
		{beat(1, 100), false, 1},
		{beat(1, 10), true, 0}, // its clock has stepped back
		{damaged, true, 1},
		{stranger, true, 2},
		{beat(1, 10), true, 3},
		{volume.Slot{Number: 1, Node: 1, Sequence: 10, Valid: true}, false, 0},
	} {
		now := time.Unix(int64(100+2*i), 0)
		r.Observe(0, []volume.Slot{beat(0, uint64(i)), step.block}, now, now)
		if b := r.Blocks[1]; b.Beating() != step.beating || r.BeatsSince(b.Changed) != step.missed || b.Stopped() != (step.block.Generation == 0) {
			t.Errorf("reading %d: %+v has missed %d heartbeats", i, b, r.BeatsSince(b.Changed))
		}
	}
}

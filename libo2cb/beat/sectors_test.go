// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// TestOtherSectorsWithWrongClock: a node is found if it writes, and only then.
func TestOtherSectorsWithWrongClock(t *testing.T) {
	for _, offset := range []time.Duration{-time.Hour, time.Hour} {
		for _, want := range [][]Intruder{nil, {{2, 4096}}} {
			r := openRegion(t)
			other := cluster.Area{BlockBytes: 4096, StartBlock: r.volume.Area.StartBlock / 8, Blocks: 20}
			r.volume.BlockSize, r.volume.Area = 4096, cluster.Area{BlockBytes: 512, StartBlock: other.StartBlock * 8, Blocks: 20}
			synctest.Test(t, func(t *testing.T) {
				write := func() {
					imagetest.BeatIn(t, r.path, other, volume.Slot{Number: 2, Node: 2, Generation: 9, DeadTime: time.Minute, Sequence: uint64(time.Now().Add(offset).Unix())})
				}
				if write(); want != nil {
					time.AfterFunc(liveness.Interval-time.Millisecond, write)
				}
				var w sectorWatch
				found := w.begin(r.device, r.volume)
				for ; w.undecided(); time.Sleep(watchPause) {
					found = append(found, w.poll(r.device)...)
				}
				if !slices.Equal(found, want) {
					t.Errorf("clock off by %v: found %v, want %v", offset, found, want)
				}
			})
		}
	}
}

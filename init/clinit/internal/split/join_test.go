// SPDX-License-Identifier: Apache-2.0

package split

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestWatchRegion(t *testing.T) {
	for name, c := range map[string]struct {
		age             time.Duration // of the other node's block, by this node's clock
		writes, stopped bool
		connectsAfter   time.Duration
		readErr         error

		refused bool
		takes   time.Duration
	}{
		"stopped cleanly":               {stopped: true},
		"dead":                          {age: time.Minute, takes: writeTime},
		"dead, and its clock was ahead": {age: -time.Hour, takes: writeTime},
		"just confirmed to be off":      {age: 20 * time.Second, takes: writeTime},
		"writes with a wrong clock":     {age: time.Hour, writes: true, refused: true, takes: connectTime},
		"boots at the same time":        {writes: true, connectsAfter: time.Second, takes: time.Second},
		"the disk fails":                {readErr: io.ErrUnexpectedEOF},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			read := func(context.Context) (beat.Reading, error) {
				s := volume.Slot{Number: 1, Node: 1, Valid: true, Generation: 7, DeadTime: time.Minute, Sequence: uint64(began.Add(-c.age).Unix())}
				if c.writes {
					s.Sequence += uint64(time.Since(began).Truncate(2 * time.Second).Seconds())
				}
				if c.stopped {
					s.Generation = 0
				}
				return beat.Reading{Slots: []volume.Slot{s}}, c.readErr
			}
			err := watchRegion(t.Context(), 30, read, func() []cluster.Node {
				if c.connectsAfter > 0 && time.Since(began) >= c.connectsAfter {
					return nil
				}
				return []cluster.Node{{Name: "beta", Number: 1}}
			})
			if took := time.Since(began); (err != nil) != c.refused || took != c.takes {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// region is a volume on which somebody may beat while it is watched.
type region struct {
	path   string
	volume *volume.Volume
	device *os.File
}

func openRegion(t *testing.T) *region {
	t.Helper()
	path, _ := newVolume(t)
	v, err := volume.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return &region{path, v, f}
}

// watch is node 1 of a cluster with the nodes 0, 1 and 2.
func (r *region) watch(ctx context.Context, booted time.Time) ([]Intruder, time.Duration, error) {
	begin := time.Now()
	found, err := Intruders(ctx, r.device, r.volume, Watch{Own: 1, Known: func(n int) bool { return n < 3 }, Booted: booted})
	return found, time.Since(begin), err
}

func TestIntruders(t *testing.T) {
	const dead = 60 * time.Second
	for name, tt := range map[string]struct {
		number int
		age    time.Duration // of the first beat
		period time.Duration // of the beats that follow; 0 for none
		left   bool
		want   []Intruder
		took   time.Duration // at most
	}{
		"a node of the cluster":         {number: 2, period: liveness.Interval, took: 0},
		"its own number":                {number: 1, period: liveness.Interval, want: []Intruder{{1, 512}}, took: liveness.Interval + watchPause},
		"an unknown number":             {number: 7, period: liveness.Interval, want: []Intruder{{7, 512}}, took: liveness.Interval + watchPause},
		"its own number, left":          {number: 1, left: true, took: 0},
		"its own last life":             {number: 1, age: 20 * time.Second, took: liveness.QuietTime},
		"a node that died long ago":     {number: 7, age: time.Hour, took: liveness.QuietTime},
		"a node that died just now":     {number: 7, age: 3 * time.Second, took: dead - 2*time.Second + watchPause},
		"beats that a disk holds up":    {number: 7, period: 8 * time.Second, want: []Intruder{{7, 512}}, took: 8*time.Second + watchPause},
		"slow, and its clock is behind": {number: 7, age: 20 * time.Second, period: 8 * time.Second, want: []Intruder{{7, 512}}, took: 8*time.Second + watchPause},
		"a clock an hour behind":        {number: 7, age: time.Hour, period: liveness.Interval, want: []Intruder{{7, 512}}, took: liveness.Interval + watchPause},
	} {
		t.Run(name, func(t *testing.T) {
			r := openRegion(t)
			synctest.Test(t, func(t *testing.T) {
				beats := uint64(0)
				write := func() {
					beats++
					s := volume.Slot{Number: tt.number, Node: tt.number, Generation: 9, DeadTime: dead,
						Sequence: uint64(time.Now().Add(-tt.age).Unix()) + beats}
					if tt.left {
						s.Generation = 0
					}
					imagetest.Beat(t, r.path, s)
				}
				write()
				ctx, stop := context.WithCancel(t.Context())
				if tt.period > 0 {
					go func() {
						for ctx.Err() == nil {
							select {
							case <-time.After(tt.period):
								write()
							case <-ctx.Done():
							}
						}
					}()
				}
				found, took, err := r.watch(t.Context(), time.Now().Add(-10*time.Second))
				stop()
				synctest.Wait()
				if err != nil || !slices.Equal(found, tt.want) || took > tt.took {
					t.Errorf("%+v after %v, %v, want %+v within %v", found, took, err, tt.want, tt.took)
				}
			})
		})
	}
}

// Beats from a device with other sectors lie across this node's block.
func TestIntrudersOtherSectors(t *testing.T) {
	r := openRegion(t)
	r.volume.BlockSize = 4096
	other := cluster.Area{BlockBytes: 4096, StartBlock: r.volume.Area.StartBlock * 512 / 4096, Blocks: 20}
	r.volume.Area = cluster.Area{BlockBytes: 512, StartBlock: other.StartBlock * 8, Blocks: 20}
	synctest.Test(t, func(t *testing.T) {
		s := volume.Slot{Number: 2, Node: 2, Generation: 9, Sequence: 100}
		imagetest.BeatIn(t, r.path, other, s)
		time.AfterFunc(liveness.Interval-time.Millisecond, func() {
			s.Sequence++
			imagetest.BeatIn(t, r.path, other, s)
		})
		found, _, err := r.watch(t.Context(), time.Now())
		if err != nil || !slices.Equal(found, []Intruder{{2, 4096}}) {
			t.Errorf("%+v, %v, want node 2 with blocks of 4096 bytes", found, err)
		}
	})
}

func TestIntrudersInterrupted(t *testing.T) {
	r := openRegion(t)
	imagetest.Beat(t, r.path, volume.Slot{Number: 7, Node: 7, Generation: 9, Sequence: 1})
	ctx, stop := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, stop)
	if _, _, err := r.watch(ctx, time.Now()); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v, want context.Canceled", err)
	}
}

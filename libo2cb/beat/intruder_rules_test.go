// SPDX-License-Identifier: Apache-2.0

package beat

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// memoryArea is the heartbeat area of eight nodes, one block after the start of its disk.
type memoryArea struct {
	block func() volume.Slot // the only one that was written
	fails func() bool        // may be nil
}

func (a memoryArea) ReadAt(p []byte, at int64) (int, error) {
	if a.fails != nil && a.fails() {
		return 0, unix.EIO
	}
	s, image := a.block(), make([]byte, 9*512)
	raw := image[(1+s.Number)*512:]
	copy(raw, imagetest.Block(s, 512))
	if !s.Valid {
		raw[hbblock.Checksum]++
	}
	return bytes.NewReader(image).ReadAt(p, at)
}

func memoryVolume() *volume.Volume {
	return &volume.Volume{BlockSize: 512, Area: cluster.Area{BlockBytes: 512, StartBlock: 1, Blocks: 8}}
}

// This node has the number 1, and has booted 10 seconds ago. Node 7 is unknown. All times are seconds.
func TestIntruderIsAwaited(t *testing.T) {
	for name, tt := range map[string]struct {
		number, age, dead, want int
		expired, wrote, torn    bool
	}{
		"its own number, after the boot":     {number: 1, age: 4, dead: 60, want: 56},
		"its own number, before the boot":    {number: 1, age: 20, dead: 60, want: 5},
		"its own number, in a snapshot":      {number: 1, age: 4, dead: 60, wrote: true, want: 5},
		"its own number, recorded as dead":   {number: 1, age: 4, dead: 60, expired: true, want: 56},
		"another number, before the boot":    {number: 7, age: 20, dead: 60, want: 40},
		"another number, once this node's":   {number: 7, age: 20, dead: 60, wrote: true, want: 40},
		"another number, recorded as dead":   {number: 7, age: 20, dead: 60, expired: true},
		"long dead, or its clock is behind":  {number: 7, age: 3600, dead: 60, want: 5},
		"almost dead, or its clock is wrong": {number: 7, age: 59, dead: 60, want: 5},
		"its clock is ahead":                 {number: 7, age: -100, dead: 60, want: 60},
		"a huge dead time":                   {number: 7, dead: 300, want: 120},
		"a wrong checksum":                   {number: 7, dead: 60, torn: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			s := volume.Slot{Number: tt.number, Valid: !tt.torn, Generation: 9, Sequence: uint64(began.Unix() - int64(tt.age)), DeadTime: time.Duration(tt.dead) * time.Second}
			found, err := Intruders(t.Context(), memoryArea{block: func() volume.Slot { return s }}, memoryVolume(), Watch{
				Own: 1, Known: func(n int) bool { return n < 3 }, Booted: began.Add(-10 * time.Second),
				Expired: func(volume.Slot) bool { return tt.expired }, Wrote: func(volume.Slot) bool { return tt.wrote }})
			if took := time.Since(began); len(found) > 0 || err != nil || took != time.Duration(tt.want)*time.Second {
				t.Errorf("%s: %v, %v after %v, want %d s", name, found, err, took, tt.want)
			}
		})
	}
}

// The block changes after a second. A watch and a snapshot must agree on what that means.
func TestChangeOfSuspectBlock(t *testing.T) {
	first := volume.Slot{Valid: true, Generation: 9, Sequence: 100}
	for name, tt := range map[string]struct {
		later volume.Slot
		want  int
		err   error
	}{
		"none":             {later: first},
		"a heartbeat":      {later: volume.Slot{Valid: true, Generation: 9, Sequence: 102}, want: 1},
		"a new generation": {later: volume.Slot{Valid: true, Generation: 8, Sequence: 100}, want: 1},
		"a stop":           {later: volume.Slot{Valid: true, Sequence: 102}},
		"a wrong checksum": {later: volume.Slot{Generation: 9, Sequence: 102}},
		"the disk fails":   {err: unix.EIO},
	} {
		synctest.Test(t, func(t *testing.T) {
			change, v := time.Now().Add(time.Second), memoryVolume()
			area := memoryArea{fails: func() bool { return tt.err != nil && time.Now().After(change) }, block: func() volume.Slot {
				if time.Now().After(change) {
					return tt.later
				}
				return first
			}}
			before, err := TakeSnapshot(area, v)
			if err != nil {
				t.Fatal(err)
			}
			if found, err := Intruders(t.Context(), area, v, Watch{}); len(found) != tt.want || !errors.Is(err, tt.err) {
				t.Errorf("%s: the watch finds %v, %v", name, found, err)
			}
			if found, err := before.Intruders(area, Watch{}); len(found) != tt.want || !errors.Is(err, tt.err) {
				t.Errorf("%s: the snapshot finds %v, %v", name, found, err)
			}
			_, watchErr := Intruders(t.Context(), area, v, Watch{})
			if _, err := TakeSnapshot(area, v); !errors.Is(err, tt.err) || !errors.Is(watchErr, tt.err) {
				t.Errorf("%s: the first readings return %v and %v", name, err, watchErr)
			}
		})
	}
}

func TestLayoutsOfLargeSectors(t *testing.T) {
	own := cluster.Area{BlockBytes: 4096, StartBlock: 3, Blocks: 8}
	want := []cluster.Area{own, {BlockBytes: 512, StartBlock: 24, Blocks: 8}}
	if got := layouts(&volume.Volume{BlockSize: 4096, Area: own}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// SPDX-License-Identifier: Apache-2.0

package overlap

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// disk is a region with the block of one other node.
type disk struct {
	last                        uint64 // the time in the block; 0 if it was never written
	writing, ended              bool
	staleLive                   bool // the kernel has not seen the end yet
	snapshot, hung, failed, bad bool
}

func (d disk) read(t *testing.T, node int, began time.Time, hasDebugFS bool) (reading, error) {
	if d.hung {
		<-t.Context().Done()
	}
	if d.failed {
		return reading{}, errors.New("I/O error")
	}
	r := reading{original: !d.snapshot}
	b := volume.Slot{Number: node, Node: node, Sequence: d.last, Generation: 7, Valid: !d.bad}
	if d.ended {
		b.Generation = 0
	}
	if d.writing {
		b.Sequence += uint64(time.Since(began).Truncate(liveness.Interval).Seconds())
	}
	if d.last != 0 {
		r.blocks = map[int]volume.Slot{node: b}
	}
	if hasDebugFS {
		r.liveNodes = []int{0}
		if d.writing || d.staleLive {
			r.liveNodes = append(r.liveNodes, node)
		}
	}
	return r, nil
}

func TestTwoNodes(t *testing.T) {
	shared, crashed, left := disk{last: 100, writing: true}, disk{last: 100}, disk{last: 100, ended: true}
	for name, c := range map[string]struct {
		stopping, other disk
		needed          bool
	}{
		"shared beside private":         {shared, disk{}, true},
		"private beside shared":         {disk{}, shared, false},
		"both private":                  {disk{}, disk{}, false},
		"both shared":                   {shared, shared, false},
		"shared beside snapshot":        {shared, disk{last: 100, snapshot: true}, true},
		"snapshot beside shared":        {disk{last: 100, snapshot: true}, shared, false},
		"shared beside shared snapshot": {shared, disk{last: 100, writing: true, snapshot: true}, false},
		"the other was just unmounted":  {shared, disk{last: 101, ended: true, staleLive: true}, true},
		"the clock has stepped back":    {shared, disk{last: 900}, true},

		"off, beside private":             {left, disk{}, true},
		"off, beside an older volume":     {left, disk{last: 50, ended: true}, true},
		"off, an older volume":            {disk{last: 50, ended: true}, left, false},
		"off, beside an equal snapshot":   {left, disk{last: 100, ended: true, snapshot: true}, true},
		"off, an equal snapshot":          {disk{last: 100, ended: true, snapshot: true}, left, false},
		"off, beside a foreign snapshot":  {left, disk{last: 110, ended: true, snapshot: true}, true},
		"crashed, beside private":         {crashed, disk{}, true},
		"crashed with both":               {crashed, disk{last: 98}, false},
		"crashed, two equal copies":       {disk{last: 100, snapshot: true}, disk{last: 100, snapshot: true}, true},
		"crashed, older snapshot of copy": {disk{last: 50, snapshot: true}, disk{last: 100, snapshot: true}, false},

		"shared beside hung":     {shared, disk{hung: true}, true},
		"shared beside failed":   {shared, disk{failed: true}, true},
		"private beside hung":    {disk{}, disk{hung: true}, false},
		"hung beside shared":     {disk{hung: true}, shared, false},
		"failed, and peer off":   {disk{failed: true}, left, true},
		"damaged beside private": {disk{last: 100, bad: true}, disk{}, true},
	} {
		t.Run(name, func(t *testing.T) {
			for _, hasDebugFS := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					q := query{Peers: map[string]int{"beta": 1}, Stopping: cluster.Region{Name: "A"}, Remaining: []cluster.Region{{Name: "B"}}}
					disks, began := map[string]disk{"A": c.stopping, "B": c.other}, time.Now()
					found := q.watch(t.Context(), func(r cluster.Region) (reading, error) { return disks[r.Name].read(t, 1, began, hasDebugFS) })
					if needed := len(found.Dependents(q.Remaining)) > 0; needed != c.needed {
						t.Errorf("debugfs %t: needed is %t", hasDebugFS, needed)
					}
					if took := time.Since(began); hasDebugFS && !c.needed && took > 0 {
						t.Errorf("a harmless stop waits for %v", took)
					}
				})
			}
		})
	}
}

// Each node needs its own alternative.
func TestThreeNodes(t *testing.T) {
	users := map[string][]int{"A": {1, 2}, "B": {1}, "C": {2}}
	q := query{Peers: map[string]int{"beta": 1, "gamma": 2}, Stopping: cluster.Region{Name: "A"}, Remaining: []cluster.Region{{Name: "B"}, {Name: "C"}}}
	found := q.watch(t.Context(), func(region cluster.Region) (reading, error) {
		r := reading{blocks: map[int]volume.Slot{}, liveNodes: users[region.Name]}
		for _, node := range r.liveNodes {
			r.blocks[node] = volume.Slot{Generation: 7, Valid: true}
		}
		return r, nil
	})
	for count, want := range [][]string{{"beta", "gamma"}, {"gamma"}, nil} {
		if got := found.Dependents(q.Remaining[:count]); !slices.Equal(got, want) {
			t.Errorf("%d regions remain: got %v, want %v", count, got, want)
		}
	}
}

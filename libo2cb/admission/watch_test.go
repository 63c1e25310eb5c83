// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const region = "1F548B5454764008ABB6D1F903252F86"

// twoNodes returns a cluster in which this node has the number 0, and the other node has 1.
func twoNodes(regions ...cluster.Region) *cluster.Cluster {
	return &cluster.Cluster{Name: "web", Nodes: []cluster.Node{{Name: "a", Local: true}, {Name: "b", Number: 1}}, Regions: regions}
}

// newDisk opens the image of a volume without heartbeats.
func newDisk(t *testing.T) (*os.File, *volume.Volume) {
	t.Helper()
	path := imagetest.Write(t, region)
	v, err := volume.Open(path)
	fixture.Must(t, err)
	disk, err := os.Open(path)
	fixture.Must(t, err)
	t.Cleanup(func() { disk.Close() })
	return disk, v
}

// heartbeat returns the block that a node would write now.
func heartbeat(node int) volume.Slot {
	return volume.Slot{Number: node, Node: node, Sequence: uint64(time.Now().Unix()), Generation: 7, DeadTime: time.Minute, Valid: true}
}

// Watch and Confirm refuse the same writers.
func TestWriters(t *testing.T) {
	for name, test := range map[string]struct {
		writers []int
		regions []cluster.Region
		want    error
		says    string
	}{
		"no writer":           {},
		"a known node":        {writers: []int{1}},
		"this node's number":  {writers: []int{0}, want: ErrNumberTaken, says: "uses number 0, which is node a here"},
		"an unknown node":     {writers: []int{1, 5}, want: ErrOtherNodes, says: "node 5 writes to"},
		"two unknown nodes":   {writers: []int{5, 6}, want: ErrOtherNodes, says: "nodes 5, 6 write to"},
		"both kinds":          {writers: []int{0, 5}, want: ErrNumberTaken},
		"this node itself":    {writers: []int{0}, regions: []cluster.Region{{Name: region, Device: "sda"}}},
		"beside this node":    {writers: []int{0, 5}, regions: []cluster.Region{{Name: region, Device: "sda"}}, want: ErrOtherNodes},
		"a half-made region":  {writers: []int{0}, regions: []cluster.Region{{Name: region}}, want: ErrNumberTaken},
		"another region runs": {writers: []int{0}, regions: []cluster.Region{{Name: "B", Device: "sdb"}}, want: ErrNumberTaken},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk, v := newDisk(t)
			c := twoNodes(test.regions...)
			write := func() {
				for _, node := range test.writers {
					imagetest.BeatIn(t, disk.Name(), v.Area, heartbeat(node))
				}
			}
			check := func(function string, err error) {
				if !errors.Is(err, test.want) || err != nil && !strings.Contains(err.Error(), test.says) {
					t.Errorf("%s: %s returns %v, want %v with %q", name, function, err, test.want, test.says)
				}
			}
			before, err := beat.TakeSnapshot(disk, v)
			fixture.Must(t, err)
			write()
			check("Confirm", Confirm(disk, before, v, c))

			// Watch returns after the first read that finds a writer, so all nodes write between two reads.
			defer time.AfterFunc(2*time.Second-time.Millisecond, write).Stop()
			check("Watch", Watch(t.Context(), t.TempDir(), disk, v, c))
		})
	}
}

// This node sees sectors of 1 KiB, and a known node sees 512 bytes.
func TestOtherSectors(t *testing.T) {
	disk, v := newDisk(t)
	small := v.Area
	v.Area = cluster.Area{BlockBytes: 2 * small.BlockBytes, StartBlock: small.StartBlock / 2, Blocks: small.Blocks / 2}
	before, err := beat.TakeSnapshot(disk, v)
	fixture.Must(t, err)
	imagetest.BeatIn(t, disk.Name(), small, heartbeat(1))
	if err := Confirm(disk, before, v, twoNodes()); !errors.Is(err, ErrOtherSectors) {
		t.Errorf("Confirm() = %v", err)
	}
}

// A check that cannot be made does not admit the node.
func TestFailedCheck(t *testing.T) {
	disk, v := newDisk(t)
	before, err := beat.TakeSnapshot(disk, v)
	fixture.Must(t, err)
	if err := Confirm(disk, before, v, &cluster.Cluster{Name: "web"}); !errors.Is(err, cluster.ErrNoLocalNode) {
		t.Errorf("without a local node: %v", err)
	}
	disk.Close()
	if err := Confirm(disk, before, v, twoNodes()); !errors.Is(err, os.ErrClosed) {
		t.Errorf("Confirm with a failed disk: %v", err)
	}
	if err := Watch(t.Context(), t.TempDir(), disk, v, twoNodes()); !errors.Is(err, os.ErrClosed) {
		t.Errorf("Watch with a failed disk: %v", err)
	}
}

// A recent block is watched for its dead time, unless a record explains it.
func TestRecordsShortenTheWatch(t *testing.T) {
	for name, test := range map[string]struct {
		node   int
		store  func(root string) hbrecord.Store
		silent time.Duration
		waits  bool
	}{
		"silent for the dead time":      {node: 5, store: hbrecord.Ended, silent: time.Minute},
		"silent for a shorter time":     {node: 5, store: hbrecord.Ended, silent: time.Second, waits: true},
		"written by this boot":          {node: 0, store: hbrecord.Started},
		"this node's number was silent": {node: 0, store: hbrecord.Ended, silent: time.Minute, waits: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk, v := newDisk(t)
			root := t.TempDir()
			block := heartbeat(test.node)
			imagetest.BeatIn(t, disk.Name(), v.Area, block)
			fixture.Must(t, test.store(root).Save(region, hbrecord.Record{Block: block, Silent: test.silent}))
			began := time.Now()
			err := Watch(t.Context(), root, disk, v, twoNodes())
			if took := time.Since(began); err != nil || (took >= block.DeadTime) != test.waits {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file reports the progress of a start, which takes the kernel several seconds. Nothing here affects the start itself.

import (
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// The usual times until a region is steady, as measured on Linux 6.1.
//
// The kernel reads and writes the region in rounds of 2 s. It needs three good rounds, or five for the
// first region of a global heartbeat. A round is good if this node's block is as the kernel last saw it,
// and no node has come alive or died. The good rounds need not be consecutive. With the first region,
// this node and the others come alive, which takes further rounds. See o2hb_region_dev_store and
// o2hb_do_disk_heartbeat in fs/ocfs2/cluster/heartbeat.c.
const (
	FirstRegionTime = 10 * time.Second // if no other region is running on this node
	NextRegionTime  = 6 * time.Second
)

// progressPeriod is how often a start reports its progress.
const progressPeriod = time.Second

// Phase is a stage in the start of one of several regions.
type Phase string

// The phases, in their order.
const (
	Waiting  Phase = "waiting"  // for the first region, or for another process
	Starting Phase = "starting" // in the kernel
	Started  Phase = "started"
	Ran      Phase = "ran" // it was already running
	Failed   Phase = "failed"
)

// Progress describes the start of one of several regions.
type Progress struct {
	Region   string
	Device   string // path, as in the request
	Phase    Phase
	Elapsed  time.Duration // since its start began
	Expected time.Duration // how long the kernel is expected to take
}

// waitWithProgress waits for done and reports progress meanwhile.
func waitWithProgress(done <-chan error, progress func(elapsed, expected time.Duration), expected time.Duration) error {
	if progress == nil {
		return <-done
	}
	begin := time.Now()
	tick := time.NewTicker(progressPeriod)
	defer tick.Stop()
	for {
		progress(time.Since(begin), expected)
		select {
		case err := <-done:
			return err
		case <-tick.C:
		}
	}
}

// expectedStartTime returns how long the kernel will take to start one more region.
func expectedStartTime(c *cluster.Cluster) time.Duration {
	if len(runningRegions(c)) > 0 {
		return NextRegionTime
	}
	return FirstRegionTime
}

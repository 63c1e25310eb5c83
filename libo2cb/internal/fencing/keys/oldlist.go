// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/spare"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file decides whether a node may go on after a disk has loaded an older list of keys. Each server of a pair of Linux
// targets keeps its own list, and loads it when the disk returns. All nodes then miss their keys, and find older ones.
//
// That is no fence, but it can hide one: a node may have lost its key and its locks during a pause, before the list was
// replaced. Its own clock may have stood still meanwhile. The clocks of the other nodes have not, and each heartbeat carries
// its writer's time. So a node goes on only if no other node's heartbeat has advanced by the dead time since the disk last
// had the missing key. A checkpoint has the heartbeats from that moment.

const (
	// checkpointSuffix is added to the name of a disk's record. The checkpoint is a file, because the service can restart
	// while the disk moves, and because a mount can be the first to see the older list.
	checkpointSuffix = ".checkpoint"
	checkpointRoom   = 16 << 10 // the bytes that are reserved for it, in case /run fills up
	// clockMargin covers the age of this node's last heartbeat at the checkpoint, and the age of the other node's latest one.
	clockMargin = 3 * liveness.Interval
)

// checkpoint is a reading of the regions in which a silence of this node would cost it its key on a disk.
type checkpoint struct {
	Regions map[string]regionCheckpoint `json:"regions"` // by the region's name
	// Mounts is set for a disk without a region. A global heartbeat outlasts the use of such a disk, so the checkpoint
	// applies only while one of these mounts lasts.
	Mounts []host.Mount `json:"mounts,omitempty"`
}

type regionCheckpoint struct {
	Own       uint64         `json:"own"`       // the generation of this node's heartbeat
	Sequences map[int]uint64 `json:"sequences"` // by the number of each other node; a sequence is a time in seconds
}

// takeCheckpoint returns the current checkpoint of the disk. It has no regions if it would prove nothing.
func (d *guardedDisk) takeCheckpoint() checkpoint {
	s, volumes := d.service, d.tracker.volumes
	now := s.Now()
	current := checkpoint{
		Regions: s.Ask(func(v *watch.View) map[string]regionCheckpoint { return regionsOf(v, volumes, now) }),
	}
	hasRegion := slices.ContainsFunc(host.Regions(s.Online()), func(r cluster.Region) bool { return slices.Contains(volumes, r.Device) })
	if hasRegion {
		return current
	}
	current.Mounts = slices.DeleteFunc(slices.Clone(s.Mounts()), func(m host.Mount) bool { return !slices.Contains(volumes, m.Device) })
	if len(current.Mounts) == 0 {
		return checkpoint{}
	}
	return current
}

// regionsOf returns the regions of the checkpoint of a disk that has some volumes. It returns none if this node's heartbeats
// do not arrive, because the other nodes have then begun to count already.
func regionsOf(v *watch.View, volumes []string, now time.Time) map[string]regionCheckpoint {
	all := map[string]regionCheckpoint{}
	arrives := false
	for id, r := range v.Running {
		own := r.Blocks[v.Me]
		if !own.Beating() || (!slices.Contains(volumes, id.Device) && v.Cluster.Mode() != cluster.GlobalHeartbeat) {
			continue
		}
		if now.Sub(own.Changed) <= watch.LateBeat {
			arrives = true
		}
		sequences := map[int]uint64{}
		for node, b := range r.Blocks {
			if node != v.Me && b.Valid {
				sequences[node] = b.Sequence
			}
		}
		all[id.Name] = regionCheckpoint{Own: own.Generation, Sequences: sequences}
	}
	if !arrives {
		return nil
	}
	return all
}

func (g *guard) checkpointFile() spare.JSON {
	return spare.JSON(recordOf(g.Machine, g.disk) + checkpointSuffix)
}

// saveCheckpoint stores a checkpoint. The disk must have had this node's key after the checkpoint was taken.
func (d *guardedDisk) saveCheckpoint(current checkpoint) {
	same := func(a, b regionCheckpoint) bool { return a.Own == b.Own && maps.Equal(a.Sequences, b.Sequences) }
	unchanged := maps.EqualFunc(current.Regions, d.saved.Regions, same) && slices.Equal(current.Mounts, d.saved.Mounts)
	if current.Regions == nil || unchanged {
		return
	}
	file := d.guard.checkpointFile()
	if d.saved.Regions == nil {
		_ = file.Reserve(checkpointRoom)
	}
	text, _ := json.Marshal(current) // it has only plain types
	// After a failure the older checkpoint stays, which can only lead to a reset.
	if file.Write(text, 0o600) == nil {
		d.saved = current
	}
}

// loadCheckpoint returns the disk's last checkpoint, or an empty one.
func (g *guard) loadCheckpoint() (last checkpoint) {
	text, err := os.ReadFile(string(g.checkpointFile()))
	if err != nil || json.Unmarshal(text, &last) != nil {
		return checkpoint{}
	}
	return last
}

// compare reads the heartbeats, and reports whether no node can have declared this one dead since the checkpoint.
// applies is false if the checkpoint is from an earlier use of the disk.
func (last checkpoint) compare(m host.Machine, c *cluster.Cluster) (stayedAlive, applies bool, err error) {
	if len(last.Mounts) > 0 && !slices.ContainsFunc(last.Mounts, m.StillMounted) {
		return false, false, nil
	}
	var failures []error
	for _, region := range host.Regions(c) {
		then, found := last.Regions[region.Name]
		if !found {
			continue
		}
		read := func() ([]volume.Slot, error) { return heartbeatsOn(m, c, region.Device) }
		blocks, err := patience.AbandonAfter(context.Background(), readLimit, context.DeadlineExceeded, read)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		if !then.isCurrent(blocks, c) {
			continue
		}
		if then.mayHaveExpired(blocks, c) {
			return false, true, nil
		}
		applies = true
	}
	// A global heartbeat can have a disk that never answers. Its other regions show the same nodes.
	if len(failures) > 0 && (!applies || c.Mode() != cluster.GlobalHeartbeat) {
		return false, false, errors.Join(failures...)
	}
	return applies, applies, nil
}

// isCurrent reports whether the checkpoint belongs to the heartbeat that this node runs now, or that a fence has ended.
func (then regionCheckpoint) isCurrent(blocks []volume.Slot, c *cluster.Cluster) bool {
	return slices.ContainsFunc(blocks, func(b volume.Slot) bool {
		return b.Number == c.Local().Number && (b.Generation == then.Own || b.Fence.Generation == then.Own)
	})
}

// mayHaveExpired reports whether a fence has ended this node's heartbeat, or another node has had the time to give it up.
func (then regionCheckpoint) mayHaveExpired(blocks []volume.Slot, c *cluster.Cluster) bool {
	limit := uint64(max(c.Timing.DeadTime()-clockMargin, 0) / time.Second)
	for _, b := range blocks {
		if b.Number == c.Local().Number {
			if b.Fence.Generation == then.Own {
				return true
			}
			continue
		}
		// This also holds for a node that has started since, or whose clock has stepped back. Its heartbeat then does not
		// show how much time has passed.
		before := then.Sequences[b.Number]
		if b.Valid && (b.Sequence < before || b.Sequence-before > limit) {
			return true
		}
	}
	return false
}

// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// minBeats is how many heartbeats of this node it takes to see one of every working node. Two heartbeats of one
// node can fall between two of another.
const minBeats = 3

// bootTime is less than any machine takes from its death to its next key.
const bootTime = 5 * time.Second

// silences decides which keys of one disk belong to silent nodes.
//
// Like the kernel, it counts this node's own heartbeats and not seconds. So a disk that stalls for all
// nodes, or a pause of this node, fences no other node.
type silences struct {
	*watch.Watcher
	id      string
	volumes []string              // all devices on the disk
	slotMap []int                 // of a volume that is about to be mounted
	awaited map[place]volume.Slot // see loadTallies

	keys     []key // of the last reading
	read     time.Time
	absent   map[key]time.Time   // the reading before each key first appeared; zero for those of the first one
	present  map[key]time.Time   // the reading in which each key first appeared
	wrote    map[place]time.Time // the last heartbeats on the disk, which the view forgets at a mount or unmount
	linked   map[int]bool        // the node has had a connection during a silence that began before the watch
	included time.Time           // since when the disk's other volumes are read, or zero
}

type place struct {
	node   int
	device string
}

func newSilences(w *watch.Watcher, disk host.Disk) *silences {
	return &silences{
		Watcher: w,
		id:      disk.ID,
		volumes: disk.Contents(),
		absent:  map[key]time.Time{},
		present: map[key]time.Time{},
		wrote:   map[place]time.Time{},
		linked:  map[int]bool{},
	}
}

// silence is the state of a node for which the kernel may start a recovery on the disk.
type silence struct {
	regions []*watch.Region // in which it has not stopped its heartbeat
	// generations identifies those heartbeats that were seen to run. A snapshot has the generation of its original.
	generations []uint64
	// beats counts this node's heartbeats since the silent node was last seen to write, or since the watch began.
	// beatsHere is the same, but ignores the silent node's writes to other disks.
	beats, beatsHere int
	seen             bool      // it was seen to write a heartbeat that has not ended
	stalled          bool      // one of its heartbeats stands still, and its kernel may not have reset it yet
	awaited          int       // the number of regions in which its dead time was over before the watch began
	fenced           time.Time // when the note of a fence appeared, unless the node has written since
	// After a watchdog fence the node boots at once, and the note can arrive much later. So that note applies only to
	// the keys and heartbeats from before this time. It is zero for other notes.
	nextBoot time.Time
}

func (s silence) beatsSince(t time.Time) (most int) {
	for _, r := range s.regions {
		most = max(most, r.BeatsSince(t))
	}
	return most
}

// of returns the silence of a node. found is false if it has left nothing to recover on the disk. absent is a time at which
// the disk did not have the key in question, or zero.
func (d *silences) of(v *watch.View, node int, absent time.Time) (s silence, found bool) {
	var began time.Time // the earliest time since which one of its blocks stands still
	for id, r := range v.Running {
		since, counts := d.unchangedSince(v, id, node, absent)
		if !counts {
			continue
		}
		if len(s.regions) == 0 || since.Before(began) {
			began = since
		}
		s.regions = append(s.regions, r)

		b, missed := r.Blocks[node], r.BeatsSince(since)
		standsStill := b.Generation != 0 && (missed > 1 || !b.Seen)
		if standsStill && d.awaited[place{node, id.Device}] == b.Slot {
			s.awaited++
		} else if standsStill && missed <= v.Threshold() {
			s.stalled = true
		}
		if b.Beating() && missed >= minBeats {
			s.generations = append(s.generations, b.Generation)
		}
	}
	here, anywhere := d.lastHeartbeats(v, node)
	s.seen = !anywhere.IsZero()
	s.beats = s.beatsSince(watch.Latest(began, anywhere))
	s.beatsHere = s.beatsSince(watch.Latest(began, here))
	s.fenced, s.nextBoot = fenceAfter(v, node, anywhere)
	return s, node != v.Me && len(s.regions) > 0
}

// unchangedSince returns since when a node's block in a running region has not changed. counts is false if that block
// cannot lead to a recovery on this disk.
func (d *silences) unchangedSince(v *watch.View, id cluster.Region, node int, absent time.Time) (since time.Time, counts bool) {
	// A local region on another disk may be a snapshot, whose copy of the block never changes.
	if v.Cluster.Mode() != cluster.GlobalHeartbeat && !slices.Contains(d.volumes, id.Device) {
		return time.Time{}, false
	}
	b := v.Regions[id].Blocks[node]
	since = b.Changed
	if neverWritten := since.IsZero(); neverWritten || b.Stopped() {
		// Without a heartbeat, only a slot leaves a journal to replay.
		if !slices.Contains(d.slotMap, node) {
			return time.Time{}, false
		}
		since = watch.Latest(since, d.included)
	}
	fromEarlierBoot := absent.Sub(since) > minBeats*liveness.Interval // it stood still before the key appeared
	return since, !fromEarlierBoot
}

// lastHeartbeats returns when a node was last seen to write to this disk, and to this disk or any running region.
// A global heartbeat counts for every disk. Heartbeats that have ended do not count.
func (d *silences) lastHeartbeats(v *watch.View, node int) (here, anywhere time.Time) {
	for id, r := range v.Regions {
		switch b := r.Blocks[node]; {
		case b.Beating() && slices.Contains(d.volumes, id.Device):
			d.wrote[place{node, id.Device}] = b.Changed
		case b.Valid && b.Generation == 0:
			delete(d.wrote, place{node, id.Device})
		}
	}
	for _, device := range d.volumes {
		here = watch.Latest(here, d.wrote[place{node, device}])
	}
	anywhere = here
	for _, r := range v.Running {
		if b := r.Blocks[node]; b.Beating() {
			anywhere = watch.Latest(anywhere, b.Changed)
		}
	}
	if v.Cluster.Mode() == cluster.GlobalHeartbeat {
		return anywhere, anywhere
	}
	return here, anywhere
}

// fenceAfter returns the fields fenced and nextBoot of the [silence] of a node, given its last heartbeat.
func fenceAfter(v *watch.View, node int, last time.Time) (fenced, nextBoot time.Time) {
	var byWatchdog time.Time
	for _, r := range v.Regions {
		switch b := r.Blocks[node]; {
		case !b.Seen || !b.Fenced(): // a note from before the watch can be of any boot
		case b.Fence.Cause == volume.Watchdog:
			byWatchdog = watch.Latest(byWatchdog, b.Changed)
			nextBoot = watch.Latest(nextBoot, b.Alive.Add(bootTime))
		default:
			fenced = watch.Latest(fenced, b.Changed)
		}
	}
	if byWatchdog.After(fenced) && nextBoot.After(last) {
		fenced = byWatchdog
	} else {
		nextBoot = time.Time{}
	}
	if !fenced.After(last) {
		fenced = time.Time{}
	}
	return fenced, nextBoot
}

// expired reports whether the kernel is about to declare the node of a key dead, or has.
func (d *silences) expired(v *watch.View, k key, links map[int]time.Duration) bool {
	node, limit := k.node(), limit(v)
	s, found := d.of(v, node, d.absent[k])
	idle, connected := links[node]
	d.linked[node] = !s.seen && (d.linked[node] || connected)
	switch {
	case !found:
		return false
	case s.fenced.After(d.absent[k]) && (s.nextBoot.IsZero() || s.nextBoot.After(d.present[k])):
		return true
	case len(d.otherVolumes(v.Cluster)) > 0 && (d.included.IsZero() || s.beatsSince(d.included) < minBeats):
		return false
	}
	// If the silence began before the watch, the connection's idle time shows its length. The kernel closes the
	// connection when it declares the node dead.
	disconnected := links != nil && (!connected || idle >= time.Duration(limit)*liveness.Interval)
	late := d.linked[node] && disconnected
	// The start of a global heartbeat has waited for the node, but did not know this disk.
	awaited := v.Cluster.Mode() == cluster.GlobalHeartbeat && s.awaited == len(s.regions)
	if late || awaited {
		return s.beats >= minBeats
	}
	return s.beats >= limit
}

// otherVolumes returns the devices of the disk on which only other nodes may write heartbeats.
func (d *silences) otherVolumes(c *cluster.Cluster) []string {
	return slices.DeleteFunc(slices.Clone(d.volumes), func(device string) bool {
		runsHere := slices.ContainsFunc(host.Regions(c), func(r cluster.Region) bool { return r.Device == device })
		return c.Mode() == cluster.GlobalHeartbeat || runsHere
	})
}

// limit is the number of missed heartbeats after which a key is removed: two to four seconds before the kernel
// declares the node dead.
func limit(v *watch.View) int { return max(v.Threshold()-1, minBeats) }

// dead records a reading of the disk's keys, and returns those to remove now. With watchAll, the disk's other volumes
// are watched even if no node is silent.
func (d *silences) dead(keys []key, watchAll bool) (dead []key) {
	for _, k := range keys {
		if _, known := d.absent[k]; !known {
			d.absent[k], d.present[k] = d.read, d.Now()
		}
	}
	d.keys, d.read = keys, d.Now()
	late, unseen := d.findSilent(keys)
	d.watchOtherVolumes(watchAll || late || unseen)
	var links map[int]time.Duration
	if unseen {
		links, _ = d.Links(d.Online())
	}
	for _, k := range keys {
		var s silence
		expired := watch.Ask(d.Watcher, func(v *watch.View) bool {
			s, _ = d.of(v, k.node(), d.absent[k])
			return d.expired(v, k, links)
		})
		unproven := !s.seen && s.fenced.IsZero()
		if expired && unproven && isSpared(d.Machine, d.Online(), k.node(), d.slotMap) {
			d.absent[k] = d.read
		} else if expired {
			dead = append(dead, k)
		}
	}
	return dead
}

// findSilent reports whether the node of any key has missed a heartbeat, and whether any was never seen to write one.
func (d *silences) findSilent(keys []key) (late, unseen bool) {
	d.Look(func(v *watch.View) {
		for _, k := range keys {
			if s, found := d.of(v, k.node(), d.absent[k]); found {
				late = late || s.beatsSince(v.LastBeat(k.node())) > 1
				unseen = unseen || !s.seen
			}
		}
	})
	return late, unseen
}

// watchOtherVolumes starts or stops reading the heartbeats on the disk's other volumes.
func (d *silences) watchOtherVolumes(on bool) {
	if !on {
		d.Include(d.id, nil)
		d.included = time.Time{}
		return
	}
	d.Include(d.id, d.otherVolumes(d.Online()))
	if d.included.IsZero() {
		d.included = d.read
	}
}

// loadTallies finds the heartbeats of some nodes whose dead time was over before this watch began.
func (d *silences) loadTallies(nodes []int) {
	d.awaited = map[place]volume.Slot{}
	for _, node := range nodes {
		blocks := watch.Ask(d.Watcher, func(v *watch.View) map[cluster.Region]liveness.Block { return v.Blocks(node) })
		for id, b := range blocks {
			if watch.LoadTally(d.Machine, id.Name, b.Slot).Expired(d.Online()) {
				d.awaited[place{node, id.Device}] = b.Slot
			}
		}
	}
}

// due reports whether a key of the last reading has expired since.
func (d *silences) due(v *watch.View) bool {
	return slices.ContainsFunc(d.keys, func(k key) bool { return d.expired(v, k, nil) })
}

// gone reports whether a node has written no heartbeat to the disk for the dead time, or was fenced.
func (d *silences) gone(v *watch.View, node int) (s silence, gone bool) {
	s, found := d.of(v, node, time.Time{})
	return s, found && (s.beatsHere >= limit(v) || !s.fenced.IsZero())
}

// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"net/netip"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// This file decides when a node that writes no heartbeats loses its key on a disk. silence.go measures that silence, in
// heartbeats of this node. The key must go before the kernel declares the node dead and replays its journal, or a paused
// node could overwrite the result. It must stay while the node writes to any volume on the disk, or a healthy node
// would lose its mounts.

// beatLimit is the number of missed heartbeats after which a key is removed: two to four seconds before the kernel
// declares the node dead.
func beatLimit(v *watch.View) int { return max(v.Threshold()-1, minBeats) }

// watchMode says when a tracker reads the disk's other volumes, on which this node runs no heartbeat.
type watchMode int

const (
	watchIfSilent watchMode = iota // only while the node of a key is silent
	watchAlways
)

// expiredKeys records a reading of the disk's keys, and returns those to remove now.
func (t *silenceTracker) expiredKeys(keys []key, mode watchMode) (expired []key) {
	own := keyOf(t.keys, t.Online().Local().Number)
	listReplaced := own != 0 && !slices.Contains(keys, own)
	for _, k := range keys {
		if _, known := t.absentAt[k]; known {
			continue
		}
		t.absentAt[k] = t.readAt
		t.presentAt[k] = t.Now()
		// A key from an older list can be of any age. If it counted as new, a silent node would keep it.
		if listReplaced {
			t.absentAt[k] = time.Time{}
			t.mayBeOld[k] = true
		}
	}
	t.keys = keys
	t.readAt = t.Now()

	anyLate, anyUnseen := t.findSilent(keys)
	if mode == watchAlways || anyLate || anyUnseen {
		t.watchOtherVolumes()
	} else {
		t.ignoreOtherVolumes()
	}
	var links map[int]time.Duration
	if anyUnseen {
		links, _ = t.Links(t.Online()) // after an error the heartbeats decide alone
	}

	for _, k := range keys {
		var s silence
		var isExpired bool
		t.Look(func(v *watch.View) {
			s, _ = t.measure(v, k.node(), t.absentAt[k])
			isExpired = t.isExpired(v, k, links)
		})
		if !isExpired {
			continue
		}
		// A block that was never seen to change may be from an earlier boot of a node that is healthy now.
		mayBeEarlierBoot := !s.seenWriting && !s.note.exists()
		if mayBeEarlierBoot && isSpared(t.Machine, t.Online(), k.node(), t.slotMap) {
			t.absentAt[k] = t.readAt // from now on, the key counts as newer than that block
			continue
		}
		expired = append(expired, k)
	}
	return expired
}

// isExpired reports whether the kernel has declared the node of a key dead, or is about to. links has the idle time of each
// o2net connection. It is nil if the connections are unknown.
func (t *silenceTracker) isExpired(v *watch.View, k key, links map[int]time.Duration) bool {
	node := k.node()
	s, recoverable := t.measure(v, node, t.absentAt[k])
	idle, connected := links[node]
	if s.seenWriting {
		t.wasConnected[node] = false
	} else if connected {
		t.wasConnected[node] = true
	}

	if !recoverable {
		return false
	}
	// Such a key can also be from the node's next boot, which then needs a moment for its first heartbeat.
	if t.mayBeOld[k] && s.beatsSince(t.presentAt[k]) < minBeats {
		return false
	}
	// A fence note makes the kernel recover the node without the dead time.
	if t.noteCovers(s.note, k) {
		return true
	}
	// The node may be writing to a volume of this disk that this node does not use. It keeps its key until those volumes
	// have been watched for long enough to show such a heartbeat.
	if len(t.otherVolumes(v.Cluster)) > 0 {
		if t.othersWatchedSince.IsZero() || s.beatsSince(t.othersWatchedSince) < minBeats {
			return false
		}
	}

	// In the next two cases the node fell silent before this tracker began to watch it. A wait for the whole limit would
	// leave the key on the disk long after the kernel's recovery.
	//
	// In the first case, the connection shows how long the silence has lasted. Either it has been idle for the limit, or
	// it is gone. The kernel closes the connection when it declares the node dead.
	limit := beatLimit(v)
	linkIsDead := links != nil && (!connected || idle >= time.Duration(limit)*liveness.Interval)
	if t.wasConnected[node] && linkIsDead {
		return s.missed >= minBeats
	}
	// In the second case, the start of a global heartbeat has already waited for the node's dead time. It has not removed
	// the key, because it did not know this disk.
	if v.Cluster.Mode() == cluster.GlobalHeartbeat && s.expiredRegions == len(s.regions) {
		return s.missed >= minBeats
	}
	return s.missed >= limit
}

// noteCovers reports whether a fence note is about the boot that has registered a key. Without this check, the note for
// one boot could take the key of the next.
func (t *silenceTracker) noteCovers(note fenceNote, k key) bool {
	if !note.seenAt.After(t.absentAt[k]) {
		return false // there is no note, or the key was registered after it
	}
	staysOff := note.nextBoot.IsZero()
	return staysOff || note.nextBoot.After(t.presentAt[k])
}

// isSpared reports whether a node that was never seen to write keeps its key because it answers a ping. Its heartbeat
// may be from an earlier boot, and it may now use a logical volume that is not active here.
func isSpared(m host.Machine, c *cluster.Cluster, node int, slotMap []int) bool {
	i := slices.Index(host.Numbers(c), node)
	if i < 0 {
		return false // the node has no address
	}
	// A node whose journal is about to be replayed is never spared. The only live node does not reset while its disk
	// hangs (o2hb_nego_timeout in fs/ocfs2/cluster/heartbeat.c), and its writes arrive when the disk returns.
	if slices.Contains(slotMap, node) {
		return false
	}
	// If the ping cannot be sent, the node loses its key.
	answered := false
	_ = m.Ping([]netip.Addr{c.Nodes[i].Address}, watch.QuickInterval, func(netip.Addr) { answered = true })
	return answered
}

// findSilent reports whether the node of any key has missed a heartbeat, and whether any was never seen to write one.
func (t *silenceTracker) findSilent(keys []key) (anyLate, anyUnseen bool) {
	t.Look(func(v *watch.View) {
		for _, k := range keys {
			s, recoverable := t.measure(v, k.node(), t.absentAt[k])
			if !recoverable {
				continue
			}
			if s.beatsSince(v.LastBeat(k.node())) > 1 {
				anyLate = true
			}
			if !s.seenWriting {
				anyUnseen = true
			}
		}
	})
	return anyLate, anyUnseen
}

// otherVolumes returns the devices of the disk on which only other nodes may write heartbeats.
func (t *silenceTracker) otherVolumes(c *cluster.Cluster) (devices []string) {
	if c.Mode() == cluster.GlobalHeartbeat {
		return nil // all nodes write to the same regions
	}
	running := host.Regions(c)
	for _, device := range t.volumes {
		runsHere := slices.ContainsFunc(running, func(r cluster.Region) bool { return r.Device == device })
		if !runsHere {
			devices = append(devices, device)
		}
	}
	return devices
}

// watchOtherVolumes starts or continues to read the heartbeats on the disk's other volumes.
func (t *silenceTracker) watchOtherVolumes() {
	// A logical volume may just have been activated. Its heartbeats show only after some seconds, so it must be watched
	// at once. Otherwise a node that writes only there could lose its key.
	t.volumes = sortedUnique(slices.Concat(t.volumes, t.disk.Contents()))
	t.Include(t.disk.ID, t.otherVolumes(t.Online()))
	if t.othersWatchedSince.IsZero() {
		t.othersWatchedSince = t.readAt
	}
}

// ignoreOtherVolumes stops reading the heartbeats on the disk's other volumes.
func (t *silenceTracker) ignoreOtherVolumes() {
	t.Include(t.disk.ID, nil)
	t.othersWatchedSince = time.Time{}
}

// anyKeyExpired reports whether a key of the last reading has expired since. It reads no disk.
func (t *silenceTracker) anyKeyExpired(v *watch.View) bool {
	return slices.ContainsFunc(t.keys, func(k key) bool { return t.isExpired(v, k, nil) })
}

// isGone reports whether a node has written no heartbeat to the disk for the dead time, or has a fence note.
// It also returns the node's silence.
func (t *silenceTracker) isGone(v *watch.View, node int) (s silence, gone bool) {
	s, recoverable := t.measure(v, node, time.Time{})
	if !recoverable {
		return s, false
	}
	return s, s.missedHere >= beatLimit(v) || s.note.exists()
}

// SPDX-License-Identifier: Apache-2.0

// Package selfreset resets a node that the cluster has declared dead, and that runs again after a pause. The evidence is a
// lost key, a replayed journal, an ended heartbeat, or a notice over the network, whichever comes first.
package selfreset

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/logtext"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Service collects the evidence against this node, and tells the nodes that are fenced.
type Service struct {
	*watch.Watcher
	log  host.Log
	keys *keys.Service

	// mu guards the fields below. It is not held during a reset.
	mu        sync.Mutex
	mounts    host.Workers[host.Mount] // one for each mount of the last call of Follow
	reset     bool                     // the setting: reset this node, and do not only warn
	demote    bool                     // see Follow
	resetting bool                     // never cleared, so Reset is called at most once
	evidence  string                   // the first evidence; it never changes, and is set whenever resetting is
}

// New returns a service that runs until ctx ends. It only warns until the first call of Follow.
func New(ctx context.Context, w *watch.Watcher, log host.Log, disks *keys.Service) *Service {
	s := &Service{Watcher: w, log: log, keys: disks, mounts: host.Workers[host.Mount]{}}
	disks.OnLostKey = func(disk string) {
		evidence := logtext.PartlyFenced
		if disks.AllProtected(true) {
			evidence = logtext.KeyRemoved
		}
		s.declaredDead(evidence.With(disk))
	}
	go s.watchKernelLog(ctx)
	go s.receiveNotices(ctx)
	go s.watchBlocks(ctx)
	return s
}

// Follow takes the settings and the mounts. demote says that a failover is fast enough to gain from package superblock.
func (s *Service) Follow(ctx context.Context, set *settings.Settings, mounts []host.Mount, demote bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reset, s.demote = set.IfDeclaredDead != settings.Warn, demote
	s.mounts.Match(ctx, mounts, s.watchMount)
}

// Evidence returns why this node counts as dead, or "".
func (s *Service) Evidence() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.evidence
}

func (s *Service) declaredDead(evidence string) {
	s.mu.Lock()
	reset := s.reset && !s.resetting
	if reset {
		s.resetting = true
	}
	first := s.evidence == ""
	if first {
		s.evidence = evidence
	}
	s.mu.Unlock()
	why := logtext.DeclaredDead.With(evidence)
	if reset {
		s.Reset(why)
	}
	if first {
		s.log.Errorf("this node still runs, but %s; power it off now, and check the volumes with fsck.ocfs2", why)
	}
}

// wrote returns the running region in which this node was seen to write a generation. The first reading of a
// region does not count, because it can show the block of an earlier boot.
func (s *Service) wrote(generation uint64) (id cluster.Region, found bool) {
	s.Look(func(v *watch.View) {
		for region, r := range v.Running {
			if generation != 0 && r.OwnGeneration == generation {
				id, found = region, true
			}
		}
	})
	return id, found
}

// A resumed node may need seconds to read its disks again, as for a new login of iSCSI. So the other nodes also
// tell it over the network. A notice has noticeMark, the sender's number, and the fenced generations of the node's
// heartbeats. Those are random numbers from the disks, so a notice cannot be forged or hit the node's next boot.
//
// Other versions read it, so the layout never changes.
const (
	noticeMark     = "o2cb-fenced\x01"
	maxGenerations = 128 // in one packet
)

// watchBlocks looks for the note of a fence in this node's blocks, and sends the notices.
func (s *Service) watchBlocks(ctx context.Context) {
	for range s.Every(ctx, watch.QuickPause) {
		fenced, c := s.keys.Fenced(), s.Online()
		var ended string
		s.Look(func(v *watch.View) {
			for id, r := range v.Running {
				for node, b := range r.Blocks {
					switch {
					case !b.Fenced():
					case node != v.Me && !v.LastBeat(node).After(b.Changed):
						fenced[node] = append(fenced[node], b.Fence.Generation)
					case node == v.Me && r.OwnGeneration != 0:
						ended = id.Device
					}
				}
			}
		})
		if ended != "" {
			s.declaredDead(logtext.HeartbeatEnded.With(ended))
		}
		for _, n := range c.Nodes {
			sendNotices(s.Machine, c, n, fenced[n.Number])
		}
	}
}

func sendNotices(m host.Machine, c *cluster.Cluster, to cluster.Node, values []uint64) {
	for chunk := range slices.Chunk(values, maxGenerations) {
		notice, _ := binary.Append(append([]byte(noticeMark), byte(c.Local().Number)), binary.BigEndian, chunk)
		_ = m.Send(to.Address, notice) // the node is usually off
	}
}

// NotifyRevoked tells a node for a second that it has lost some keys because a heartbeat has expired. If its disk hangs,
// it cannot find that out, and would keep its locks and services.
//
// This node has never seen the heartbeat run, so the block may be a snapshot's copy of a healthy one. Therefore the notice has the
// generation XOR each key, and applies only if that heartbeat runs on the disk of that key. Older versions ignore it.
func NotifyRevoked(ctx context.Context, m host.Machine, c *cluster.Cluster, expired volume.Slot, removed []uint64) {
	var values []uint64
	for _, k := range removed {
		values = append(values, expired.Generation^k)
	}
	to := c.Nodes[slices.Index(host.Numbers(c), expired.Number)]
	for range time.Second / watch.QuickPause {
		sendNotices(m, c, to, values)
		_ = m.Sleep(ctx, watch.QuickPause) // after a cancellation the rest is sent at once
	}
}

// noticeValues returns the values with which a notice names this boot.
func (s *Service) noticeValues() (values []uint64) {
	generations := map[string]uint64{}
	s.Look(func(v *watch.View) {
		for id, r := range v.Running {
			if r.OwnGeneration != 0 {
				generations[id.Device] = r.OwnGeneration
			}
		}
	})
	for device, generation := range generations {
		values = append(values, generation)
		for _, k := range keys.RegisteredBelow(s.Machine, device) {
			values = append(values, generation^k)
		}
	}
	return values
}

func (s *Service) receiveNotices(ctx context.Context) {
	err := s.Receive(ctx, func(message []byte) {
		message, found := bytes.CutPrefix(message, []byte(noticeMark))
		if !found {
			return
		}
		values := s.noticeValues()
		for i := 1; i+8 <= len(message); i += 8 {
			if own := slices.Contains(values, binary.BigEndian.Uint64(message[i:])); !own {
				continue
			}
			evidence := logtext.FenceNotice.With(host.Name(s.Online(), int(message[0])))
			// On protected disks this node has done no damage, so "o2cb_ctl why" must not advise a repair.
			if disks := s.keys.Reports(); s.keys.AllProtected(true) {
				evidence = logtext.KeyRemoved.With(disks[0].Name)
			}
			s.declaredDead(evidence)
		}
	})
	if err != nil {
		s.log.Warnf("cannot receive ICMP, so this node may notice late that it was fenced: %v", err)
	}
}

// watchKernelLog resets this node if its kernel finds that a fence has ended its heartbeat. The kernel
// overwrites the note at once, so watchBlocks may never see it.
func (s *Service) watchKernelLog(ctx context.Context) {
	err := s.FollowLog(ctx, func(line string) {
		if device, generation, ok := endedHeartbeat(line); ok {
			if _, own := s.wrote(generation); own {
				s.declaredDead(logtext.HeartbeatEnded.With(device))
			}
		}
	})
	if err != nil {
		s.log.Warnf("cannot read the kernel's log, so this node may not notice that it was fenced: %v", err)
	}
}

// endedHeartbeat parses the message of o2hb_check_own_slot in fs/ocfs2/cluster/heartbeat.c. It accepts only a
// block of this node whose generation was cleared. The caller must know that the expected generation was
// on the disk before, because the kernel logs the same after its first write has failed.
func endedHeartbeat(line string) (device string, expected uint64, ok bool) {
	place, text, found := strings.Cut(line, " ERROR: Heartbeat generation mismatch on device (")
	fromHeartbeat := strings.HasPrefix(place, "(o2hb-") && strings.Contains(place, "):o2hb_check_own_slot:")
	if !found || !fromHeartbeat || strings.Contains(place, " ") {
		return "", 0, false
	}
	device, text, _ = strings.Cut(text, "): ")
	var me, writer int
	var sequence, generation, onDisk uint64
	_, err := fmt.Sscanf(text, "expected(%d:0x%x, 0x%x), ondisk(%d:0x%x, 0x%x)",
		&me, &expected, &sequence, &writer, &generation, &onDisk)
	cleared := me == writer && generation == 0 && onDisk != 0
	return device, expected, err == nil && cleared
}

const (
	// slotPause is the time between two readings of a slot map, and so about how long a resumed node can write.
	slotPause = 200 * time.Millisecond
	// keyLimit is how long a reset waits to learn whether the node has lost its keys too.
	keyLimit = 100 * time.Millisecond
	// settledReadings is how many equal readings of a slot map precede a demotion. By then the mount or the
	// recovery has normally ended, and a short mount is left alone.
	settledReadings = int(time.Second / slotPause)
	// dropFailures is how many drops in a row must fail before a warning. One can race with another node's write.
	dropFailures = 10
)

// journal identifies the state of this node's journal. A replay frees its slot and raises its recovery generation. Only the
// latter lasts if the node boots again, and an image of its old memory is restored after that.
type journal struct {
	slot       int // -1 for none, as on a read-only device
	generation uint32
}

// watchMount watches a mount until ctx ends, or until another node has replayed its journal.
func (s *Service) watchMount(ctx context.Context, m host.Mount) {
	v := s.openMount(ctx, m)
	if v == nil || v.Superblock().Stack != stack.Label {
		return
	}
	me, own := s.Online().Local().Number, journal{slot: -1}
	read := func(v host.Volume) (nodes []int, j journal, ok bool) {
		if !s.Lasts(m) {
			return nil, j, false
		}
		nodes, slot, generation, err := v.Slots(me)
		return nodes, journal{slot, generation}, err == nil
	}
	journalChanged := func(v host.Volume) bool {
		_, current, ok := read(v)
		return ok && current != own
	}
	demotions := make(chan struct{}, 1)
	go s.dropJournals(ctx, m, me)
	go s.demoteOnRequest(ctx, m, v, demotions)
	var last []int
	settled := 0
	for range s.Every(ctx, slotPause) {
		nodes, now, ok := read(v)
		if !ok {
			continue
		}
		if own.slot < 0 {
			own = now
		}
		if now != own && s.replayed(ctx, m, v, journalChanged) {
			return
		}
		// A mount and a recovery leave the superblock's lock with some node, and both change the slot map.
		s.mu.Lock()
		settled++
		if !s.demote || !slices.Equal(nodes, last) {
			last, settled = nodes, 0
		}
		s.mu.Unlock()
		shared := len(nodes) > 1 && now.slot >= 0
		if settled == settledReadings && shared && len(demotions) == 0 {
			demotions <- struct{}{}
		}
	}
}

// replayed makes sure that the device still holds the mounted volume, and then declares this node dead.
func (s *Service) replayed(ctx context.Context, m host.Mount, was host.Volume, changed func(host.Volume) bool) bool {
	v, err := s.Volume(m.Device)
	sameVolume := err == nil && v.Superblock().UUID == was.Superblock().UUID
	if !sameVolume || !changed(v) || !s.Lasts(m) {
		return false
	}
	// If this node has lost its keys too, it has done no damage, so "o2cb_ctl why" must not advise a repair.
	evidence := logtext.JournalReplayed.With(m.Device)
	lockedOut := func() (string, error) { return keys.LockedOut(s.Machine, m.Device), nil }
	if disk, _ := patience.Do(ctx, keyLimit, context.DeadlineExceeded, lockedOut); disk != "" {
		evidence = logtext.KeyRemoved.With(disk)
	}
	s.declaredDead(evidence)
	return true
}

// openMount retries until it can read the slot map of a mount. It returns nil if ctx ends first.
func (s *Service) openMount(ctx context.Context, m host.Mount) host.Volume {
	warned := false
	for range s.Every(ctx, watch.CalmPause) {
		v, err := s.Volume(m.Device)
		if err == nil {
			_, _, _, err = v.Slots(-1)
		}
		if err == nil {
			return v
		}
		if !warned && s.Lasts(m) {
			s.log.Warnf("cannot watch the slot map of %s: %v", m.Device, err)
		}
		warned = true
	}
	return nil
}

// demoteOnRequest has its own goroutine, because a demotion can block.
func (s *Service) demoteOnRequest(ctx context.Context, m host.Mount, v host.Volume, requests <-chan struct{}) {
	for warned := false; ; {
		select {
		case <-requests:
		case <-ctx.Done():
			return
		}
		if err := v.Demote(m, s.Online().Mode() == cluster.GlobalHeartbeat); err != nil && !warned && ctx.Err() == nil {
			warned = true
			s.log.Warnf("the next recovery of %s may take 12 seconds longer: cannot demote the lock of its superblock: %v", m.Device, err)
		}
	}
}

// dropJournals keeps the other nodes' journals out of the page cache until ctx ends: see fault 15 in
// docs/kernel-faults.md. One drop after a node's last write is enough. No replay begins before that drop, because even a
// fence needs three seconds of silence.
func (s *Service) dropJournals(ctx context.Context, m host.Mount, me int) {
	v, failures := s.openMount(ctx, m), 0
	for range s.Every(ctx, watch.CalmPause) {
		err := v.DropJournals(me)
		failures++
		if err == nil {
			failures = 0
		} else if failures == dropFailures && ctx.Err() == nil {
			s.log.Warnf("a recovery of %s may lose writes: cannot drop its journals from the page cache: %v",
				m.Device, err)
		}
	}
}

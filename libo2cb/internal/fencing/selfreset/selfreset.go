// SPDX-License-Identifier: Apache-2.0

// Package selfreset resets a node that the cluster has declared dead, and that runs after a pause or with a hung disk. The evidence is a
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
	"github.com/o2cb-go/o2cb/internal/lsm"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Service watches for evidence that this node was declared dead, and sends notices to fenced nodes.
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
	notify(ctx, m, c, expired.Number, values, noticeRepeats)
}

// noticeRepeats is how many notices span a second.
const noticeRepeats = 1 + int(time.Second/watch.QuickPause)

// notify sends a notice count times, with pauses in between.
func notify(ctx context.Context, m host.Machine, c *cluster.Cluster, node int, values []uint64, count int) {
	to := c.Nodes[slices.Index(host.Numbers(c), node)]
	for i := range count {
		if i > 0 {
			_ = m.Sleep(ctx, watch.QuickPause) // after a cancellation the rest is sent at once
		}
		sendNotices(m, c, to, values)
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
		values, hung := s.noticeValues(), s.hungHeartbeats()
		for i := 1; i+8 <= len(message); i += 8 {
			if device, expired := hung[binary.BigEndian.Uint64(message[i:])]; expired {
				s.declaredDead(logtext.HeartbeatHung.With(device, host.Name(s.Online(), int(message[0]))))
			}
			if own := slices.Contains(values, binary.BigEndian.Uint64(message[i:])); !own {
				continue
			}
			evidence := logtext.FenceNotice.With(host.Name(s.Online(), int(message[0])))
			// On protected disks this node has done no damage, so "o2cb_ctl why" must not advise a repair.
			if disks := s.keys.Reports(); len(disks) > 0 && s.keys.AllProtected(true) {
				evidence = logtext.KeyRemoved.With(disks[0].Name)
			}
			s.declaredDead(evidence)
		}
	})
	if err != nil {
		s.log.Warnf("cannot receive ICMP, so this node may notice late that it was fenced: %v", lsm.Explain(err))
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
		s.log.Warnf("cannot read the kernel's log, so this node may not notice that it was fenced: %v", lsm.Explain(err))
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

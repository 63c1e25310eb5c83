// SPDX-License-Identifier: Apache-2.0

package selfreset

import (
	"context"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/sys/errorlog"
	"github.com/o2cb-go/o2cb/internal/sys/lsm"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// This file notices that another node has replayed this node's journal on a mounted volume. It does so by reading the
// volume's slot map, which says which node uses which journal. After a replay, each further write of this node can
// overwrite the changes of the other nodes, so the node resets. This evidence needs neither reservations nor a network.
//
// An unmount frees the slot too, and a device can get new contents. Neither of these must reset the node.

const (
	// slotPause is the time between two readings of a slot map, and so about how long a resumed node can write.
	slotPause = 200 * time.Millisecond
	// keyLimit is how long a reset waits to learn whether the node has lost its keys too.
	keyLimit = 100 * time.Millisecond
)

// journal identifies the state of this node's journal. A replay frees its slot, and raises its recovery generation.
// The slot alone would miss one case: the node boots again and gets the same slot, and then an image of its old memory
// is restored.
type journal struct {
	slot       int // -1 for none, as on a read-only device
	generation uint32
}

func (j journal) hasSlot() bool { return j.slot >= 0 }

// mountWatch is the state of [Service.watchMount].
type mountWatch struct {
	*Service
	mount    host.Mount
	volume   host.Volume
	me       int
	own      journal // from the first reading in which this node had a slot
	failures errorlog.Filter
}

// watchMount watches a mount until ctx ends, or until another node has replayed its journal.
func (s *Service) watchMount(ctx context.Context, m host.Mount) {
	v := s.openMount(ctx, m)
	if v == nil {
		return
	}
	// The node numbers of another cluster stack are not those of this cluster.
	if v.Superblock().Stack != stack.Label {
		return
	}
	s.noteMount(m, v.Superblock())
	w := &mountWatch{
		Service:  s,
		mount:    m,
		volume:   v,
		me:       s.Online().Local().Number,
		own:      journal{slot: -1},
		failures: errorlog.Filter{Tolerate: settledReadings}, // a reading can race with another node's write
	}
	demotions := newDemoter(s, m, v)
	go s.dropJournals(ctx, m, w.me)
	go demotions.run(ctx)

	for range s.Every(ctx, slotPause) {
		nodes, current, ok := w.readSlotMap(v)
		if !ok {
			continue
		}
		if !w.own.hasSlot() {
			w.own = current
		}
		if current != w.own && w.confirmReplay() {
			s.declaredDead(w.replayEvidence(ctx))
			return
		}
		demotions.observe(nodes, current)
	}
}

// openMount retries until it can read the slot map of a mount. It returns nil if ctx ends first.
func (s *Service) openMount(ctx context.Context, m host.Mount) host.Volume {
	isFirstFailure := true
	for range s.Every(ctx, watch.IdleInterval) {
		v, err := s.Volume(m.Device)
		if err == nil {
			_, _, _, err = v.Slots(-1)
		}
		if err == nil {
			return v
		}
		if isFirstFailure && s.StillMounted(m) {
			s.log.Warnf("cannot watch the slot map of %s: %v", m.Device, lsm.Explain(err))
		}
		isFirstFailure = false
	}
	return nil
}

// readSlotMap returns the nodes in a volume's slot map, and this node's journal. ok is false after an error or an unmount.
func (w *mountWatch) readSlotMap(v host.Volume) (nodes []int, j journal, ok bool) {
	if !w.StillMounted(w.mount) {
		return nil, journal{}, false
	}
	nodes, slot, generation, err := v.Slots(w.me)
	w.failures.Report(w.log.Warnf, "cannot watch the slot map of "+w.mount.Device, err)
	return nodes, journal{slot: slot, generation: generation}, err == nil
}

// confirmReplay reports whether a change of this node's journal was really a replay. Each check prevents a false reset.
func (w *mountWatch) confirmReplay() bool {
	// The device may hold another volume by now, whose slot map says nothing about this mount.
	v, err := w.Volume(w.mount.Device)
	if err != nil {
		return false
	}
	if v.Superblock().UUID != w.volume.Superblock().UUID {
		return false
	}
	// A single reading can race with another node's write.
	_, current, ok := w.readSlotMap(v)
	if !ok || current == w.own {
		return false
	}
	// This check has to come after the reading. If the mount still lasts now, no unmount has freed the slot before.
	return w.StillMounted(w.mount)
}

// replayEvidence returns the evidence for a replayed journal.
func (w *mountWatch) replayEvidence(ctx context.Context) string {
	// If this node has lost its keys too, it has done no damage. After KeyRemoved, "o2cb_ctl why" advises no repair.
	// The time limit keeps a hanging disk from delaying the reset.
	lockedOut := func() (string, error) { return keys.LockedOut(w.Machine, w.mount.Device), nil }
	if disk, _ := patience.AbandonAfter(ctx, keyLimit, context.DeadlineExceeded, lockedOut); disk != "" {
		return logtext.KeyRemoved.With(disk)
	}
	return logtext.JournalReplayed.With(w.mount.Device)
}

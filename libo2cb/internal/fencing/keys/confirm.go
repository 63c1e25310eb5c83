// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// ErrFenced means that a disk is reserved and this node cannot get a key.
var ErrFenced = errors.New("this node may not write to the disk")

func enabled(m host.Machine) bool {
	set, err := m.Settings()
	return err == nil && set.StorageFencing
}

// Join registers this node's key on the disks below a device, and removes the keys of its earlier boots.
func Join(ctx context.Context, m host.Machine, device string) error {
	c, err := m.Cluster()
	if err != nil {
		return nil // the heartbeat and the mount will fail, and say why
	}
	for _, disk := range disksOf(m, []string{device}).disks {
		if err := awaitWatchdogFence(ctx, m, c, disk); err != nil {
			return err
		}
		// A mount must not get past a fence, even if the service has not noticed it yet.
		g := &guard{Machine: m, disk: disk, hadKey: true}
		o, err := g.step(ctx, situation{cluster: c, enabled: enabled(m), admitted: true,
			refusesWrites: func() bool { return refusesWrites(m, device, c.Local().Number) }})
		if err := cmp.Or(ctx.Err(), o.lockedOut(disk, err)); err != nil {
			return err
		}
	}
	return nil
}

// refusesWrites reports whether a reservation keeps this node from writing its heartbeat block on a device.
// It writes the block back unchanged, so the heartbeat must not be running.
func refusesWrites(m host.Machine, device string, me int) bool {
	v, err := m.Volume(device)
	if err != nil || v.Superblock().Stack != stack.Label || v.Superblock().LocalMount {
		return false
	}
	return errors.Is(v.EditBlock(me, func([]byte) bool { return true }), unix.EBADE)
}

// lockedOut returns the error for a disk that would refuse this node's writes. failure is the step's error.
func (o outcome) lockedOut(disk host.Disk, failure error) error {
	harmless := failure == nil || errors.As(failure, new(*pathError))
	switch {
	case !o.protected(), o.hasKey() && harmless:
		return nil
	case o.hasKey(): // an earlier boot of this node may be paused, and can still write
		return fmt.Errorf("%w; to switch storage fencing off, see o2cb_ctl fence --help", failure)
	case o.fenced:
		return fmt.Errorf("%w: another node has removed its key from %s; reboot this node", ErrFenced, disk.Name)
	case failure == nil:
		failure = errNoKey
	}
	return fmt.Errorf("%w: %s is reserved: %w", ErrFenced, disk.Name, failure)
}

// remove removes the keys that dead chooses from a disk. It fails unless they are gone, or the disk is not protected.
func (g *guard) remove(ctx context.Context, c *cluster.Cluster, dead func([]key) []key) (outcome, error) {
	o, err := g.step(ctx, situation{cluster: c, enabled: enabled(g.Machine), dead: dead})
	if o.fenced {
		return o, o.lockedOut(g.disk, err)
	}
	if errors.As(err, new(*pathError)) || !o.protected() && errors.Is(err, reservation.ErrUnsupported) {
		return o, nil
	}
	return o, err
}

// Remove removes a node's keys from the disks that this node uses, as long as off returns true. If a disk hangs for
// longer, the keys may belong to the node's next boot.
func Remove(ctx context.Context, m host.Machine, c *cluster.Cluster, node int, off func() bool, tell func(string)) error {
	for _, disk := range disksOf(m, append(UsedDevices(m, c), PendingMounts(m)...)).disks {
		if r, err := recordOf(m, disk).load(); err == nil && !r.Reserved {
			continue
		}
		_, err := (&guard{Machine: m, disk: disk, hadKey: true, tell: tell}).remove(ctx, c, func(keys []key) []key {
			return slices.DeleteFunc(slices.Clone(keys), func(k key) bool { return k.node() != node || !off() })
		})
		if err != nil {
			return fmt.Errorf("remove its key from %s: %w", disk.Name, err)
		}
	}
	return nil
}

const (
	// readLimit is how long AwaitFenced waits for the first reading of a region. A global heartbeat can
	// have a disk that never answers.
	readLimit = 5 * time.Second
	// reviveTime is how long the kernel takes to see that a silent node is alive.
	reviveTime = minBeats * liveness.Interval
	// quietTime is longer than a healthy node ever keeps AwaitFenced waiting.
	quietTime = reviveTime + 2*liveness.Interval
)

// Unconnected returns the other nodes whose o2net connection receives no data. The kernel does not replay the
// journal of a connected node.
func Unconnected(m host.Machine, c *cluster.Cluster) []int {
	links, _ := m.Links(c) // without them the heartbeats decide
	return slices.DeleteFunc(host.Numbers(c), func(node int) bool {
		idle, connected := links[node]
		return node == c.Local().Number || connected && watch.LinkIsActive(c, idle)
	})
}

// confirmation is the work of AwaitFenced on one disk.
type confirmation struct {
	guard
	silences  *silences
	began     time.Time
	suspected map[key]time.Time // when the node of each key was last silent
}

// AwaitFenced waits until no silent node has a key on the reserved disks below a device, or below all mounted volumes if
// device is empty. After each round it calls say, with what it waits for and with the problem of a disk.
func AwaitFenced(ctx context.Context, m host.Machine, device string, say func(news, problem string)) error {
	c, err := m.Cluster()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	devices := []string{device}
	if device == "" {
		devices = mountedDevices(m)
	}
	w := watch.New(ctx, m, c)
	var open []*confirmation
	for _, disk := range disksOf(m, devices).disks {
		if r, err := recordOf(m, disk).load(); err != nil || r.Key != 0 {
			g := guard{Machine: m, disk: disk, hadKey: true, tell: func(event string) { say(event, "") }}
			open = append(open, &confirmation{g, newSilences(w, disk), m.Now(), map[key]time.Time{}})
		}
	}
	for pause := 5 * time.Millisecond; len(open) > 0; pause = min(2*pause, watch.QuickPause) {
		if err := m.Sleep(ctx, pause); err != nil {
			return err
		}
		var news, problem string
		for _, f := range slices.Clone(open) {
			waiting, err := f.round(ctx, c, device)
			switch {
			case errors.Is(err, ErrFenced):
				return err
			case err != nil:
				problem = err.Error()
			case len(waiting) == 0:
				open = slices.DeleteFunc(open, func(other *confirmation) bool { return other == f })
			case m.Since(f.began) >= quietTime:
				news = fmt.Sprintf("waiting until %s writes a heartbeat, or can be fenced after the dead time of %.0f s",
					host.Name(c, waiting[0]), c.Timing.DeadTime().Seconds())
			}
		}
		say(news, problem)
	}
	return nil
}

// round fences the nodes whose time is over, and returns those for which the caller has to wait.
func (f *confirmation) round(ctx context.Context, c *cluster.Cluster, device string) (waiting []int, err error) {
	if !watch.Ask(f.silences.Watcher, f.enoughRegionsRead) {
		return nil, errors.New("the heartbeats cannot be read")
	}
	if device != "" {
		v, err := f.Volume(device)
		if err == nil {
			f.silences.slotMap, _, _, err = v.Slots(-1)
		}
		if err != nil {
			return nil, err
		}
	}
	unconnected := Unconnected(f.Machine, c)
	f.silences.loadTallies(unconnected)
	anySilent := func() bool {
		return slices.ContainsFunc(unconnected, func(node int) bool { return f.isSilent(node, time.Time{}) })
	}
	if len(f.suspected) == 0 && !anySilent() {
		return nil, nil // even if the disk has failed
	}
	o, err := f.remove(ctx, c, func(keys []key) []key { return f.silences.dead(keys, true) })
	if err != nil || !o.protected() {
		if err == nil && enabled(f.Machine) {
			f.tell(f.disk.Name + " is not reserved, so no silent node is fenced there; see o2cb_ctl fence")
		}
		return nil, err
	}
	for _, k := range o.keys {
		if !slices.Contains(unconnected, k.node()) {
			continue
		}
		if f.isSilent(k.node(), f.silences.absent[k]) && !isSpared(f.Machine, c, k.node(), f.silences.slotMap) {
			f.suspected[k] = f.Now()
		}
		if f.Since(f.suspected[k]) < reviveTime {
			waiting = append(waiting, k.node())
		}
	}
	return waiting, nil
}

// isSilent reports whether the kernel may take an unconnected node for dead. For absent, see [silences.of].
func (f *confirmation) isSilent(node int, absent time.Time) bool {
	return watch.Ask(f.silences.Watcher, func(v *watch.View) bool {
		s, found := f.silences.of(v, node, absent)
		late := !s.seen || s.beats > 1
		// A node that writes elsewhere keeps its key, so its journal has to wait for its reset.
		awaitsReset := s.stalled && slices.Contains(f.silences.slotMap, node)
		return found && (late || awaitsReset)
	})
}

// enoughRegionsRead reports whether enough regions have been read to know which nodes are silent on the disk.
func (f *confirmation) enoughRegionsRead(v *watch.View) bool {
	var read, unread, unreadHere bool
	for id, r := range v.Running {
		if !r.Ended.IsZero() {
			read = true
			continue
		}
		unread = true
		if slices.Contains(f.silences.volumes, id.Device) {
			unreadHere = true
		}
	}
	if !unread {
		return true
	}
	canSkipUnread := !unreadHere || v.Cluster.Mode() == cluster.GlobalHeartbeat
	return f.Since(f.began) >= readLimit && read && canSkipUnread
}

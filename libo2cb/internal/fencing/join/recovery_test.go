// SPDX-License-Identifier: Apache-2.0

package join

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// crash leaves the heartbeats and the slots of both nodes on both volumes. The Reboot finds the volumes that can be read.
func (m *machine) crash() *Reboot {
	for _, v := range []*fakeVolume{m.sda, m.sdb} {
		v.blocks, v.mounted = map[int]volume.Slot{me: running(me), other: running(other)}, []int{other, me}
	}
	r := &Reboot{Watch: m.watch, Read: func(v *volume.Volume) Traces {
		open, _ := m.Volume(v.Device)
		return ReadTraces(m.watch.Cluster, open)
	}}
	r.Find = func() (crashes []Traces, complete bool) {
		for _, v := range []*fakeVolume{m.sda, m.sdb} {
			if t := r.Read(v.Superblock()); t.Crashed() {
				crashes = append(crashes, t)
			}
		}
		return crashes, len(crashes) == 2
	}
	return r
}

// recoverAt frees this node's slots.
func (m *machine) recoverAt(second float64) {
	m.at(second, func() { m.sda.mounted, m.sdb.mounted = []int{other}, []int{other} })
}

func clearBlock(b *volume.Slot) { b.Generation, b.DeadTime = 0, 0 }

// The start clears sda after one second. The other nodes' verdict is due in second 18, and the wait ends in second 72 at the latest.
func TestRecoveryIsAwaited(t *testing.T) {
	survive := func(m *machine) { m.sda.writes(2, 80); m.sdb.writes(2, 80) }
	onlyLocks := func(m *machine) { m.sda.mounted, m.sdb.mounted = nil, nil }
	onSDB := func(m *machine, second float64, change func(*volume.Slot)) {
		m.at(second, func() { m.sdb.edit(me, change) })
	}
	fence := func(b *volume.Slot) { b.Generation, b.Fence.Generation = 0, 8 }
	for name, tt := range map[string]struct {
		setup func(m *machine)
		want  int
	}{
		"never recovered":                     {survive, 72},
		"recovered":                           {func(m *machine) { survive(m); m.recoverAt(30) }, 30},
		"three heartbeats after the clearing": {func(m *machine) { survive(m); m.recoverAt(2) }, 6},
		"the other volume is cleared later":   {func(m *machine) { survive(m); onSDB(m, 5, clearBlock); m.recoverAt(2) }, 10},
		"the other volume restarts": {func(m *machine) {
			survive(m)
			onSDB(m, 5, func(b *volume.Slot) { b.Generation++ })
			m.at(2, func() { m.sda.mounted = []int{other} })
		}, 10},
		"a survivor without a mount": {func(m *machine) { survive(m); m.at(2, func() { onlyLocks(m) }) }, 18},
		"only locks":                 {func(m *machine) { survive(m); onlyLocks(m) }, 18},
		"only locks and all known volumes are cleared": {func(m *machine) { survive(m); onlyLocks(m); onSDB(m, 1, clearBlock) }, 18},
		"a killed start has cleared both":              {func(m *machine) { survive(m); m.sda.edit(me, clearBlock); m.sdb.edit(me, clearBlock); m.recoverAt(30) }, 30},
		"fenced":                                       {func(m *machine) { survive(m); m.at(3, func() { m.sda.edit(me, fence); m.sdb.edit(me, fence) }) }, 3},
		"the survivor stalls on a cleared volume":      {func(m *machine) { m.sda.writes(2, 80); onSDB(m, 1, clearBlock); m.recoverAt(2) }, 18},
		"the same after the dead time":                 {func(m *machine) { m.sda.writes(2, 80); onSDB(m, 29, clearBlock); m.recoverAt(30) }, 34},
		"a cleared volume fails": {func(m *machine) {
			survive(m)
			onSDB(m, 1, clearBlock)
			m.at(3, func() { m.sdb.err = unix.EIO })
			m.recoverAt(2)
		}, 18},
		"the survivor is slow":   {func(m *machine) { m.linked = true; m.sda.writes(4.5, 80); m.recoverAt(2) }, 8},
		"the survivor is paused": {func(m *machine) { m.sda.writes(10, 80); m.recoverAt(30) }, 30},
		"the other node is dead": {func(*machine) {}, 15},
		"the other node has booted": {func(m *machine) {
			survive(m)
			for _, v := range []*fakeVolume{m.sda, m.sdb} {
				m.at(2, func() { v.edit(other, func(b *volume.Slot) { b.Generation++ }) })
			}
		}, 2},
		"a late disk": {func(m *machine) {
			survive(m)
			m.sdb.err = unix.ENOENT
			m.at(3, func() { m.sdb.err, m.sda.mounted = nil, []int{other} })
			m.recoverAt(30)
		}, 30},
		"a global heartbeat": {func(m *machine) { survive(m); m.watch.Cluster.HeartbeatMode = cluster.GlobalHeartbeat }, 2},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			r, prepared := m.crash(), 0
			m.do(func() { tt.setup(m) })
			err := r.BeforeStart(t.Context(), slowCheck(nil), func() error { prepared = m.second(); return nil })
			if err != nil || m.second() != tt.want || prepared < tt.want-1 {
				t.Errorf("the wait ends in second %d, want %d; the last check was in second %d, and the error is %v", m.second(), tt.want, prepared, err)
			}
		})
	}
}

// A disk that never comes must not hide one that comes late.
func TestLateDiskBesideAbsentOne(t *testing.T) {
	play(t, "absent", func(t *testing.T, m *machine) {
		r := m.crash()
		find := r.Find
		r.Find = func() ([]Traces, bool) {
			crashes, _ := find()
			return crashes, false
		}
		m.do(func() {
			m.sda.writes(2, 80)
			m.sdb.writes(2, 80)
			m.sdb.err = unix.ENOENT
			m.at(3, func() {
				m.sdb.err = nil
				m.sda.mounted = []int{other}
			})
			m.recoverAt(30)
		})
		if err := r.BeforeStart(t.Context(), slowCheck(nil), pass); err != nil || m.second() != 30 {
			t.Errorf("the wait ends in second %d, and the recovery in second 30; the error is %v", m.second(), err)
		}
	})
}

func slowCheck(result error) func() error {
	return func() error {
		time.Sleep(1100 * time.Millisecond) // between two readings
		return result
	}
}

func TestOwnBlockAfterCrash(t *testing.T) {
	for name, tt := range map[string]struct {
		check, prepare error
		setup          func(*machine, *Reboot)
		cleared        bool
	}{
		"a crash":                {cleared: true},
		"the check fails":        {check: unix.EBUSY},
		"the second check fails": {prepare: unix.EBUSY},
		"a new generation": {setup: func(m *machine, _ *Reboot) {
			m.at(1, func() { m.sda.edit(me, func(b *volume.Slot) { b.Generation++ }) })
		}},
		"only another volume is listed": {setup: func(m *machine, r *Reboot) {
			r.Find = func() ([]Traces, bool) { return []Traces{r.Read(m.sdb.Superblock())}, true }
		}},
		"cleared before and stopped since": {setup: func(m *machine, _ *Reboot) {
			m.sda.edit(me, clearBlock)
			m.at(1, func() { m.sda.edit(me, func(b *volume.Slot) { b.DeadTime = limit }) })
		}},
		"long after the boot": {setup: func(m *machine, _ *Reboot) { m.boot = m.boot.Add(-time.Hour) }},
	} {
		play(t, name, func(t *testing.T, m *machine) {
			r := m.crash()
			m.linked = true
			if tt.setup != nil {
				tt.setup(m, r)
			}
			err := r.BeforeStart(t.Context(), slowCheck(tt.check), func() error { return tt.prepare })
			if own := m.sda.blocks[me]; own.Cleared() != tt.cleared || !errors.Is(err, cmp.Or(tt.check, tt.prepare)) {
				t.Errorf("the block is %+v, and the error %v", own, err)
			}
		})
	}
}

func TestCancelledRecoveryFails(t *testing.T) {
	for name, resume := range map[string]float64{"the first wait": 2, "the wait after a pause": 10} {
		play(t, name, func(t *testing.T, m *machine) {
			r := m.crash()
			m.sda.writes(resume, 80)
			ctx, cancel := context.WithTimeout(t.Context(), 21*time.Second)
			defer cancel()
			if err := r.BeforeStart(ctx, pass, pass); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the error is %v", err)
			}
		})
	}
	play(t, "a cancelled reading has no traces", func(t *testing.T, m *machine) {
		r := m.crash()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		r.crashes, r.complete = r.Find()
		r.Read = func(*volume.Volume) Traces { cancel(); return Traces{} }
		if err := r.awaitRecovery(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestEachSurvivorMustSeeTheEnd(t *testing.T) {
	first := Traces{own: running(me), peers: []volume.Slot{running(0), running(2)}}
	c := &crash{first: first, now: first, writes: map[int]int{}}
	for range 10 {
		next := Traces{own: running(me), peers: slices.Clone(c.now.peers)}
		clearBlock(&next.own)
		next.peers[0].Sequence++
		c.update(next, time.Unix(1, 0))
	}
	if c.state(func(int) bool { return true }) != endUnseen || c.state(func(node int) bool { return node == 0 }) != endSeen {
		t.Errorf("only node 0 has written, but the counts are %v", c.writes)
	}
	for _, own := range []volume.Slot{{}, {Valid: true, Fence: volume.Fence{Generation: 8}}} {
		if (Traces{own: own}).restarted(first) {
			t.Errorf("%+v counts as a new heartbeat", own)
		}
	}
}

func TestTracesIgnoreOtherHeartbeats(t *testing.T) {
	play(t, "torn or stopped", func(t *testing.T, m *machine) {
		m.sda.blocks = map[int]volume.Slot{me: {Number: me, Generation: 8}, 0: {Generation: 7}, 2: {Number: 2, Valid: true}}
		if traces := ReadTraces(m.watch.Cluster, m.sda); traces.Crashed() || len(traces.peers) > 0 {
			t.Errorf("got %+v", traces)
		}
	})
	first := Traces{peers: []volume.Slot{running(0)}}
	for _, later := range []volume.Slot{{Number: 0, Generation: 9}, {Number: 2, Generation: 7}} {
		if (Traces{peers: []volume.Slot{later}}).continues(first, later.Number) {
			t.Errorf("%+v continues %+v", later, first.peers)
		}
	}
}

// A second search finds nothing on a disk that has failed. The first one's volumes are needed if a survivor resumes.
func TestSecondSearchLosesNoVolume(t *testing.T) {
	play(t, "empty", func(t *testing.T, m *machine) {
		r := m.crash()
		r.crashes, _ = r.Find()
		r.Find = func() ([]Traces, bool) { return nil, true }
		if err := r.awaitRecovery(t.Context()); err != nil || len(r.crashes) != 2 {
			t.Errorf("%d volumes are left, and the error is %v", len(r.crashes), err)
		}
	})
}

// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"maps"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
)

// The nodes of these tests use only locks, on disks without reservations. So only a notice can reset them.

func (w *world) locksOnly(devices ...string) (a, b *boot) {
	w.build(2, false, devices...)
	w.start(only())
	for _, n := range w.nodes {
		n.boot.startRegions(devices...)
	}
	time.Sleep(w.between(10*time.Second, 12*time.Second))
	return w.nodes[0].boot, w.nodes[1].boot
}

func (b *boot) startRegions(devices ...string) {
	for _, device := range devices {
		b.check(b.startRegion(device))
	}
}

func TestLocksOnlyResumed(t *testing.T) {
	cases := []struct {
		name   string
		during func(w *world, survivor *boot) // the pause
		limit  time.Duration
	}{
		{"nothing", func(*world, *boot) {}, 400 * time.Millisecond},
		{"the survivor's disks stall", func(_ *world, s *boot) { s.stall(20 * time.Second) }, 400 * time.Millisecond},
		{"the connection was lost before", func(w *world, s *boot) { w.do(func() { clear(s.links) }) }, 400 * time.Millisecond},
		{"the service restarts before the death", func(_ *world, s *boot) {
			time.Sleep(35 * time.Second)
			s.startService()
		}, 400 * time.Millisecond},
		{"the service is down at the death", func(_ *world, s *boot) {
			time.Sleep(deadTime - 10*time.Second)
			s.startService()
			time.Sleep(3 * time.Second)
			s.stopService()
			time.Sleep(20 * time.Second)
			s.startService()
		}, 400 * time.Millisecond},
		{"the service restarts after the death", func(_ *world, s *boot) {
			time.Sleep(deadTime + 10*time.Second)
			s.startService()
		}, 4 * time.Second},
		{"the survivor boots", func(w *world, s *boot) {
			s.powerCut()
			next := w.powerOn(s.node)
			next.bringUp()
			next.startRegions("vda")
		}, 4 * time.Second},
	}
	simulate(t, 2*len(cases), func(w *world, variant int) {
		c := cases[variant/2]
		survivor, victim := w.locksOnly("vda", "vdb")
		if variant%2 == 1 {
			survivor, victim = victim, survivor
		}
		w.do(func() { w.note("during the pause: %s", c.name) })
		resume := victim.pause(true)
		end := time.Now().Add(deadTime + 35*time.Second)
		time.Sleep(2 * time.Second)
		c.during(w, survivor)
		time.Sleep(max(time.Until(end), 5*time.Second))
		resume(0)
		victim.awaitReset(c.limit, logtext.FenceNotice.With(survivor.name))

		next := w.powerOn(victim.node)
		next.bringUp()
		next.startRegions("vda")
		time.Sleep(2 * deadTime)
		w.expectUnharmed()
	})
}

// A node resets if and only if the kernel has declared it dead.
func TestLocksOnlyNearDeadTime(t *testing.T) {
	simulate(t, 24, func(w *world, variant int) {
		_, b := w.locksOnly([]string{"vda", "vdb"}[:1+variant%2]...)
		resume := b.pause(true)
		time.Sleep(deadTime - 4*time.Second + time.Duration(variant)*500*time.Millisecond)
		resume(0)
		time.Sleep(20 * time.Second)
		expired := get(w, func() bool { return b.expired })
		off := get(w, func() bool { return b.off })
		w.expect(expired == off, "expired: %t, off: %t", expired, off)
	})
}

func TestLocksOnlyHarmless(t *testing.T) {
	cases := []func(w *world, a, b *boot){
		func(w *world, a, b *boot) { // a backup node uses only a snapshot, and later the original too
			w.clone("vda", "vdx")
			a.stopRegion("vda", true)
			a.stopRegion("vdb", true)
			a.startRegions("vdx")
			time.Sleep(2 * deadTime)
			a.startRegions("vda")
		},
		func(_ *world, _, b *boot) { // a node leaves cleanly, and returns
			b.stopRegion("vda", true)
			b.stopRegion("vdb", true)
			time.Sleep(2 * deadTime)
			b.startRegions("vda")
		},
		func(_ *world, _, b *boot) { // a killed start leaves a heartbeat beside a running one
			b.stopRegion("vda", false)
		},
		func(_ *world, _, b *boot) { // it leaves the only shared heartbeat, and is repeated
			b.stopRegion("vdb", true)
			b.stopRegion("vda", false)
			time.Sleep(2 * deadTime)
			b.startRegions("vda")
		},
		func(w *world, _, _ *boot) { // all disks stall for both nodes
			w.do(func() {
				for _, d := range w.disks {
					d.stalled = time.Now().Add(2 * deadTime)
				}
			})
			time.Sleep(2 * deadTime)
		},
		func(w *world, a, b *boot) { // the survivor's stall hides a part of a long pause from its kernel
			resume := b.pause(true)
			a.stall(25 * time.Second)
			time.Sleep(deadTime + 10*time.Second)
			resume(0)
		},
		func(_ *world, a, b *boot) { // both nodes are paused
			resumeA, resumeB := a.pause(true), b.pause(true)
			time.Sleep(2 * deadTime)
			resumeA(0)
			time.Sleep(20 * time.Second)
			resumeB(0)
		},
	}
	simulate(t, len(cases), func(w *world, variant int) {
		a, b := w.locksOnly("vda", "vdb")
		cases[variant](w, a, b)
		time.Sleep(2 * deadTime)
		w.expectUnharmed()
	})
}

// Each node declares the other one dead. In some variants the network fails too, and returns later.
func TestSplitMirror(t *testing.T) {
	simulate(t, 6, func(w *world, variant int) {
		a, b := w.locksOnly("vda")
		mirror := w.volumes["vda"]
		w.do(func() {
			mirror.atSplit = maps.Clone(mirror.blocks)
			w.split = variant%3 > 0
		})
		if variant%3 == 0 {
			a.stall(6 * time.Second) // so node1 is the first to declare a death
		}
		time.Sleep(2 * deadTime)
		if variant%3 == 2 {
			w.do(func() { mirror.atSplit = nil })
			time.Sleep(10 * time.Second)
		}
		w.do(func() { w.split = false })
		time.Sleep(deadTime)
		w.expect(get(w, a.runs), "node0 is off")
		b.awaitReset(0, logtext.FenceNotice.With("node0"))
	})
}

// The lone node is the first to declare a death. Its notice must not reset the higher node on the other half.
func TestSplitMirrorOfThree(t *testing.T) {
	simulate(t, 2, func(w *world, variant int) {
		w.build(3, false, "vda")
		w.start(only())
		for _, n := range w.nodes {
			n.boot.startRegions("vda")
		}
		time.Sleep(10 * time.Second)
		a, b, c := w.nodes[0].boot, w.nodes[1].boot, w.nodes[2].boot
		mirror := w.volumes["vda"]
		w.do(func() {
			mirror.atSplit = maps.Clone(mirror.blocks)
			mirror.loner = b.number
		})
		a.stall(10 * time.Second)
		if variant == 1 { // no service on the winning half has seen the lone node's heartbeat run
			time.Sleep(deadTime - 5*time.Second)
			a.startService()
			c.startService()
		}
		time.Sleep(2 * deadTime)
		w.expect(get(w, func() bool { return a.runs() && c.runs() }), "a node of the winning half is off")
		b.awaitReset(0, logtext.FenceNotice.With("node0"))
	})
}

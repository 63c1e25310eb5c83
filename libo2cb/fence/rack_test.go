// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"hash/crc32"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// rack is a cluster whose machines get their power at the same time, and boot one after the other.
// As always in the simulation, their clocks are wrong by up to an hour.
type rack struct {
	nodes    int
	interval time.Duration
	cut      bool     // all nodes have crashed with their volumes mounted
	devices  []string // one plain disk if it is nil
	global   bool
	absent   int  // configured nodes that never come
	steps    bool // the clocks step during the start
}

// play boots the rack, and returns how long each node takes for its mounts, in ascending order.
func (r rack) play(w *world) (times []time.Duration) {
	if r.devices == nil {
		r.devices = []string{"vda"}
	}
	w.global, w.quickReboot, w.slowChecks = r.global, r.cut, 700*time.Millisecond
	w.build(r.nodes+r.absent, false, r.devices...)
	for _, n := range w.nodes {
		w.powerOn(n).powerCut()
	}
	nodes := slices.Clone(w.nodes)
	w.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if r.cut {
		w.do(func() { w.leaveCrash(nodes) })
	}
	var all sync.WaitGroup
	for _, n := range nodes[:r.nodes] {
		b := w.powerOn(n)
		if r.steps {
			by := w.between(-time.Hour, time.Hour)
			time.AfterFunc(w.between(0, 10*time.Second), func() { b.stepClock(by) })
		}
		all.Go(func() {
			d := took(func() { r.mountAll(b) })
			w.do(func() { times = append(times, d) })
		})
		time.Sleep(r.interval)
	}
	all.Wait()
	for _, n := range nodes[:r.nodes] {
		w.expect(w.isUnharmed(n), "%s is harmed", n.name)
	}
	slices.Sort(times)
	return times
}

// leaveCrash writes what a power cut of all nodes leaves on the disks.
func (w *world) leaveCrash(nodes []*node) {
	for _, v := range w.volumes {
		for slot, n := range nodes {
			if !w.global || v.device == "sda" {
				v.blocks[n.number] = volume.Slot{Number: n.number, Node: n.number, Sequence: uint64(n.boot.wall().Unix() - 60),
					Generation: w.random.Uint64() | 1, DeadTime: deadTime + keepalive, Valid: true}
			}
			v.slots[slot] = n.boot
			if !v.disk.plain {
				v.disk.reserved = true
				v.disk.register(n.boot.session, registration{key: keyOfLastBoot(n), by: n.boot, at: time.Now().Add(-time.Minute)})
			}
		}
	}
}

func keyOfLastBoot(n *node) uint64 {
	return 0xcb<<56 | uint64(crc32.ChecksumIEEE([]byte("web"))&0xffff)<<40 | uint64(n.number)<<32 | 1
}

// mountAll mounts the volumes concurrently, as systemd does.
func (r rack) mountAll(b *boot) {
	if r.devices[0] == "sda" { // it costs much time, and does nothing for plain disks
		b.startService()
	}
	if r.global {
		b.check(b.startRegion("sda"))
	}
	var all sync.WaitGroup
	for _, device := range r.devices {
		all.Go(func() { b.check(b.mount(device)) })
	}
	all.Wait()
}

// expectQuick plays a rack in which no start may be aborted.
func (r rack) expectQuick(w *world) {
	times, limit := r.play(w), 25*time.Second
	if r.cut { // the first node waits for the last one, or for the dead time
		limit += min(time.Duration(r.nodes)*r.interval/2, deadTime)
	}
	if r.cut && r.absent > 0 {
		limit = 25*time.Second + deadTime
	}
	aborts, median := get(w, func() int { return w.aborts }), times[len(times)/2]
	w.expect(aborts == 0 && median < limit, "%+v: %d starts were aborted, and the median is %v", r, aborts, median)
}

// bootStep is the shortest usual interval between two machines.
const bootStep = 1250 * time.Millisecond

func TestRackOf32(t *testing.T) {
	intervals := []time.Duration{bootStep, 0, 2 * bootStep, 4 * bootStep}
	simulate(t, len(intervals), func(w *world, variant int) {
		rack{nodes: 32, interval: intervals[variant]}.expectQuick(w)
	})
}

func TestRacks(t *testing.T) {
	racks := []rack{
		{nodes: 6, interval: 2 * time.Second},
		{nodes: 8, cut: true},
		{nodes: 8, interval: 2 * bootStep, cut: true},
		{nodes: 8, interval: bootStep, cut: true, devices: []string{"vda", "vdb", "vdc"}},
		{nodes: 8, interval: 2 * bootStep, cut: true, devices: []string{"sda"}},
		{nodes: 8, interval: 2 * bootStep, cut: true, devices: []string{"sda", "sdb"}, global: true},
		{nodes: 12, interval: 1700 * time.Millisecond, devices: []string{"vda", "vdb"}},
		{nodes: 12, interval: 2 * time.Second, absent: 6},
		{nodes: 16, interval: 2 * bootStep, steps: true},
		{nodes: 24, interval: 300 * time.Millisecond},
	}
	if os.Getenv("O2CB_SOAK") != "" { // each wait for a silent node writes many files
		racks = append(racks, rack{nodes: 32, interval: bootStep, cut: true}, rack{nodes: 8, interval: 2 * bootStep, cut: true, absent: 4})
	}
	simulate(t, len(racks), func(w *world, variant int) { racks[variant].expectQuick(w) })
}

// TestOrdinaryDayHasNoWindow: nearly all nodes write to the volume, or are connected through another one.
func TestOrdinaryDayHasNoWindow(t *testing.T) {
	simulate(t, 2, func(w *world, variant int) {
		rack{nodes: 6, absent: 3 * variant}.play(w)
		w.do(func() { w.slowChecks = 0; w.format("vdb") })
		a := w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return w.isUnharmed(n) })]
		a.boot.unmount("vda")
		a.boot.powerCut()
		time.Sleep(bootTime)
		b := w.powerOn(a)
		for _, device := range []string{"vda", "vdb"} {
			d := took(func() { b.check(b.mount(device)) })
			w.expect(d < quickMount+3*time.Second, "the mount of %s takes %v", device, d) // it sees each node write first
			time.Sleep(2 * keepalive)
		}
	})
}

// TestSilenceDuringWindow: the only other live node falls silent at each moment of a start that waits for a window. In odd
// variants it has only just written its first heartbeat. The world checks the rules.
func TestSilenceDuringWindow(t *testing.T) {
	simulate(t, 32, func(w *world, variant int) {
		device := []string{"vda", "sda"}[variant/2%2]
		w.build(7, false, device)
		for _, n := range w.nodes {
			w.powerOn(n).powerCut()
		}
		a, b := w.powerOn(w.nodes[0]), w.powerOn(w.nodes[1])
		a.startService()
		var both sync.WaitGroup
		both.Go(func() { b.bringUp(device) })
		if variant%2 == 0 {
			both.Wait()
		} else {
			time.Sleep(bootTime + w.between(0, 5*time.Second))
		}
		both.Go(func() { a.check(a.mount(device)) })
		time.Sleep(time.Duration(variant/4)*2*time.Second + w.between(0, 2*time.Second))
		silences[pick(w, []string{"pause", "stall"})](b, w.between(10*time.Second, 40*time.Second))
		both.Wait()
		time.Sleep(10 * time.Second)
		w.expect(w.isUnharmed(a.node) && w.isUnharmed(b.node), "a node is harmed")
	})
}

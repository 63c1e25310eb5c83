// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watchdog"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// This file adds watchdog fencing to the simulation. safeguards_test.go lists what must never happen, and checks that
// these tests would notice.

const (
	withWatchdog = "O2CB_STORAGE_FENCING=true\nO2CB_WATCHDOG_FENCING=true\n"
	promisedTime = 6 * time.Second // the timeout and softdog's second
)

// softdog is watchdog_dev.c of the kernel with the module softdog.
type softdog struct {
	holder  *process
	running bool
	timeout time.Duration
	fires   time.Duration // an uptime
	loaded  bool
	broken  error
}

func (d *softdog) ping(b *boot) { d.fires = b.uptime() + d.timeout }

func (d *softdog) close(b *boot, p *process) {
	if d.holder == p {
		d.holder = nil
		d.ping(b)
	}
}

type openSoftdog struct{ *process }

func (p *process) OpenWatchdog(context.Context) (host.Watchdog, error) {
	p.run()
	return get(p.w, func() host.Watchdog {
		d, b := &p.softdog, p.boot
		if d.broken != nil {
			return nil
		}
		if d.holder = p; !d.running {
			d.running, d.timeout = true, time.Minute
			d.ping(b)
		}
		if !d.loaded {
			d.loaded = true
			go b.runSoftdog()
		}
		return openSoftdog{p}
	}), get(p.w, func() error { return p.softdog.broken })
}

func (b *boot) runSoftdog() {
	for p := b.process(); p.Sleep(b.ctx, 100*time.Millisecond) == nil; {
		b.w.do(func() {
			if b.softdog.running && b.uptime() >= b.softdog.fires {
				b.w.note("softdog resets %s", b.name)
				b.w.checkReset(b, "softdog")
				b.reason = "softdog"
				b.stop()
			}
		})
	}
}

func (o openSoftdog) Start(timeout time.Duration) error {
	o.run()
	o.w.do(func() { o.softdog.running, o.softdog.timeout = true, timeout; o.softdog.ping(o.boot) })
	return nil
}

func (o openSoftdog) Stop() error {
	o.run()
	o.w.do(func() { o.softdog.running = false })
	return nil
}

func (o openSoftdog) Close() { o.w.do(func() { o.softdog.close(o.boot, o.process) }) }

// checkMessage: softdog runs before a promise leaves, and a node that is being fenced gets no confirmation.
func (w *world) checkMessage(from *boot, to *node, packet []byte) {
	m, ok := watchdog.Parse(packet)
	if from.promised = from.promised || m.Timeout != 0; m.Timeout != 0 && !from.softdog.running {
		w.violation("%s makes a promise while softdog does not run", from.name)
	}
	confirms := ok && m.Heard.Boot != 0 // a restarted service has heard nothing yet
	if confirms && from.fencing[to.number] {
		w.violation("%s confirms a message of %s after it has begun the fence", from.name, to.name)
	}
}

// checkNote: a watchdog fence ends only the heartbeat that was read, of a node that has promised, is off or was paused, and
// can write to none of its disks.
func (w *world) checkNote(v *ocfs2, node int, note volume.Slot) {
	if note.Fence.Cause != volume.Watchdog {
		return
	}
	if now := v.blocks[node]; now.Sequence != note.Sequence {
		w.violation("a watchdog fence overwrites a later heartbeat of node%d", node)
	}
	if time.Since(v.written[node]) < promisedTime {
		w.violation("a watchdog fence of node%d comes just after a later heartbeat", node)
	}
	for _, b := range w.nodes[node].boots {
		if r := b.regions[v.device]; r == nil || r.generation != note.Fence.Generation {
			continue
		}
		if !b.promised || b.runs() && !b.wasPaused {
			w.violation("%s is declared dead although it runs, or has promised nothing", b.name)
		}
		for device, other := range w.volumes {
			if d := other.disk; (b.regions[device] != nil || b.mounts[device] != 0) && d.accepts(node) && (!d.reserved || d.hasKeyOf(b)) {
				w.violation("%s is declared dead while %s accepts its writes", b.name, d.name)
			}
		}
	}
}

// watchdogCluster starts nodes that mount some volumes, and waits for all promises.
func (w *world) watchdogCluster(nodes int, devices ...string) (a, b *boot) {
	w.build(nodes, false, devices...)
	for _, n := range w.nodes {
		n.settings = withWatchdog
	}
	if w.global {
		devices = devices[1:]
	}
	w.start(only(devices...))
	w.expectPromises()
	time.Sleep(w.between(0, 2*time.Second))
	return w.nodes[0].boot, w.nodes[1].boot
}

func (w *world) expectPromises() {
	w.t.Helper()
	for _, n := range w.nodes {
		r := n.boot.status().Watchdog
		w.expect(r != nil && r.Problem == nil && len(r.Promises) == len(w.nodes)-1 &&
			!slices.ContainsFunc(r.Promises, func(p Promise) bool { return p.FenceAfter == 0 }), "%s reports %+v", n.name, r)
	}
}

// unplug takes the disks and the network from a node. It is expected to reset.
func (b *boot) unplug(length time.Duration) {
	b.stall(length)
	b.w.do(func() { b.w.note("%s loses the network", b.name); b.unplugged, b.mayReset = true, true })
	time.AfterFunc(length, func() { b.w.do(func() { b.unplugged = false }) })
}

func (b *boot) hangService(length time.Duration) {
	b.w.do(func() {
		b.w.note("the service of %s hangs for %v", b.name, length)
		b.service.hung = time.Now().Add(length)
	})
}

// noted reports whether a watchdog fence has ended a node's heartbeat on all volumes that had one. The caller holds mu.
func (w *world) noted(b *boot) bool {
	for device := range b.regions {
		if w.volumes[device].blocks[b.number].Fence.Cause != volume.Watchdog {
			return false
		}
	}
	return true
}

func (w *world) awaitNote(limit time.Duration, b *boot) {
	w.t.Helper()
	w.await(limit, b.name+" is fenced", func() bool { return w.noted(b) })
}

func (w *world) expectNoNote(b *boot) {
	w.t.Helper()
	time.Sleep(20 * time.Second)
	w.expect(get(w, func() bool { return !w.noted(b) }), "%s is fenced", b.name)
}

// TestWatchdogFailover: the fence comes within eight seconds, in each layout, and the node can return.
func TestWatchdogFailover(t *testing.T) {
	simulate(t, 6, func(w *world, variant int) {
		w.global = variant%3 == 2
		a, b := w.watchdogCluster(2+variant/3, [][]string{{"sda"}, {"sda1", "sda2", "sdb"}, {"sda", "sdb"}}[variant%3]...)
		a.stepClock(time.Hour)
		b.powerCut()
		w.awaitNote(7500*time.Millisecond, b)
		time.Sleep(2 * time.Second)
		r := a.status()
		w.expect(r.Fenced[0].Cause == "watchdog" && r.Watchdog.NearReset == nil && a.logged("after its watchdog had expired"), "%+v", r)
		again := w.powerOn(b.node)
		again.bringUp(slices.Sorted(maps.Keys(b.mounts))...)
		w.expect(time.Since(again.booted) < 100*time.Second, "the next boot waits too long")
		time.Sleep(10 * time.Second)
		w.expectUnharmed()
		w.expectPromises()
	})
}

// TestWatchdogCable: a node that loses both channels is off before the fence, whatever happens to its service and its clock.
func TestWatchdogCable(t *testing.T) {
	simulate(t, 18, func(w *world, variant int) {
		_, b := w.watchdogCluster(2+variant%2, "sda")
		b.unplug(time.Minute)
		time.Sleep([]time.Duration{0, 2 * time.Second, 3 * time.Second}[variant/6])
		switch variant % 6 {
		case 0:
			b.stepClock(-time.Hour)
		case 1:
			b.hangService(time.Minute)
		case 2:
			b.stopService()
		case 3:
			b.startService()
		case 4:
			b.configure("O2CB_STORAGE_FENCING=true\n")
		case 5:
			go b.endService()
		}
		w.awaitNote(8*time.Second, b)
		w.expect(variant%6 != 0 || strings.HasPrefix(b.reason, "watchdog fencing: for 5 s"), "the reason is %q", b.reason)
	})
}

// TestWatchdogSitsOut: one failed channel and ordinary work reset no node, and the promises return.
func TestWatchdogSitsOut(t *testing.T) {
	split := func(w *world, is bool) { w.do(func() { w.note("split: %t", is); w.split = is }) }
	stall := func(w *world, d time.Duration) {
		w.do(func() { w.note("stall"); w.disks[0].stalled = time.Now().Add(d) })
	}
	faults := []func(w *world, a, b *boot){
		func(w *world, _, _ *boot) { split(w, true); time.Sleep(15 * time.Second); split(w, false) },
		func(w *world, _, _ *boot) { stall(w, 40*time.Second); time.Sleep(40 * time.Second) },
		func(_ *world, _, b *boot) { b.stall(20 * time.Second); time.Sleep(20 * time.Second) },
		func(w *world, _, _ *boot) {
			stall(w, 25*time.Second)
			time.Sleep(5 * time.Second)
			split(w, true)
			time.Sleep(20 * time.Second)
			split(w, false)
		},
		func(w *world, _, _ *boot) {
			split(w, true)
			time.Sleep(6 * time.Second)
			stall(w, 15*time.Second)
			time.Sleep(15 * time.Second)
			split(w, false)
		},
		func(w *world, _, b *boot) {
			w.do(func() { b.dropsPings = 1 })
			time.Sleep(20 * time.Second)
			w.expect(strings.Contains(b.status().Watchdog.Promises[0].Problem.Fix, "ICMP"), "%+v", b.status().Watchdog)
			w.do(func() { b.dropsPings = 0 })
		},
		func(_ *world, a, b *boot) { a.stepClock(time.Hour); b.stepClock(-time.Hour) },
		func(_ *world, _, b *boot) { b.endService(); time.Sleep(20 * time.Second); b.startService() },
		func(w *world, a, b *boot) { // a shutdown of all nodes
			go a.endService()
			b.endService()
			split(w, true)
			time.Sleep(10 * time.Second)
			split(w, false)
			a.startService()
			b.startService()
		},
		func(_ *world, _, b *boot) { b.stopService(); time.Sleep(1500 * time.Millisecond); b.startService() },
		func(w *world, _, b *boot) { // a reboot takes the network away just after the unmount
			b.unmount("sda")
			w.do(func() { b.unplugged = true })
			time.Sleep(20 * time.Second)
			w.do(func() { b.unplugged = false })
			b.check(b.mount("sda"))
		},
		func(w *world, a, b *boot) {
			b.configure("O2CB_STORAGE_FENCING=true\n")
			time.Sleep(25 * time.Second)
			w.expect(get(w, func() bool { return !b.softdog.running && b.softdog.holder == nil }) && b.status().Watchdog == nil &&
				b.logged(logtext.WatchdogOff.With("the setting is off")) && a.status().Watchdog.Promises[0].Problem != nil, "%+v", a.status().Watchdog)
			b.configure(strings.Replace(withWatchdog, "WATCHDOG_FENCING=true", "WATCHDOG_FENCING=10", 1))
		},
		func(w *world, _, b *boot) {
			b.hangService(3500 * time.Millisecond)
			time.Sleep(6 * time.Second)
			near := b.status().Watchdog.NearReset
			w.expect(near != nil && strings.Contains(near.Cause, "did not run"), "%+v", near)
		},
	}
	simulate(t, 2*len(faults), func(w *world, variant int) {
		a, b := w.watchdogCluster(2+variant%2, "sda")
		faults[variant/2](w, a, b)
		time.Sleep(12 * time.Second)
		w.expectUnharmed()
		w.expectPromises()
	})
}

// TestWatchdogSwitch is the price: all nodes reset. They need not wait for the dead time to return.
func TestWatchdogSwitch(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		a, b := w.watchdogCluster(2, "sda")
		a.unplug(10 * time.Second)
		b.unplug(10 * time.Second)
		w.await(promisedTime, "both are off", func() bool { return a.off && b.off })
		a, b = w.powerOn(a.node), w.powerOn(b.node)
		go a.bringUp("sda")
		b.bringUp("sda")
		w.expect(time.Since(b.booted) < 45*time.Second, "the mount took %v", time.Since(b.booted))
	})
}

// TestWatchdogPause: the keys stop a machine whose clock has stood still, whenever it resumes.
func TestWatchdogPause(t *testing.T) {
	simulate(t, 12, func(w *world, variant int) {
		_, b := w.watchdogCluster(2, "sda", "sdb")
		if variant%2 == 1 { // the node resumes between the first reading and the end of the fence
			w.do(func() { w.disks[0].preemptDelay = 3 * time.Second })
		}
		resume := b.pause(true)
		time.Sleep(w.between(7500*time.Millisecond, 9*time.Second))
		resume(0)
		w.await(5*time.Second, "it is off", func() bool { return b.off })
		time.Sleep(5 * time.Second)
	})
}

// TestWatchdogWithoutPromise: whatever keeps a node from promising also keeps the others from fencing it early.
func TestWatchdogWithoutPromise(t *testing.T) {
	simulate(t, 7, func(w *world, variant int) {
		w.build(2, false, "sda", "sdb", "vda")
		for _, n := range w.nodes {
			n.settings = withWatchdog
		}
		victim, devices, problem := w.nodes[1], []string{"sda"}, ""
		switch variant {
		case 0: // as after an upgrade
			victim.settings = "O2CB_STORAGE_FENCING=true\n"
		case 1:
			victim.settings, problem = withWatchdog+"O2CB_IF_DECLARED_DEAD=warn\n", "is warn"
		case 2:
			devices, problem = append(devices, "vda"), "vda is not protected"
		case 3:
			devices = append(devices, "sdb")
		case 4:
			victim.serves, problem = true, "node node1 serves sda"
		case 5:
			problem = "another program"
		case 6:
			victim.settings = "O2CB_STORAGE_FENCING=true\nO2CB_WATCHDOG_FENCING=ture\n"
		}
		w.start(func(n *node) []string {
			if n != victim {
				return []string{"sda"}
			} else if variant == 5 {
				n.boot.softdog.broken = &host.WatchdogError{Found: "another program uses softdog"}
			}
			return devices
		})
		a, b := w.nodes[0].boot, victim.boot
		w.do(func() { b.promised = false }) // before its second mount
		time.Sleep(15 * time.Second)
		w.expect(problem == "" || strings.Contains(b.status().Watchdog.Problem.Found, problem), "%+v", b.status().Watchdog)
		w.expect(a.status().Watchdog.Promises[0].Problem != nil && !get(w, func() bool { return b.promised }), "%+v", a.status().Watchdog)
		b.powerCut()
		if variant == 4 {
			a.stall(20 * time.Second)
		}
		w.expectNoNote(b)
		w.expect(get(w, a.runs), "the other node is off")
	})
}

// TestWatchdogSlowDisk: the survivor's heartbeats are too slow to keep a promise, so it makes none.
func TestWatchdogSlowDisk(t *testing.T) {
	simulate(t, 12, func(w *world, _ int) {
		a, b := w.watchdogCluster(2, "sda")
		w.do(func() { w.disks[0].readDelay = 1300 * time.Millisecond })
		time.Sleep(w.between(10*time.Second, 20*time.Second))
		b.powerCut()
		time.Sleep(10 * time.Second)
		w.expect(get(w, a.runs), "the survivor is off")
	})
}

// TestWatchdogSameSecond: the survivor has as many disks with a key of the victim, but not the same ones.
func TestWatchdogSameSecond(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.global = true
		w.build(2, false, "sda", "sdb", "sdc")
		for _, n := range w.nodes {
			n.settings = withWatchdog
		}
		w.start(func(n *node) []string { return []string{"sdb", "sdc"}[n.number:][:1] })
		b := w.nodes[1].boot
		b.pause(true)
		w.expectNoNote(b)
	})
}

// TestWatchdogNextService: it inherits the present timeout, and only the nodes that rely on it.
func TestWatchdogNextService(t *testing.T) {
	simulate(t, 4, func(w *world, variant int) {
		_, b := w.watchdogCluster(2+variant%2, "sda")
		if variant%2 == 1 {
			w.nodes[2].boot.endService()
			b.endService()
			b.startService()
			time.Sleep(5 * time.Second)
			b.stopService()
			time.Sleep(3 * time.Second)
			b.startService()
			time.Sleep(10 * time.Second)
			w.expectUnharmed()
			return
		}
		for _, seconds := range []string{"30", "5"} {
			b.configure("O2CB_STORAGE_FENCING=true\nO2CB_WATCHDOG_FENCING=" + seconds + "\n")
			time.Sleep(10 * time.Second)
		}
		w.do(func() { b.unplugged, b.mayReset = true, true })
		b.startService()
		time.Sleep(1500 * time.Millisecond)
		b.stall(time.Minute)
		time.Sleep(15 * time.Second)
	})
}

// TestWatchdogLostReservation: a disk forgets its keys just when a node is paused.
func TestWatchdogLostReservation(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		_, b := w.watchdogCluster(2, "sda", "sdb")
		b.pause(true)
		w.loseKeys(w.disks[1])
		w.expectNoNote(b)
	})
}

// TestWatchdogHungSurvivor: its kernel answers pings, but only its service can confirm a promise.
func TestWatchdogHungSurvivor(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(2, false, "sda", "vda")
		for _, n := range w.nodes {
			n.settings = withWatchdog
		}
		w.start(func(n *node) []string { return []string{"sda", "vda"}[:2-n.number] }) // so node0 makes no promise
		a, b := w.nodes[0].boot, w.nodes[1].boot
		a.hangService(7 * time.Second)
		w.do(func() { b.mayReset = true })
		b.stall(time.Minute)
		w.await(promisedTime, "node1 is off", func() bool { return b.off })
		time.Sleep(10 * time.Second)
	})
}

// TestWatchdogSlowNote: the write of a fence hangs while its victim boots. It must not end the new heartbeat.
func TestWatchdogSlowNote(t *testing.T) {
	simulate(t, 4, func(w *world, variant int) {
		_, b := w.watchdogCluster(2+variant%2, "sda")
		w.do(func() { w.volumes["sda"].writeDelay = deadTime - 2*time.Second })
		b.powerCut()
		time.AfterFunc(6900*time.Millisecond, func() { w.do(func() { w.volumes["sda"].writeDelay = 0 }) }) // the write of a third node arrives
		w.powerOn(b.node).bringUp("sda")
		time.Sleep(deadTime)
		w.expectUnharmed()
	})
}

// twoVolumes are two logical volumes on one disk, and two disks.
var twoVolumes = [][]string{{"sda1", "sda2"}, {"sda", "sdb"}}

// TestWatchdogSlowSecondNote: the note for one volume arrives in time, and that for another one late. The kernel recovers the last
// boot only if it sees that node dead on both at once.
func TestWatchdogSlowSecondNote(t *testing.T) {
	simulate(t, 4, func(w *world, variant int) {
		_, b := w.watchdogCluster(2, twoVolumes[variant%2]...)
		delayAll := func(d time.Duration) {
			w.do(func() {
				for _, v := range w.volumes {
					v.writeDelay = d
				}
			})
		}
		delayAll(time.Second)
		b.powerCut()
		w.await(8*time.Second, "its key is gone", func() bool { return b.declaredDead })
		time.Sleep(200 * time.Millisecond)
		delayAll(deadTime - 10*time.Second)
		time.Sleep(time.Second)
		var first string // the fence takes them in any order
		w.do(func() {
			for device, v := range w.volumes {
				if v.blocks[b.number].Generation == 0 {
					first = device
				} else {
					b.inactive = device
				}
			}
		})
		w.powerOn(b.node).bringUp(first)
		time.Sleep(deadTime)
		w.expect(get(w, func() bool { return !slices.Contains(w.volumes[b.inactive].slots[:], b) }), "the last boot was not recovered")
		w.expectUnharmed()
	})
}

// lateNote has a node unmount the spare one of its two volumes, and cuts its power. The note for the other one arrives at
// the returned time. That volume is not active in the next boot, so nothing delays a mount of the spare one.
func (w *world) lateNote(b *boot, spare, used string) (arrives time.Time) {
	const delay = deadTime - 10*time.Second
	b.unmount(spare)
	time.Sleep(15 * time.Second)
	w.do(func() { w.volumes[used].writeDelay = delay })
	b.powerCut()
	w.await(8*time.Second, "its key is gone", func() bool { return b.declaredDead })
	time.Sleep(time.Second)
	w.do(func() { w.volumes[used].writeDelay, b.inactive = 0, used })
	return time.Now().Add(delay - 1400*time.Millisecond)
}

// TestWatchdogLateNote: the next boot uses another volume when a note arrives. It then mounts the note's volume, or its
// disks stall, or it unmounts.
func TestWatchdogLateNote(t *testing.T) {
	simulate(t, 6, func(w *world, variant int) {
		spare, used := twoVolumes[variant%2][0], twoVolumes[variant%2][1]
		_, b := w.watchdogCluster(2, spare, used)
		arrives := w.lateNote(b, spare, used)
		again := w.powerOn(b.node)
		again.bringUp(spare)
		switch variant / 2 {
		case 0:
			w.do(func() { b.inactive = "" })
			again.check(again.mount(used))
		case 1:
			time.Sleep(time.Until(arrives) - 9*time.Second)
			again.stall(12 * time.Second)
		case 2:
			time.Sleep(time.Until(arrives) + 20*time.Second)
			again.unmount(spare)
			time.Sleep(2 * time.Second)
			again.check(again.mount(spare))
		}
		time.Sleep(deadTime)
		w.expectUnharmed()
	})
}

// TestWatchdogNewRegion: the next boot has a new region of a global heartbeat, and stalls when the note for the old one arrives.
func TestWatchdogNewRegion(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.global = true
		a, b := w.watchdogCluster(2, "sda", "sdb")
		a.check(a.startRegion("sdb"))
		arrives := w.lateNote(b, "sdb", "sda")
		again := w.powerOn(b.node)
		time.Sleep(10 * time.Second)
		again.startService()
		again.check(again.startRegion("sdb"))
		time.Sleep(time.Until(arrives) - 9*time.Second)
		again.stall(12 * time.Second)
		time.Sleep(20 * time.Second)
		w.expectUnharmed()
	})
}

// renamed is a process that finds one volume under any name.
type renamed struct {
	*process
	device string
}

func (p renamed) Volume(string) (host.Volume, error) { return p.process.Volume(p.device) }

// TestWatchdogReusedName: a logical volume gets the device name of one that was deactivated, as dm-3 does.
func TestWatchdogReusedName(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		_, b := w.watchdogCluster(2, "sda1", "sda2")
		arrives := w.lateNote(b, "sda1", "sda2")
		again := w.powerOn(b.node)
		again.bringUp("sda1")
		again.unmount("sda1")
		again.check(keys.Join(again.ctx, host.Machine{System: renamed{again.process(), "sda2"}, Root: again.root}, "sda1"))
		w.expect(time.Now().After(arrives), "the heartbeat may start before the note has arrived")
	})
}

// slowReader is a process that needs ten seconds to open a volume.
type slowReader struct{ *process }

func (p slowReader) Volume(device string) (host.Volume, error) {
	time.Sleep(10 * time.Second)
	return p.process.Volume(device)
}

// TestWatchdogSlowCheck: the next boot reads its old key before the fence, and its block after one of two notes.
func TestWatchdogSlowCheck(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		_, b := w.watchdogCluster(3, "sda")
		w.do(func() { w.volumes["sda"].writeDelay = deadTime - 2*time.Second })
		b.powerCut()
		again := w.powerOn(b.node)
		go func() {
			w.await(8*time.Second, "its key is gone", func() bool { return b.declaredDead })
			time.Sleep(100 * time.Millisecond)
			w.do(func() { w.volumes["sda"].writeDelay = 0 })
		}()
		time.Sleep(5 * time.Second)
		again.check(keys.Join(again.ctx, host.Machine{System: slowReader{again.process()}, Root: again.root}, "sda"))
		again.bringUp("sda")
		time.Sleep(deadTime)
		w.expectUnharmed()
	})
}

// TestWatchdogQuickBoot: the victim is back before a slow survivor has begun.
func TestWatchdogQuickBoot(t *testing.T) {
	simulate(t, 12, func(w *world, variant int) {
		a, b := w.watchdogCluster(2, "sda1", "sda2")
		b.unmount("sda1")
		time.Sleep(15 * time.Second)
		b.powerCut()
		if variant%3 > 0 { // then nothing delays its key
			w.do(func() { b.inactive = "sda2" })
		}
		again := w.powerOn(b.node)
		time.AfterFunc(5500*time.Millisecond, func() { a.stall(5 * time.Second) })
		time.Sleep(w.between(0, 3*time.Second))
		again.bringUp("sda1")
		time.Sleep(10 * time.Second)
		w.expectUnharmed()
	})
}

// TestWatchdogBesideDevice: the first proof counts. If the device switches the node off later, the note says so.
func TestWatchdogBesideDevice(t *testing.T) {
	simulate(t, 3, func(w *world, variant int) {
		a, b := w.watchdogCluster(2, "sda")
		w.do(func() { b.plug = b.number })
		time.Sleep(15 * time.Second)
		w.do(func() { b.offDelay = []time.Duration{0, 10 * time.Second, time.Hour}[variant] })
		b.powerCut()
		cause := func(want string) {
			t.Helper()
			w.expect(len(a.status().Fenced) == 1 && a.status().Fenced[0].Cause == want, "want %s: %+v", want, a.status())
		}
		time.Sleep(9 * time.Second)
		cause([]string{"silence", "watchdog", "watchdog"}[variant])
		time.Sleep(10 * time.Second)
		cause([]string{"silence", "silence", "watchdog"}[variant])
	})
}

// TestWatchdogKilledThenOffline: the next service finds no cluster, and still stops softdog.
func TestWatchdogKilledThenOffline(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		_, b := w.watchdogCluster(2, "sda")
		b.stopService()
		b.unmount("sda")
		p := b.process()
		watchdog.Disarm(p.ctx, p.machine())
		time.Sleep(time.Minute)
		_, err := os.Stat(b.root + host.RunDir + "/watchdog")
		w.expect(err != nil && get(w, b.runs), "it is off, or still armed")
	})
}

// TestWatchdogRandomFaults overlaps faults of all kinds. Any node may reset, and the world checks the rest.
func TestWatchdogRandomFaults(t *testing.T) {
	simulate(t, 24, func(w *world, variant int) {
		w.global = variant%3 == 2
		w.watchdogCluster(2+variant%2, [][]string{{"sda"}, {"sda1", "sda2"}, {"sda", "sdb"}}[variant%3]...)
		w.do(func() {
			for _, n := range w.nodes {
				n.boot.mayReset = true
			}
		})
		hung := map[*boot]bool{}
		for range 6 {
			b, length := pick(w, w.nodes).boot, w.between(time.Second, 9*time.Second)
			switch fault := w.random.IntN(7); {
			case !get(w, b.runs):
			case fault == 0:
				b.stall(length)
			case fault == 1:
				w.do(func() { w.note("%s is unplugged: %t", b.name, !b.unplugged); b.unplugged = !b.unplugged })
			case fault == 2:
				b.hangService(length)
				hung[b] = true
			case fault == 3 && !hung[b]: // the kill of a hung service gives softdog more time: see docs/fencing.md
				b.startService()
			case fault == 4:
				resume := b.pause(w.chance(2))
				time.AfterFunc(length, func() { resume(0) })
			default:
				b.unplug(length)
			}
			time.Sleep(w.between(0, 4*time.Second))
		}
		time.Sleep(12 * time.Second)
	})
}

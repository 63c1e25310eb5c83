// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
)

// TestRandomLife plays what administrators and storage do over the years, while o2cb-fence restarts at any moment.
// It checks three rules after each event:
//
//  1. No node resets unless it was declared dead, or has lost its disk.
//  2. If a node reports that a disk is protected, a fence really keeps the others from writing to it.
//  3. A node that was declared dead does not keep its locks.
func TestRandomLife(t *testing.T) {
	simulate(t, 32, func(w *world, variant int) {
		layout := [][]string{{"sda"}, {"sda1", "sda2"}, {"sda", "sdb"}, {"vda"}}[variant%4]
		l := &life{world: w, volumes: layout, locksOnly: variant/4%2 == 1}
		w.global = variant%4 == 2
		w.clusterName = "web"
		w.oneSession = !w.chance(4)
		w.build(2+min(w.random.IntN(3), 1), false, layout...)
		for _, n := range w.nodes {
			n.settings = []string{"", "O2CB_STORAGE_FENCING=true\n"}[variant/8%2]
			w.powerOn(n)
		}
		if w.global {
			l.volumes = layout[1:]
		}
		time.Sleep(bootTime)
		l.forAll(l.enter)

		events := []func(){l.renumber, l.pause, l.crash, l.stopAll, l.failOverAndBack, l.failOverAndBack, l.loseAllKeys}
		if w.disks[0].plain {
			events = []func(){l.renumber, l.pause, l.pause, l.crash}
		}
		if w.disks[0].plain && l.locksOnly {
			events = append(events, l.splitMirror, l.splitMirror, l.splitMirror)
		}
		for range 5 {
			time.Sleep(w.between(10*time.Second, 12*time.Second))
			l.checkProtection()
			pick(w, events)()
			l.background.Wait()
			time.Sleep(15 * time.Second)
			l.checkAndRepair()
		}
	})
}

// life is a cluster whose nodes all use the same volumes.
type life struct {
	*world
	volumes       []string
	locksOnly     bool  // the nodes run heartbeats, and mount nothing
	formerNumbers []int // no node has them now
	background    sync.WaitGroup
}

// forAll calls do for each node, at about the same time.
func (l *life) forAll(do func(*boot)) {
	var all []func()
	for _, n := range l.nodes {
		all = append(all, func() { do(n.boot) })
	}
	l.together(pick(l.world, []time.Duration{1, time.Second, 10 * time.Second}), all...)
}

// enter starts the cluster on a node, and its use of the volumes.
func (l *life) enter(b *boot) {
	b.startService()
	switch {
	case l.global:
		b.startRegions("sda")
	case l.locksOnly:
		b.startRegions(l.volumes...)
	}
	for _, device := range l.volumes {
		if !l.locksOnly {
			b.check(b.mount(device))
		}
	}
}

// leave undoes enter.
func (l *life) leave(b *boot) {
	for _, device := range l.volumes {
		b.unmount(device)
	}
	if l.global {
		b.stopRegion("sda", true)
	}
	b.endService()
}

// restartServices restarts o2cb-fence on some nodes, each at a random moment within a span.
func (l *life) restartServices(span time.Duration) {
	for _, n := range l.nodes {
		if l.chance(3) {
			continue
		}
		b, delay, gap, killed := n.boot, l.between(0, span), l.between(0, 1500*time.Millisecond), l.chance(2)
		l.background.Go(func() {
			time.Sleep(delay)
			b.process().run()
			if killed {
				b.stopService()
			} else {
				b.endService()
			}
			time.Sleep(gap)
			b.startService()
		})
	}
}

// renumber gives a node another number, which a node may have had before. It can also replace the machine.
func (l *life) renumber() {
	n := pick(l.world, l.nodes)
	l.leave(n.boot)
	time.Sleep(5 * time.Second)

	number := len(l.nodes) + len(l.formerNumbers)
	if len(l.formerNumbers) > 0 && !l.chance(3) {
		number = l.formerNumbers[0]
		l.formerNumbers = l.formerNumbers[1:]
	}
	l.formerNumbers = append(l.formerNumbers, n.number)
	l.do(func() {
		l.note("%s gets the number %d", n.name, number)
		n.number = number
	})
	if l.chance(4) {
		n.boot.powerCut()
		l.do(func() { n.initiator += maxNodes })
		l.powerOn(n)
	}
	time.Sleep(bootTime)
	l.restartOthers(n)
	l.enter(n.boot)
}

// restartOthers restarts o2cb-fence on one of the other nodes, or on none.
func (l *life) restartOthers(except *node) {
	if n := pick(l.world, l.nodes); n != except {
		n.boot.startService()
	}
}

func (l *life) pause() { l.pauseDuring(func() {}) }

// pauseDuring pauses a node. The event comes before or after the end of its dead time.
func (l *life) pauseDuring(event func()) {
	victim := pick(l.world, l.nodes).boot
	l.restartServices(deadTime + 20*time.Second)
	time.Sleep(l.between(0, 2*time.Second))
	resume := victim.pause(l.chance(2))
	time.Sleep(pick(l.world, []time.Duration{0, deadTime}) + l.between(0, 30*time.Second))
	event()
	if l.chance(2) {
		time.Sleep(l.between(5*time.Second, 10*time.Second))
	} else {
		time.Sleep(2*deadTime + 30*time.Second)
		l.checkProtection()
	}
	resume(l.between(0, 3*time.Second))
}

func (l *life) crash() {
	l.restartServices(deadTime)
	pick(l.world, l.nodes).boot.powerCut()
	time.Sleep(2*deadTime + 30*time.Second)
	l.checkProtection()
}

// stopAll stops all nodes cleanly. Any machine can then write to the disks, until the nodes return.
func (l *life) stopAll() {
	l.forAll(l.leave)
	for _, d := range l.disks {
		l.expect(get(l.world, func() bool { return !d.reserved }), "%s is reserved although no node uses it", d.name)
	}
	time.Sleep(5 * time.Second)
	l.forAll(l.enter)
}

// failOverAndBack moves the disks between the two servers of a pair of targets, up to three times.
func (l *life) failOverAndBack() {
	move := func() {
		outage := l.between(time.Second, 35*time.Second)
		var all []func()
		for _, d := range l.disks {
			all = append(all, func() { l.moveDisk(d, outage) })
		}
		l.together(1, all...)
	}
	for range l.random.IntN(3) {
		l.restartServices(35 * time.Second)
		move()
		l.background.Wait()
		time.Sleep(15 * time.Second)
		l.checkAndRepair()
	}
	if l.chance(2) {
		l.pauseDuring(move)
	} else {
		move()
	}
}

// loseAllKeys restarts a target that does not store its keys.
func (l *life) loseAllKeys() {
	lose := func() { l.loseKeys(pick(l.world, l.disks)) }
	if l.chance(2) {
		l.pauseDuring(lose)
		return
	}
	l.restartServices(5 * time.Second)
	time.Sleep(l.between(0, 5*time.Second))
	lose()
}

// splitMirror leaves one node alone on its half of a mirror. The half with the lowest number must continue.
func (l *life) splitMirror() {
	mirror, loner := l.volumes[0], pick(l.world, l.nodes)
	lowest := slices.MinFunc(l.nodes, func(a, b *node) int { return a.number - b.number })
	wins := func(n *node) bool { return (n == loner) == (lowest == loner) }
	l.do(func() {
		l.note("the mirror splits, and %s is alone", loner.name)
		v := l.world.volumes[mirror]
		v.atSplit = maps.Clone(v.blocks)
		v.loner = loner.number
		for _, n := range l.nodes {
			n.boot.expired = !wins(n) // it has lost the disk of the winning half, and must reset
		}
	})
	pick(l.world, l.nodes).boot.stall(l.between(0, 12*time.Second)) // either half can reach the threshold first
	l.restartServices(deadTime + 10*time.Second)
	time.Sleep(3 * deadTime)
	l.do(func() {
		for _, n := range l.nodes {
			if wins(n) && n.boot.off {
				l.violation("rule 1: %s has reset, although its half has the lowest number", n.name)
			} else if wins(n) {
				n.boot.expired = false // only the other half has declared it dead
			}
		}
		l.world.volumes[mirror].atSplit = nil
	})
}

// checkProtection is rule 2.
func (l *life) checkProtection() {
	for _, n := range l.nodes {
		if !get(l.world, n.boot.runs) {
			continue
		}
		for _, reported := range n.boot.status().Disks {
			d := l.disks[slices.IndexFunc(l.disks, func(d *disk) bool { return d.name == reported.Name })]
			if reported.State == Protected {
				l.do(func() { l.checkProtected(d, n) })
			}
		}
	}
}

// checkProtected checks a disk that a node has reported as protected. The caller holds mu.
func (l *life) checkProtected(d *disk, reporter *node) {
	if !d.reserved {
		l.violation("rule 2: %s reports %s as protected, which is not reserved", reporter.name, d.name)
	}
	for _, n := range l.nodes {
		b := n.boot
		if !b.uses(d) || !d.hasKeyOf(b) {
			continue
		}
		switch hasOwnNumber := d.keys[b.session].number() == n.number; {
		case !hasOwnNumber && !b.runs():
			// An old list has brought back the key of a former number, and the node could not replace it.
		case !hasOwnNumber:
			l.violation("rule 2: %s writes to %s with the key of another number, which no fence would remove", n.name, d.name)
		case b.expired && !reporter.boot.lostDisk:
			l.violation("rule 2: %s reports %s as protected, but the dead %s can write to it", reporter.name, d.name, n.name)
		}
	}
}

// checkAndRepair checks rule 3, and that no disk has locked out a healthy node. It then boots the nodes that are off.
func (l *life) checkAndRepair() {
	var down []*node
	l.do(func() {
		for _, n := range l.nodes {
			switch b := n.boot; {
			case b.off || b.lostDisk:
				b.stop()
				down = append(down, n)
			case b.expired:
				l.violation("rule 3: %s was declared dead, and keeps its locks", n.name)
			case b.refused:
				l.violation("rule 1: a disk refuses the heartbeat of %s", n.name)
			}
		}
	})
	l.expect(!l.t.Failed(), "a rule is broken")
	if len(down) > 0 {
		time.Sleep(deadTime + 15*time.Second)
	}
	for _, n := range down {
		b := l.powerOn(n)
		time.Sleep(bootTime)
		l.enter(b)
	}
	time.Sleep(10 * time.Second)
	for _, n := range l.nodes {
		for _, d := range n.boot.status().Disks {
			l.expect(d.State == Protected || d.Name == "vda", "all nodes are back, and %s reports %+v", n.name, d)
		}
	}
}

// TestOldListAfterFence: a node is fenced during a pause, and resumes just after the disk has loaded its older key. It resets
// although its own clock has stood still, and although no notice reaches it.
func TestOldListAfterFence(t *testing.T) {
	simulate(t, 2, func(w *world, variant int) {
		a, b := w.locksOnly("sda")
		w.moveDisk(w.disks[0], 10*time.Second)
		time.Sleep(15 * time.Second)
		w.do(func() { b.dropsPings = 1 })
		resume := b.pause(true)
		time.Sleep(deadTime + 10*time.Second)
		if variant == 1 {
			b.startService()
		}
		a.startService() // it has never seen the older key, and needs some heartbeats to remove it
		w.moveDisk(w.disks[0], 10*time.Second)
		time.Sleep(2 * time.Second)
		resume(0)
		b.awaitReset(1500*time.Millisecond, logtext.KeysReplaced.With("sda"))
		w.expect(w.isUnharmed(a.node), "the survivor is harmed")
	})
}

// TestOldKeyOfSilentNode: an older list has a key that the survivor has never seen. The dead node loses it too.
func TestOldKeyOfSilentNode(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		a, b := w.pair(false)
		w.moveDisk(w.disks[0], 10*time.Second)
		time.Sleep(15 * time.Second)
		a.startService()
		time.Sleep(15 * time.Second)
		b.pause(true)
		time.Sleep(deadTime + 10*time.Second)
		w.moveDisk(w.disks[0], 10*time.Second)
		w.await(10*time.Second, "the disk refuses the dead node", func() bool { return !w.disks[0].accepts(b.initiator) })
	})
}

// TestDeathOnProtectedDisk: the removal of the key hangs, and the dead node resumes with it. It resets, and does not claim
// that the disk has refused its writes.
func TestDeathOnProtectedDisk(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		a, b := w.locksOnly("sda")
		resume := b.pause(true)
		w.do(func() { w.disks[0].preemptDelay = time.Hour / 2 })
		time.Sleep(deadTime + 10*time.Second)
		resume(0)
		b.awaitReset(4*time.Second, logtext.FenceNotice.With(a.name))
	})
}

// TestMountInContainer: a container with its own /run replaces the key on a disk that the host has used before. That is no
// older list, although the global heartbeat is still the same.
func TestMountInContainer(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.global = true
		b := w.startWith("", 2, "sda", "sdb")[1]
		b.unmount("sdb")
		time.Sleep(2 * deadTime)
		container := host.Machine{System: b.process(), Root: memoryDir(w.t)}
		w.expect(os.Mkdir(container.Path("run"), 0o755) == nil, "make /run")
		b.check(keys.Join(b.ctx, container, "sdb"))
		w.await(time.Minute, "it has mounted", func() bool { return b.join(w.volumes["sdb"]) })
		time.Sleep(20 * time.Second)
		w.expectUnharmed()
	})
}

// TestBootWhileServiceIsDown: a crashed node returns with one of its two volumes. What the survivor's service has found out
// about the last boot must not reset the new one.
func TestBootWhileServiceIsDown(t *testing.T) {
	simulate(t, 6, func(w *world, variant int) {
		b := w.startWith("", 2, "vda", "vdb")
		b[1].powerCut()
		time.Sleep([]time.Duration{2 * deadTime, 20 * time.Second}[min(variant, 1)])
		b[0].stopService()
		again := w.powerOn(b[1].node)
		go again.bringUp("vda")
		generation := get(w, func() uint64 { return w.volumes["vda"].blocks[1].Generation })
		w.await(time.Minute, "it writes", func() bool { return w.volumes["vda"].blocks[1].Generation != generation })
		b[0].startService()
		time.Sleep(2 * deadTime)
		w.expect(get(w, again.runs), "the new boot is reset")
	})
}

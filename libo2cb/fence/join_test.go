// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
)

// layouts are the kinds of disks on which two nodes share a volume.
var layouts = []string{"plain", "reserved", "global"}

// share starts two nodes that mount one volume, and returns its device.
func (w *world) share(layout string) (a, b *boot, device string) {
	devices := map[string][]string{"plain": {"vda"}, "reserved": {"sda"}, "global": {"sda", "sdb"}}[layout]
	w.global, device = layout == "global", devices[len(devices)-1]
	w.build(2, false, devices...)
	w.start(only(device))
	return w.nodes[0].boot, w.nodes[1].boot, device
}

func (b *boot) shutDown(device string) {
	b.unmount(device)
	if b.w.global {
		b.stopRegion("sda", true)
	}
	b.endService()
	b.powerCut()
}

// bootTime is how long bringUp takes before it starts the cluster.
const bootTime = 10 * time.Second

// A step is what one node does on an ordinary day. The function prepares it, and returns the step and when its critical part begins.
var steps = map[string]func(b *boot, device string) (step func(), lead time.Duration){
	"boot": func(b *boot, device string) (func(), time.Duration) {
		b.shutDown(device)
		next := b.w.powerOn(b.node)
		return func() { next.bringUp(device) }, bootTime
	},
	"mount": func(b *boot, device string) (func(), time.Duration) {
		b.unmount(device)
		return func() { b.check(b.mount(device)) }, 0
	},
	"unmount":  func(b *boot, device string) (func(), time.Duration) { return func() { b.unmount(device) }, 0 },
	"shutdown": func(b *boot, device string) (func(), time.Duration) { return func() { b.shutDown(device) }, 0 },
	"restart": func(b *boot, _ string) (func(), time.Duration) {
		return func() { b.endService(); b.startService() }, 0
	},
}

// A silence hits the other node, and returns when it is over. The model has no quorum, so a split resets no node.
var silences = map[string]func(b *boot, length time.Duration){
	"pause": func(b *boot, length time.Duration) {
		resume := b.pause(true)
		time.Sleep(length)
		resume(0)
	},
	"stall": func(b *boot, length time.Duration) {
		b.stall(length)
		time.Sleep(length)
	},
	"split": func(b *boot, length time.Duration) {
		b.w.do(func() { b.w.note("%s is unplugged", b.name); b.unplugged = true })
		time.Sleep(length)
		b.w.do(func() { b.unplugged = false })
	},
	"death": func(b *boot, length time.Duration) {
		b.powerCut()
		time.Sleep(length)
	},
}

// TestPairs plays each step of one node against each silence of the other. The world checks the rules.
func TestPairs(t *testing.T) {
	t.Parallel()
	for stepName, prepare := range steps {
		for silenceName, silence := range silences {
			t.Run(stepName+"-"+silenceName, func(t *testing.T) {
				simulate(t, 2*len(layouts), func(w *world, variant int) {
					a, b, device := w.share(layouts[variant/2])
					short, length := variant%2 == 0, deadTime+40*time.Second
					if short {
						length = w.between(8*time.Second, 45*time.Second)
					}
					step, lead := prepare(a, device)
					const early = 6 * time.Second
					done := make(chan struct{})
					time.AfterFunc(early, func() { defer close(done); step() })
					time.Sleep(lead + w.between(early/2, 2*early)) // shortly before the step, or during it
					silence(b, length)
					select {
					case <-done:
					case <-time.After(deadTime + 10*time.Second):
						w.expect(false, "the step does not end")
					}
					time.Sleep(5 * time.Second)
					w.expect(stepName == "shutdown" || w.isUnharmed(a.node), "the healthy node is harmed")
					w.expect(!short || silenceName == "death" || w.isUnharmed(b.node), "a short silence has harmed its node")
					w.expect(get(w, func() bool { return b.off || !b.declaredDead }), "a node runs although it was declared dead")
				})
			})
		}
	}
}

// quickMount is more than a mount takes that waits for no node. The kernel's four rounds take 6 s of it.
const quickMount = 8 * time.Second

// globalRounds is how much longer the kernel takes for the first region of a global heartbeat.
func (w *world) globalRounds() time.Duration {
	if w.global {
		return 2 * liveness.Interval
	}
	return 0
}

// took returns how long a function takes.
func took(do func()) time.Duration {
	began := time.Now()
	do()
	return time.Since(began)
}

// TestPauseDuringStart: the pause begins at each moment between the last look at the node and the steady region.
func TestPauseDuringStart(t *testing.T) {
	simulate(t, 8, func(w *world, variant int) {
		a, b, device := w.share("plain")
		a.unmount(device)
		time.Sleep(5 * time.Second)
		time.AfterFunc(time.Duration(variant)*time.Second, func() { silences["pause"](b, 20*time.Second) })
		a.check(a.mount(device))
		time.Sleep(30 * time.Second)
		w.expectUnharmed()
	})
}

// TestLoneStall: the only live node never resets while its disk hangs, and it answers pings.
func TestLoneStall(t *testing.T) {
	simulate(t, 2, func(w *world, variant int) {
		a, b, device := w.share(layouts[1+variant])
		a.shutDown(device)
		time.Sleep(5 * time.Second)
		b.stopService() // so it gets no notice
		b.stall(3 * deadTime)
		w.powerOn(a.node).bringUp(device)
		w.expect(get(w, b.runs), "the model has reset the node, so the test shows nothing")
		w.expect(!w.hasKey(b, variant), "the node still has its key")
	})
}

// TestLoneStallWithLocks: neither node mounts. The stalled one must be off before the other can take its locks.
func TestLoneStallWithLocks(t *testing.T) {
	simulate(t, 2, func(w *world, variant int) {
		a, b, device := w.share(layouts[1+variant])
		a.shutDown(device)
		b.unmount(device)
		if !w.global {
			b.check(b.startRegion("sda"))
		}
		time.Sleep(10 * time.Second)
		b.stall(3 * deadTime)
		a = w.powerOn(a.node)
		a.check(a.startRegion("sda"))
		w.expect(!w.hasKey(b, 0) && !get(w, b.runs), "the stalled node still has its key or its locks")
	})
}

// TestLoneStallWithoutKeys: only the notice keeps the stalled node from writing after the replay of its journal.
func TestLoneStallWithoutKeys(t *testing.T) {
	simulate(t, 4, func(w *world, _ int) {
		a, b, device := w.share("plain")
		a.unmount(device)
		time.Sleep(w.between(5*time.Second, 7*time.Second))
		b.stall(3 * deadTime)
		a.check(a.startRegion(device))
		w.expect(!get(w, b.runs), "the stalled node still runs")
	})
}

// TestSnapshotOfUnconnectedNode: node0 mounts only a snapshot, in which node1 is silent. That resets node1 in no case.
func TestSnapshotOfUnconnectedNode(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		sameUUID   bool
		age, stall time.Duration // of the snapshot when the original stalls
	}{
		"healthy":       {sameUUID: true},
		"short stall":   {sameUUID: true, stall: deadTime - 10*time.Second},
		"another UUID":  {stall: 3 * deadTime},
		"earlier block": {sameUUID: true, age: 10 * time.Second, stall: 3 * deadTime},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(w *world, _ int) {
				a, b, device := w.share("plain")
				a.unmount(device)
				time.Sleep(5 * time.Second)
				w.clone(device, "vdx")
				if c.sameUUID {
					w.do(func() { w.volumes["vdx"].uuid = w.volumes[device].uuid })
				}
				time.Sleep(c.age)
				b.stall(c.stall)
				a.check(a.mount("vdx"))
				time.Sleep(5 * time.Second)
				w.expectUnharmed()
			})
		})
	}
}

// TestOtherThreshold: only a live node with another threshold prevents a heartbeat.
func TestOtherThreshold(t *testing.T) {
	simulate(t, 4, func(w *world, variant int) {
		a, b, device := w.share(layouts[variant/2])
		a.unmount(device)
		w.do(func() { b.extraDeadTime = time.Minute })
		err := a.mount(device)
		w.expect(err != nil && strings.Contains(err.Error(), "is 61 on node1 and 31 here"), "got %v", err)
		w.expect(get(w, func() bool { return len(a.regions) == 0 }), "the heartbeat has started")
		if variant%2 == 0 {
			b.powerCut()
		} else {
			b.shutDown(device)
		}
		a.check(a.mount(device))
	})
}

// TestOtherThresholdTogether: neither node sees the other before its own first heartbeat.
func TestOtherThresholdTogether(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		a, b, device := w.share("plain")
		a.unmount(device)
		b.unmount(device)
		w.do(func() { b.extraDeadTime, w.split = time.Minute, true }) // such nodes do not connect
		time.AfterFunc(time.Second, func() { b.runRegion(device) })
		err := a.startRegion(device)
		w.expect(err != nil && strings.Contains(err.Error(), "is 61 on node1"), "got %v", err)
	})
}

// TestStartBesideInactiveVolume: node1 has crashed once, and now uses only a logical volume that node0 cannot see.
func TestStartBesideInactiveVolume(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(2, false, "sda1", "sda2")
		w.nodes[0].inactive = "sda2"
		w.start(only("sda1"))
		w.nodes[1].boot.powerCut()
		time.Sleep(deadTime + 10*time.Second)
		w.powerOn(w.nodes[1]).bringUp("sda2")
		w.nodes[0].boot.shutDown("sda1")
		a := w.powerOn(w.nodes[0])
		fixture.Write(w.t, a.root, map[string]string{"sys/class/block/sda1/dm/uuid": "LVM-1"})
		a.bringUp("sda1")
		time.Sleep(10 * time.Second)
		w.expectUnharmed()
	})
}

// TestDeadTimeIsAwaitedOnce: the other node stays off after a power cut.
func TestDeadTimeIsAwaitedOnce(t *testing.T) {
	simulate(t, len(layouts), func(w *world, variant int) {
		a, b, device := w.share(layouts[variant])
		a.powerCut()
		b.powerCut()
		a = w.powerOn(a.node)
		first := took(func() { a.bringUp(device) }) - bootTime
		w.expect(first > deadTime && first < deadTime+14*time.Second+quickMount+w.globalRounds(), "the first mount takes %v", first)
		w.expect(a.logged("waiting up to 57 s for node1"), "the wait is not announced")
		a.unmount(device)
		second := took(func() { a.check(a.mount(device)) })
		w.expect(second < quickMount, "the second mount takes %v", second)
	})
}

// TestSurvivorMountsAgain: the service has seen the dead time pass. That counts for a snapshot too.
func TestSurvivorMountsAgain(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		a, b, device := w.share("plain")
		b.powerCut()
		time.Sleep(deadTime + 10*time.Second)
		a.unmount(device)
		w.clone(device, "vdx")
		for _, device := range []string{device, "vdx"} {
			again := took(func() { a.check(a.mount(device)) })
			w.expect(again < quickMount, "the mount of %s takes %v", device, again)
		}
	})
}

// TestFencedNodeIsNotAwaited: the survivor reboots, and finds a heartbeat whose node has no key.
func TestFencedNodeIsNotAwaited(t *testing.T) {
	simulate(t, 2, func(w *world, variant int) {
		a, b, device := w.share(layouts[1+variant])
		b.powerCut()
		time.Sleep(deadTime + 10*time.Second)
		a.shutDown(device)
		again := took(func() { w.powerOn(a.node).bringUp(device) }) - bootTime
		w.expect(again < quickMount+w.globalRounds(), "the mount takes %v", again)
	})
}

// TestBootTogether: after a power cut, each node finds the other's last heartbeat.
func TestBootTogether(t *testing.T) {
	simulate(t, 2*len(layouts), func(w *world, variant int) {
		a, b, device := w.share(layouts[variant/2])
		a.powerCut()
		b.powerCut()
		a, b = w.powerOn(a.node), w.powerOn(b.node)
		var first sync.WaitGroup
		first.Go(func() { a.bringUp(device) })
		time.Sleep(time.Duration(variant%2) * w.between(0, 80*time.Second))
		both := took(func() { b.bringUp(device); first.Wait() }) - bootTime
		w.expect(both < 9*time.Second+quickMount+w.globalRounds(), "the mounts end %v after the later one has begun", both)
		time.Sleep(deadTime + 10*time.Second)
		w.expectUnharmed()
	})
}

// TestOwnTroubleDoesNotCount: the waiting node is paused or cannot read the disk, while the other one is paused too.
func TestOwnTroubleDoesNotCount(t *testing.T) {
	simulate(t, 3, func(w *world, variant int) {
		a, b, device := w.share("reserved")
		a.unmount(device)
		go silences["pause"](b, 2*deadTime)
		time.AfterFunc(10*time.Second, func() {
			if variant == 0 {
				a.stall(deadTime + 30*time.Second)
				return
			}
			resume := a.pause(variant == 1)
			time.Sleep(deadTime + 30*time.Second)
			resume(0)
		})
		a.check(a.mount(device))
		w.expectUnharmed()
	})
}

// TestProofEndsTheWait follows the advice of the wait, with and without a fence device.
func TestProofEndsTheWait(t *testing.T) {
	simulate(t, 2*len(layouts), func(w *world, variant int) {
		a, b, device := w.share(layouts[variant/2])
		a.shutDown(device)
		b.stall(deadTime)
		a = w.powerOn(a.node)
		go a.bringUp(device)
		time.Sleep(bootTime + 6*time.Second)
		command := a.command(b.node)
		w.expect(errors.Is(command.ConfirmOff(a.ctx), ErrRunning), "a node that answers pings counts as off")
		if variant%2 == 0 {
			b.powerCut()
			w.do(func() { b.provenOff = time.Now() })
			a.check(command.ConfirmOff(a.ctx))
		} else {
			w.do(func() { b.plug = b.number })
			a.check(command.Off(a.ctx))
		}
		w.await(9*time.Second+quickMount+w.globalRounds(), "the volume is mounted", func() bool { return a.mounts[device] != 0 })
	})
}

// TestConfirmAwaitsRevival: another program has started the heartbeat without a wait. The mount must wait until the
// kernel has seen the paused node again.
func TestConfirmAwaitsRevival(t *testing.T) {
	simulate(t, 2, func(w *world, _ int) {
		a, b, device := w.share("reserved")
		a.unmount(device)
		go silences["pause"](b, 20*time.Second)
		a.runRegion(device)
		a.check(keys.AwaitFenced(a.ctx, a.process().machine(), device, func(string, string) {}))
		w.do(func() { w.checkStart(a, w.volumes[device]) })
	})
}

// TestMountOnForeignHeartbeat: the same on a disk without reservations.
func TestMountOnForeignHeartbeat(t *testing.T) {
	simulate(t, 2, func(w *world, _ int) {
		a, b, device := w.share("plain")
		a.unmount(device)
		go silences["pause"](b, 20*time.Second)
		a.runRegion(device)
		a.check(a.mount(device))
		w.expectUnharmed()
	})
}

// TestMountDuringDeadTime: the global heartbeat has seen most of the dead time pass, so the mount awaits only the rest.
func TestMountDuringDeadTime(t *testing.T) {
	simulate(t, 2, func(w *world, _ int) {
		a, b, device := w.share("global")
		a.unmount(device)
		b.powerCut()
		time.Sleep(deadTime - 10*time.Second)
		rest := took(func() { a.check(a.mount(device)) })
		w.expect(rest < 25*time.Second, "the mount takes %v", rest)
	})
}

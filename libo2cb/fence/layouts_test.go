// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"maps"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/keys"
)

// node2 is the backup node. It mounts a copy of sda, and not sda.
func TestSnapshotOnBackupNode(t *testing.T) {
	simulate(t, 2, func(w *world, variant int) {
		w.build(3, false, []string{"sda", "sdb"}[:1+variant]...)
		w.start(func(n *node) []string {
			if n.number == 2 {
				return []string{"sda", "sdb"}[1 : 1+variant]
			}
			return []string{"sda"}
		})
		c := w.nodes[2].boot
		if variant == 0 { // a new LUN, reserved as the manual says
			w.clone("sda", "sdb")
			for _, n := range w.nodes[:2] { // the simulated clocks are an hour apart
				w.do(func() {
					b := w.volumes["sdb"].blocks[n.number]
					b.Sequence = uint64(c.wall().Unix())
					w.volumes["sdb"].blocks[n.number] = b
				})
			}
			c.check(c.mount("sdb"))
			time.Sleep(4 * deadTime)
			c.check(keys.Reserve(c.ctx, c.process().machine(), "sdb"))
		} else { // a protected LUN gets a new copy
			c.unmount("sdb")
			time.Sleep(5 * time.Second)
			w.do(func() { w.volumes["sdb"].blocks = maps.Clone(w.volumes["sda"].blocks) })
			c.check(c.mount("sdb"))
		}
		time.Sleep(2 * deadTime)
		w.expect(get(w, w.nodes[0].boot.runs) && get(w, w.nodes[1].boot.runs), "the healthy nodes are down")
	})
}

// node1 has crashed once, and now uses only sda2, which is not active on node0. The service of node0 restarts.
func TestInactiveVolume(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(2, false, "sda1", "sda2")
		w.nodes[0].inactive = "sda2"
		w.start(only("sda1"))
		w.nodes[1].boot.powerCut()
		time.Sleep(2 * deadTime)
		w.powerOn(w.nodes[1]).bringUp("sda2")
		time.Sleep(5 * deadTime)
		w.expectUnharmed()
		w.nodes[0].boot.startService()
		time.Sleep(2 * deadTime)
		w.expectUnharmed()
	})
}

// node1 works on sda2, and a killed start leaves its heartbeat on sda1. node0 activates sda2 shortly before that expires.
func TestVolumeActivatedLate(t *testing.T) {
	simulate(t, 5, func(w *world, _ int) {
		w.build(2, false, "sda1", "sda2")
		w.nodes[0].inactive = "sda2"
		w.start(func(n *node) []string { return []string{"sda1", "sda2"}[n.number:][:1] })
		a, b := w.nodes[0].boot, w.nodes[1].boot
		time.Sleep(w.between(0, 15*time.Second))
		b.check(b.startRegion("sda1"))
		b.stopRegion("sda1", false)
		time.Sleep(deadTime - 8*time.Second)
		w.do(func() { a.inactive = "" })
		time.Sleep(deadTime)
		w.expectUnharmed()
	})
}

// sda1 is a suspended logical volume on node1, which keeps writing heartbeats to sda2.
func TestSuspendedVolume(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(2, false, "sda1", "sda2")
		w.start(func(n *node) []string { return []string{"sda1", "sda2"}[:2*n.number] })
		a, b := w.nodes[0].boot, w.nodes[1].boot
		b.stopRegion("sda1", false)
		time.AfterFunc(deadTime, b.powerCut) // its write timeout
		a.check(a.mount("sda1"))
		w.expect(get(w, func() bool { return b.off }), "the journal was replayed while its node could still write")
	})
}

func TestLostKeysAfterCrash(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(3, false, "sda", "sdb")
		w.start(only("sda", "sdb"))
		w.nodes[2].boot.powerCut()
		time.Sleep(2 * deadTime)
		w.powerOn(w.nodes[2]).bringUp("sdb")
		time.Sleep(deadTime)
		w.loseKeys(w.disks[0])
		time.Sleep(10 * deadTime)
		d := w.nodes[0].boot.status().Disks[0]
		w.expect(d.State == Protected, "%+v", d)
	})
}

func TestRestartAfterServiceRestart(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(2, true, "sda")
		w.nodes[0].settings += "O2CB_FENCE_RESTART=true\n"
		w.start(only("sda"))
		a, n := w.nodes[0].boot, w.nodes[1]
		n.boot.pause(true)
		time.Sleep(30 * time.Second)
		a.startService()
		time.Sleep(5 * deadTime)
		w.expect(get(w, func() int { return n.switchedOn }) == 1, "it is still off")
	})
}

// node2 does not fence automatically. It removes the key from the disk that node0 does not use.
func TestNoteRemovesKeys(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(3, true, "sda", "sdb")
		w.nodes[2].settings += "O2CB_FENCE_AFTER=never\n"
		w.start(func(n *node) []string { return []string{"sda", "sdb"}[:1+min(n.number, 1)] })
		b := w.nodes[1].boot
		b.pause(true)
		time.Sleep(30 * time.Second)
		w.expect(!w.hasKey(b, 0), "sda")
		w.expect(!w.hasKey(b, 1), "the key on sdb is still there")
	})
}

// The kernel counts from the last heartbeat on sda, and not from the unmount of sdb.
func TestUnmountDuringSilence(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(2, false, "sda", "sdb")
		w.start(only("sda", "sdb"))
		b := w.nodes[1].boot
		b.stopRegion("sda", false)
		time.Sleep(20 * time.Second)
		b.unmount("sdb")
		b.pause(true)
		time.Sleep(2 * deadTime)
	})
}

// node1 crashes and is back before the dead time. It mounts sda, and sdb later or never.
func TestFastReboot(t *testing.T) {
	simulate(t, 2, func(w *world, variant int) {
		w.build(2, variant == 1, "sda", "sdb")
		w.nodes[0].settings += "O2CB_FENCE_AFTER=30\n"
		w.start(only("sda", "sdb"))
		w.nodes[1].boot.powerCut()
		time.Sleep(5 * time.Second)
		b := w.powerOn(w.nodes[1])
		b.bringUp("sda", "sdb")
		time.Sleep(2 * deadTime)
		w.expectUnharmed()
	})
}

// Last night's snapshot is mounted while the fenced node is still off.
func TestSnapshotAfterFence(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		a, b := w.pair(true)
		w.clone("sda", "vdx1")
		b.powerCut()
		time.Sleep(2 * deadTime)
		a.check(a.mount("vdx1"))
		time.Sleep(10 * time.Second)
		w.expect(!a.logged("writes heartbeats again"), "the snapshot counts as a heartbeat")
	})
}

func TestFenceAfterDeadTime(t *testing.T) {
	simulate(t, 6, func(w *world, _ int) {
		a, b := w.pair(true)
		a.configure("O2CB_STORAGE_FENCING=true\nO2CB_FENCE_AFTER=60\n")
		time.Sleep(10 * time.Second)
		b.pause(true)
		time.Sleep(2 * deadTime)
		w.expect(get(w, func() int { return b.switchedOff }) == 0, "switched off")
	})
}

// One reading of the keys fails just when the restart is due.
func TestRestartIsRetried(t *testing.T) {
	simulate(t, 1, func(w *world, _ int) {
		w.build(2, true, "sda")
		w.nodes[0].settings += "O2CB_FENCE_RESTART=true\n"
		w.start(only("sda"))
		a, n := w.nodes[0].boot, w.nodes[1]
		n.boot.pause(true)
		time.Sleep(62 * time.Second)
		w.do(func() { w.disks[0].failure = unix.EIO })
		time.Sleep(5 * time.Second)
		w.do(func() { w.disks[0].failure = nil })
		time.Sleep(10 * deadTime)
		w.expect(get(w, func() int { return n.switchedOn }) == 1, "stays off; told: %t", a.logged("leaves node"))
	})
}

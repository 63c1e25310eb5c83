// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/power"
)

// TestRandomFaults plays random faults in random layouts. The world checks the rules.
func TestRandomFaults(t *testing.T) {
	simulate(t, 35, func(w *world, variant int) {
		layout := [][]string{{"sda"}, {"sda1", "sda2"}, {"sda", "sdb"}, {"sda", "sdb", "sdc"}, {"vda", "sdb"}}[variant%5]
		w.global = variant%5 == 3
		w.build(2+variant/5%2, variant/10%2 == 1, layout...)
		g := &game{world: w, volumes: layout}
		if w.global {
			g.volumes = layout[1:]
		}
		w.start(func(*node) []string { return g.someVolumes() })
		for range 4 {
			g.round()
		}
	})
}

type game struct {
	*world
	volumes []string
	clones  int
}

func pick[T any](w *world, from []T) T { return from[w.random.IntN(len(from))] }

func (g *game) someVolumes() []string {
	if g.chance(3) {
		return g.volumes
	}
	return []string{pick(g.world, g.volumes)}
}

func (g *game) mounted(b *boot) []string {
	return get(g.world, func() []string { return slices.Sorted(maps.Keys(b.mounts)) })
}

// round harms one node, while the others do what they do every day. Then it repairs the cluster.
func (g *game) round() {
	victim := pick(g.world, g.nodes).boot
	others := slices.DeleteFunc(slices.Clone(g.nodes), func(n *node) bool { return n == victim.node })
	other, hasDevice := pick(g.world, others).boot, victim.plug >= 0
	if g.chance(2) {
		victim.stepClock(g.between(-2*time.Hour, time.Hour))
	}
	if g.chance(3) {
		g.do(func() { victim.dropsPings = pick(g.world, []float64{0.7, 1}) })
	}
	if g.chance(3) {
		for _, device := range g.mounted(other) {
			other.unmount(device)
		}
	}
	time.Sleep(g.between(2*time.Second, 8*time.Second))

	var everyday sync.WaitGroup
	later := func(limit time.Duration, do func()) {
		delay := g.between(0, limit)
		everyday.Go(func() { time.Sleep(delay); do() })
	}
	mountRest := func() {
		for _, device := range g.volumes {
			if !slices.Contains(g.mounted(other), device) {
				other.check(other.mount(device))
			}
		}
	}
	if step := g.between(-time.Hour, time.Hour); g.chance(2) {
		later(time.Minute, func() { other.stepClock(step) })
	}
	if gap := g.between(0, 20*time.Second); g.chance(3) {
		later(time.Minute, func() { other.stopService(); time.Sleep(gap); other.startService() })
	}
	harmless, short := true, g.between(time.Second, 40*time.Second)
	switch fault := g.random.IntN(10); {
	case fault == 0 && !hasDevice:
		resume := victim.pause(g.chance(2))
		later(short, mountRest)
		time.Sleep(short)
		resume(0)
	case fault <= 1:
		victim.stall(short)
		later(short, mountRest)
	case fault == 2:
		g.do(func() { g.note("a disk stalls for %v", short); pick(g.world, g.disks).stalled = time.Now().Add(short) })
	case fault == 3:
		g.do(func() { g.note("the network splits"); g.split = true })
		time.Sleep(short / 2)
		g.do(func() { g.split = false })
	case fault == 4 && !g.global && len(g.mounted(victim)) > 0: // a backup job
		g.clones++
		from := pick(g.world, g.mounted(victim))
		to := fmt.Sprint(pick(g.world, []string{"vdx", from[:3]}), 10+g.clones)
		g.clone(from, to)
		other.check(other.mount(to))
		time.Sleep(deadTime + 10*time.Second)
		other.unmount(to)
	case fault == 5 && !g.global && len(g.mounted(victim)) == 1 && len(g.volumes) > 1: // a mount is killed while its heartbeat starts
		device := g.volumes[1-slices.Index(g.volumes, g.mounted(victim)[0])]
		g.do(func() { g.note("%s starts a heartbeat on %s, and aborts it", victim.name, device) })
		victim.check(victim.startRegion(device))
		victim.stopRegion(device, false)
	case fault == 6:
		victim.powerCut()
		harmless = false
		later(time.Minute, mountRest)
	default:
		harmless = false
		resume := victim.pause(g.chance(2))
		if g.do(func() { victim.lying = g.chance(2) }); fault <= 8 && len(get(g.world, func() []string { return slices.Collect(maps.Keys(other.regions)) })) > 0 {
			g.do(func() {
				g.note("an administrator confirms that %s is off", victim.name)
				victim.provenOff = time.Now().Add(time.Second)
			})
			other.check(other.command(victim.node).ConfirmOff(other.ctx))
		}
		later(time.Minute, mountRest)
		time.Sleep(2*deadTime + 30*time.Second)
		resume(g.between(0, 3*time.Second))
	}
	time.Sleep(deadTime + 15*time.Second)
	everyday.Wait()

	for _, n := range g.nodes {
		b := n.boot
		g.expect(get(g.world, func() bool { return b == victim && !harmless || b.runs() && !b.refused }), "%s is harmed", n.name)
	}
	g.do(func() {
		if victim.dropsPings, victim.lying = 0, false; !harmless {
			victim.stop()
		}
	})
	if !harmless {
		g.powerOn(victim.node).bringUp(g.someVolumes()...)
	}
	if len(g.mounted(other)) == 0 {
		other.check(other.mount(pick(g.world, g.volumes)))
	}
	time.Sleep(10 * time.Second)
}

func (b *boot) command(about *node) *power.Command {
	p := b.process()
	c, err := power.Find(p.machine(), about.name, func(text string) { p.Warnf("command: %s", text) })
	b.w.expect(err == nil, "%v", err)
	return c
}

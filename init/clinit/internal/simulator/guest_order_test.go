// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/await"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// checkShutdown checks that a guest is shut down only after the guests that need it.
func (w *world) checkShutdown(n *node, g int) {
	for _, name := range n.file.Followers(groupNames[g]) {
		if next := groupIndex(name); w.host(next) >= 0 && !w.desired[next].Frozen {
			w.violate("order", "g%d shuts down on %s, and %s still runs, which needs it", g, n.name, name)
		}
	}
}

// chainWorld returns a calm cluster in which each guest is after the one before it, and is on the given node.
func chainWorld(t *testing.T, seed uint64, nodes int, hosts []int, settings string) *world {
	for g := 1; g < len(hosts); g++ {
		settings += fmt.Sprintf(":::after:g%d=g%d\n", g, g-1)
	}
	w := guestWorld(t, seed, nodes, len(hosts), settings)
	w.sought = append(w.sought, "order")
	for g, at := range hosts {
		if w.nodes[0].file.Policy(groupNames[g]).With == "" {
			w.byHand(g, at)
		}
	}
	w.pass(t, 4*time.Minute)
	return w
}

// expectBoots checks after some minutes that all guests run, in their order, and how often each has booted.
func (w *world) expectBoots(t *testing.T, boots ...int) {
	t.Helper()
	w.pass(t, 6*time.Minute)
	for g, want := range boots {
		if s := &w.groups[g]; s.boots != want || w.host(g) != s.lease.node || s.status.Status != "run DONE" || g > 0 && s.bootedAt < w.groups[g-1].bootedAt {
			t.Fatalf("g%d has booted %d times, want %d; last at %v. It runs on node %d; node %d says %q", g, s.boots, want, s.bootedAt, w.host(g), s.lease.node, s.status.Status)
		}
	}
}

// until lets time pass until something is true.
func (w *world) until(t *testing.T, is func() bool) {
	t.Helper()
	for limit := w.now + 10*time.Minute; !is(); w.pass(t, time.Second) {
		if w.now > limit {
			t.Fatal("it does not happen")
		}
	}
}

// TestGuestOrder plays each story on several seeds. g0 is on node0, and the guests after it are on any node.
func TestGuestOrder(t *testing.T) {
	move := func(t *testing.T, w *world) {
		t.Helper()
		if err := w.migrate(2, 0, "node1"); err != nil {
			t.Fatal(err)
		}
	}
	migrates := func(t *testing.T, w *world) {
		move(t, w)
		w.until(t, func() bool { return w.nodes[0].daemon.engine.MigrationTarget("g0") != "" })
	}
	// lost kills a node while no other one may boot g0. The guests after it must not take that for a migration.
	lost := func(t *testing.T, w *world, dead int) {
		w.nodes[0].noHook, w.nodes[1].noHook, w.nodes[2].noHook = true, true, true
		w.groups[0].broken = true
		w.sought = w.sought[:len(w.sought)-1] // the order does not apply to the loss of a node
		w.powerOff(dead, "a power cut", day)
		w.until(t, func() bool { return max(w.host(0), w.host(1), w.host(2)) < 0 })
	}
	// arrives returns while node1 has the lease of g0 and runs its test, which is going to fail.
	arrives := func(t *testing.T, w *world) {
		w.groups[0].failing = cltab.GuestTest
		move(t, w)
		w.until(t, func() bool { return w.host(0) == 1 && w.nodes[1].daemon.here(0).Level == group.TestLevel })
	}
	stopsInTest := func(length time.Duration) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			arrives(t, w)
			for _, p := range w.nodes[1].procs {
				if p.g == 0 && p.command == cltab.GuestTest {
					p.ends, p.status = w.now+length, 0
				}
			}
			w.runCommand(1, 0, "g0 stop", setTo(group.StopLevel))
			w.until(t, func() bool { return max(w.host(0), w.host(1), w.host(2)) < 0 })
		}
	}
	few := []uint64{3, 5} // with a companion, and with one guest on each node
	for name, story := range map[string]func(*testing.T, *world){
		"move": func(t *testing.T, w *world) {
			move(t, w)
			if r := w.result(t, 2, await.Request{Goal: await.Moved, Group: "g0", Node: "node0"}); r != (await.Result{State: group.Done, Node: "node1"}) {
				t.Fatalf("%+v", r)
			}
			w.expectBoots(t, 1, 1, 1)
		},
		"there and back": func(t *testing.T, w *world) {
			move(t, w)
			w.result(t, 2, await.Request{Goal: await.Moved, Group: "g0", Node: "node0"})
			w.byHand(0, 0)
			w.expectBoots(t, 1, 1, 1)
		},
		"drain": func(t *testing.T, w *world) {
			w.drain(0, yes)
			if r := w.result(t, 0, await.Request{Goal: await.Drained, Node: "node0"}); r.Refusal != 0 {
				t.Fatalf("%+v", r)
			}
			w.expectBoots(t, 1, 1, 1)
		},
		"the daemon ends": func(t *testing.T, w *world) {
			w.nodes[0].daemon.halt(false)
			w.expectBoots(t, 1, 1, 1)
		},
		"the daemon ends, and the migration fails": func(t *testing.T, w *world) {
			w.groups[0].broken = true
			w.nodes[0].daemon.halt(false)
			w.expectBoots(t, 2, 2, 2)
		},
		"the daemon ends, the migration fails, and a guest after it is frozen": func(t *testing.T, w *world) {
			w.byHand(1, 1)
			w.byHand(2, 2)
			w.pass(t, 3*time.Minute)
			w.sought = w.sought[:len(w.sought)-1]
			w.runCommand(0, 2, "freeze g2", func(x *decide.DesiredState) { x.Frozen = true })
			w.pass(t, 10*time.Second)
			w.groups[0].broken = true
			w.nodes[0].daemon.halt(false)
			w.until(t, func() bool { return w.nodes[0].daemon == nil })
		},
		"the daemon ends after a frozen guest has failed to boot": func(t *testing.T, w *world) {
			w.runCommand(0, 2, "g2 stop", setTo(group.StopLevel))
			w.pass(t, 2*time.Minute)
			w.groups[2].failing = cltab.GuestStart
			w.runCommand(0, 2, "g2 run", setTo(cltab.GuestLevel))
			n := &w.nodes[w.groups[2].lease.node]
			w.until(t, func() bool { return n.daemon.here(2).Booting })
			w.runCommand(0, 2, "freeze g2", func(x *decide.DesiredState) { x.Frozen = true })
			w.until(t, func() bool { return n.daemon.here(2).Broken != "" })
			n.daemon.halt(false)
			w.until(t, func() bool { return n.daemon == nil })
		},
		"the destination's daemon ends just after the migration": func(t *testing.T, w *world) {
			move(t, w)
			w.until(t, func() bool { return w.host(0) == 1 })
			w.nodes[1].daemon.halt(false)
			w.until(t, func() bool { return w.nodes[1].daemon == nil })
			w.nodes[1].startsAt = w.now + 2*time.Minute
			w.pass(t, 10*time.Minute)
			for g := range w.groups {
				if s := &w.groups[g]; w.host(g) != s.lease.node || s.status.Status != "run DONE" {
					t.Fatalf("g%d runs on node %d; node %d says %q", g, w.host(g), s.lease.node, s.status.Status)
				}
			}
		},
		"a stop during a short test on the destination": stopsInTest(time.Second),
		"a stop during a long test on the destination":  stopsInTest(20 * time.Second), // a companion arrives meanwhile
		"its test fails on the destination": func(t *testing.T, w *world) {
			arrives(t, w)
			w.groups[0].failing = ""
			w.expectBoots(t, 2, 2, 2)
		},
		"a failed move": func(t *testing.T, w *world) {
			w.groups[0].broken = true
			move(t, w)
			w.expectBoots(t, 1, 1, 1)
		},
		"a stop while the others migrate": func(t *testing.T, w *world) {
			w.byHand(1, (w.host(1)+1)%3)
			w.pass(t, w.between(0, 10))
			w.runCommand(0, 0, "g0 stop", setTo(group.StopLevel))
			w.until(t, func() bool { return w.host(0) < 0 })
			w.runCommand(0, 0, "g0 run", setTo(cltab.GuestLevel))
			w.expectBoots(t, 2, 2, 2)
		},
		"a guest after it starts meanwhile": func(t *testing.T, w *world) {
			w.runCommand(0, 1, "g1 stop", setTo(group.StopLevel))
			w.pass(t, 2*time.Minute)
			move(t, w)
			w.until(t, func() bool { return w.host(0) == 1 })
			w.pass(t, w.between(0, 6))
			w.runCommand(0, 1, "g1 run", setTo(cltab.GuestLevel))
			w.expectBoots(t, 1, 2, 2)
		},
		"the source dies": func(t *testing.T, w *world) {
			migrates(t, w)
			lost(t, w, 0)
		},
		"the destination dies while the lease passes": func(t *testing.T, w *world) {
			move(t, w)
			w.until(t, func() bool { return w.host(0) == 1 })
			w.pass(t, w.between(0, 8))
			w.powerOff(1, "a power cut", day)
			w.sought = w.sought[:len(w.sought)-1]
			w.pass(t, 10*time.Minute)
			if w.groups[0].boots != 2 || min(w.host(0), w.host(1), w.host(2)) < 0 {
				t.Fatalf("g0 has booted %d times, and the guests run on the nodes %d, %d and %d", w.groups[0].boots, w.host(0), w.host(1), w.host(2))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(max(*count, 8)) {
				if !seeds.All() && *count == 0 && !slices.Contains(few, seed) {
					continue
				}
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					hosts := []int{0, int(seed % 3), int(seed / 3 % 3)}
					story(t, chainWorld(t, seed, 3, hosts, []string{"", "", "", ":::with:g1=g0\n"}[seed%4]))
				})
			}
		})
	}
}

// TestOrderedGuestsKeepRunning migrates a chain of guests in every way, at random moments. No guest may ever reboot.
func TestOrderedGuestsKeepRunning(t *testing.T) {
	first, last := seedRange(3, 26)
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := chainWorld(t, seed, 2+int(seed%3), make([]int, 2+seed/3%3), []string{"", ":::prefer:g0=node1\n:::failback:g0=yes\n"}[seed%2])
			for range 30 {
				i, other, g := w.rng.IntN(len(w.nodes)), w.rng.IntN(len(w.nodes)), w.rng.IntN(len(w.groups))
				switch r := w.rng.IntN(7); {
				case r < 2 && w.nodes[i].daemon.placement.Migrates(groupNames[g]):
					_ = w.migrate(i, g, []string{"", nodeNames[other]}[r]) // a refusal changes nothing
				case r == 2 && w.groups[g].lease.node == w.host(g) && w.groups[g].status.Status == "run DONE":
					w.byHand(g, i)
				case r == 3:
					w.drain(i, yes)
				case r == 4, r == 5:
					w.drain(i, "no")
				case r == 6:
					w.groups[g].broken = w.oneIn(2)
				}
				w.pass(t, w.between(1, []int{5, 60, 200}[w.rng.IntN(3)]))
			}
			for i := range w.nodes {
				w.drain(i, "no")
			}
			w.expectBoots(t, slices.Repeat([]int{1}, len(w.groups))...)
		})
	}
}

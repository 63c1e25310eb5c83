// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/await"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/guest"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// libvirt is the model of the guest of a group. Its hook lets the guest run on only one of the nodes that have the hook.
type libvirt struct {
	boots    int
	bootedAt time.Duration
	broken   bool   // its migrations fail
	blind    bool   // its check cannot run
	failing  string // the command that fails, after 20 seconds
	failure  string // the note of its owner
	offers   [maxNodes]string
}

func (m *machine) HasGuest(name string) bool { return m.has[groupIndex(name)].qemu }
func (m *machine) ProtectsGuests() bool      { return !m.n.noHook }

// host returns the node on which a guest runs, or -1.
func (w *world) host(g int) int {
	for i := range w.nodes {
		if w.nodes[i].has[g].qemu {
			return i
		}
	}
	return -1
}

func (m *machine) startGuestLine(p *proc, j engine.Job) {
	switch p.job = j; p.command {
	case m.w.groups[p.g].failing:
		p.ends, p.status = m.w.now+20*time.Second, 1
	case cltab.GuestCheck:
		p.ends = m.w.now
	case cltab.GuestMigrate:
		p.ends = m.w.now + m.w.between(1, 100)
	}
}

// endGuestLine does what package guest does.
func (m *machine) endGuestLine(p *proc) {
	w, here, s := m.w, &m.has[p.g].qemu, &m.w.groups[p.g]
	if p.status != 0 {
		return // it has failed or was killed
	}
	switch p.command {
	case cltab.GuestStart:
		if at := w.host(p.g); at < 0 || !*here && w.nodes[at].noHook {
			w.tell("g%d boots on %s", p.g, m.n.name)
			*here = true
			s.boots++
			s.bootedAt = w.now
		}
	case cltab.GuestStop:
		if *here {
			w.tell("g%d shuts down on %s", p.g, m.n.name)
			w.checkShutdown(m.n, p.g)
		}
		*here = false
	case cltab.GuestCheck:
		if s.blind {
			p.status, p.said = 127, "cannot allocate memory"
		} else if !*here {
			p.status, p.said = 1, "its QEMU does not run"
		}
	case cltab.GuestMigrate:
		if to := &w.nodes[nodeIndex(p.job.Run.Line.Own()[3])]; *here && to.up && !s.broken {
			*here, to.has[p.g].qemu = false, true
		} else {
			p.status, p.said = 1, "no route to host"
		}
	}
	if at := w.host(p.g); at >= 0 && !*here && !w.nodes[at].noHook && p.command != cltab.GuestTest && !p.job.Ending {
		p.said = guest.RunsOn(nodeNames[at])
	}
}

func (m *simMember) SetTarget(name, node string) {
	g := groupIndex(name)
	m.remote(g, func(s *service) {
		s.target.text = node
		m.update(g, func(v *member.Group) { v.Target = node })
	})
}

func (m *simMember) ReportFailure(name, target, why string) {
	g := groupIndex(name)
	m.remote(g, func(s *service) {
		if s.failure = fmt.Sprint(m.w.now, " ", why); s.target.text == target {
			s.target.text = ""
		}
		m.update(g, func(v *member.Group) { v.Failure, v.Target = s.failure, s.target.text })
	})
}

// offers returns the offers for a guest in the form of member.Group, without that of one node.
func (w *world) offers(g int, except *node) (text string) {
	for i, offer := range w.groups[g].offers[:len(w.nodes)] {
		if n := &w.nodes[i]; n != except && n.present && offer != "" {
			text += n.name + " " + offer + "\n"
		}
	}
	return text
}

// guestWorld returns a calm cluster whose groups are guests. settings are further lines of its table.
func guestWorld(t *testing.T, seed uint64, nodes, guests int, settings string) *world {
	w := newWorld(seed)
	if *story {
		w.story = func(line string) { fmt.Println(line) }
	}
	w.nodes, w.groups, w.after, w.fault = make([]node, nodes), make([]service, guests), nil, 1000*day
	w.sought = []string{"spins", "flaps", "hangs"}
	for g := range w.groups {
		w.groups[g] = newService()
		settings += fmt.Sprintf(":::guest:g%d=/srv/g%[1]d.xml\n", g)
	}
	for i := range w.nodes {
		n := &w.nodes[i]
		*n = node{machine: machine{w: w, n: n}, i: i, name: nodeNames[i], bootAt: w.now + w.between(1, 10)}
		w.connect(n, true)
		w.install(i, settings)
	}
	w.pass(t, 3*time.Minute)
	return w
}

func (w *world) install(i int, text string) {
	table, findings := cltab.Parse("cltab", text)
	if len(findings) > 0 {
		panic(findings)
	}
	if w.nodes[i].file = (source{table, text}); w.nodes[i].daemon != nil {
		w.nodes[i].daemon.reread()
	}
}

// pass lets time pass after an event.
func (w *world) pass(t *testing.T, length time.Duration) {
	t.Helper()
	w.noteEvent()
	for until := w.now + length; w.now < until; w.now += time.Second {
		w.calm = 0
		w.step()
	}
	if w.found != nil {
		t.Fatalf("%s: %s", w.found.kind, w.found.text)
	}
}

// migrate types clinit move on a node.
func (w *world) migrate(i, g int, to string) error {
	d := w.nodes[i].daemon
	to, err := d.placement.Destination(groupNames[g], to, member.Group{Offers: w.offers(g, nil)}.OfferList())
	if err == nil {
		w.tell("* node%d: clinit move g%d %s", i, g, to)
		w.groups[g].target.text = to
		d.member.counts[g]++
		d.member.update(g, func(v *member.Group) { v.Target = to })
	}
	return err
}

// result waits on a node, as --wait does.
func (w *world) result(t *testing.T, i int, r await.Request) await.Result {
	t.Helper()
	wait := await.New(w.nodes[i].daemon.placement, r)
	for range 600 {
		if w.pass(t, time.Second); w.nodes[i].daemon != nil {
			if result := wait.Poll(); result != nil {
				return *result
			}
			w.nodes[i].daemon.woken = true // it may have asked for a survey
		}
	}
	t.Fatalf("the wait for %+v does not end", r)
	return await.Result{}
}

// expect checks after some minutes that g0 and its lease are on a node, and how often it has booted.
func (w *world) expect(t *testing.T, at, boots int) {
	t.Helper()
	w.pass(t, 5*time.Minute)
	if s := &w.groups[0]; w.host(0) != at || at >= 0 && s.lease.node != at || s.boots != boots {
		t.Fatalf("the guest is on node %d with its lease on %d after %d boots, want node %d after %d", w.host(0), s.lease.node, s.boots, at, boots)
	}
}

func (w *world) byHand(g, to int) {
	w.tell("* virsh migrate g%d to node%d", g, to)
	w.nodes[w.host(g)].has[g].qemu, w.nodes[to].has[g].qemu = false, true
}

func (w *world) drain(i int, level string) {
	for at := range w.nodes {
		if w.runCommand(at, maxGroups+i, "drain "+nodeNames[i]+": "+level, setTo(level)) {
			return
		}
	}
}

// TestGuest plays each story on several seeds. The guest begins on node0.
func TestGuest(t *testing.T) {
	moved := await.Request{Goal: await.Moved, Group: "g0", Node: "node0"}
	drained := await.Request{Goal: await.Drained, Node: "node0"}
	run := await.Request{Goal: await.AtLevel, Group: "g0", Level: cltab.GuestLevel}
	refused := func(t *testing.T, r await.Result, text string) {
		t.Helper()
		if r.Refusal != await.NotMigrated || !strings.Contains(r.Why, text) {
			t.Fatalf("the wait ends with %+v, want %q", r, text)
		}
	}
	move := func(t *testing.T, w *world, to string) {
		t.Helper()
		if err := w.migrate(2, 0, to); err != nil {
			t.Fatal(err)
		}
	}
	migrating := func(t *testing.T, w *world) {
		for w.nodes[0].daemon.engine.MigrationTarget("g0") == "" {
			w.pass(t, time.Second)
		}
		for _, p := range w.nodes[0].procs {
			if p.command == cltab.GuestMigrate {
				p.ends = w.now + 200*time.Second
			}
		}
	}
	for name, story := range map[string]func(*testing.T, *world){
		"move": func(t *testing.T, w *world) {
			move(t, w, "node2")
			if r := w.result(t, 2, moved); r != (await.Result{State: group.Done, Node: "node2"}) {
				t.Fatalf("%+v", r)
			}
			w.expect(t, 2, 1)
			move(t, w, "")
			w.expect(t, 0, 1)
		},
		"a failed move, and the next one": func(t *testing.T, w *world) {
			w.groups[0].broken = true
			for range 2 {
				move(t, w, "node1")
				refused(t, w.result(t, 2, moved), "stays on node0: the migration to node1 failed: no route to host")
			}
			w.groups[0].broken = false
			w.expect(t, 0, 1)
			move(t, w, "node1")
			w.expect(t, 1, 1)
		},
		"drain": func(t *testing.T, w *world) {
			w.groups[0].broken = true
			w.drain(0, yes)
			refused(t, w.result(t, 1, drained), "the migration to node2 failed")
			w.groups[0].broken = false
			if r := w.result(t, 0, drained); r.Refusal != 0 {
				t.Fatalf("%+v", r)
			}
			w.expect(t, 1, 1)
		},
		"drain, and no node accepts it": func(t *testing.T, w *world) {
			w.nodes[1].noHook = true
			w.install(2, "web:a:run,:once:helper\n")
			w.pass(t, time.Minute)
			if err := w.migrate(0, 0, "node2"); err == nil || !strings.Contains(err.Error(), "does not know the guest") {
				t.Fatal(err)
			}
			w.drain(0, yes)
			refused(t, w.result(t, 0, drained), "node node1 does not accept it: it needs o2cb_ctl libvirt enable")
			w.expect(t, 0, 1)
		},
		"by hand": func(t *testing.T, w *world) {
			w.byHand(0, 2)
			w.expect(t, 2, 1)
		},
		"by hand to a drained node": func(t *testing.T, w *world) {
			w.drain(2, yes)
			w.byHand(0, 2)
			w.expect(t, 0, 1)
		},
		"by hand, and stop at once": func(t *testing.T, w *world) {
			w.byHand(0, 2)
			w.runCommand(0, 0, "g0 stop", setTo(group.StopLevel))
			if r := w.result(t, 0, await.Request{Goal: await.AtLevel, Group: "g0", Level: group.StopLevel}); r.State != group.Done || w.host(0) >= 0 {
				t.Fatalf("%+v, and the guest is on node %d", r, w.host(0))
			}
		},
		"by hand to a host without clinit, which dies": func(t *testing.T, w *world) {
			w.killDaemon(&w.nodes[2], day)
			w.byHand(0, 2)
			if w.pass(t, 5*time.Minute); w.host(0) != 2 || w.groups[0].lease.node != 0 {
				t.Fatalf("the guest is on node %d, its lease on %d", w.host(0), w.groups[0].lease.node)
			}
			for waiter := range 2 {
				if r := w.result(t, waiter, run); r.State != group.Failed || !strings.Contains(r.Why, "the guest runs on node2") {
					t.Fatalf("the wait on node%d ends with %+v", waiter, r)
				}
			}
			w.powerOff(2, "a power cut", day)
			w.pass(t, 2*time.Minute)
			w.expect(t, max(w.host(0), 0), 2)
		},
		"its host's daemon starts a little later than the others": func(t *testing.T, w *world) {
			for round := range seeds.Count(4, 40) { // in some of them, the wait polls while the lease passes to that host
				waiter := round % 2
				w.killDaemon(&w.nodes[2], time.Minute)
				w.pass(t, 30*time.Second)
				w.byHand(0, 2)
				w.pass(t, 15*time.Second)
				if r := w.result(t, waiter, run); r != (await.Result{State: group.Done, Node: "node2"}) {
					t.Fatalf("the wait on node%d ends with %+v", waiter, r)
				}
				w.byHand(0, 0)
				w.expect(t, 0, 1)
			}
		},
		"by hand to a host without the hook": func(t *testing.T, w *world) {
			w.nodes[2].noHook = true
			w.byHand(0, 2)
			w.expect(t, 2, 1)
		},
		"started by hand while it is stopped": func(t *testing.T, w *world) {
			stop := await.Request{Goal: await.AtLevel, Group: "g0", Level: group.StopLevel}
			runs := func(want bool) {
				t.Helper()
				for i := range w.nodes {
					if w.nodes[i].daemon.placement.GuestRuns("g0") != want {
						t.Fatalf("GuestRuns on node%d is not %v", i, want)
					}
				}
			}
			runs(true)
			w.killDaemon(&w.nodes[0], time.Second)
			for w.nodes[0].daemon == nil {
				w.pass(t, time.Second)
			}
			if !w.nodes[0].daemon.placement.GuestRuns("g0") {
				t.Fatal("a new daemon would accept a table without the guest")
			}
			w.pass(t, time.Minute)
			w.runCommand(0, 0, "g0 stop", setTo(group.StopLevel))
			w.expect(t, -1, 1)
			for _, at := range []int{0, 2} {
				w.nodes[0].has[0].qemu, w.nodes[at].has[0].qemu = false, true
				w.drain(at, yes)
				w.pass(t, time.Minute)
				runs(false)
				if r := w.result(t, 1, stop); r.State != group.Failed || !strings.Contains(r.Why, "by hand on "+nodeNames[at]) {
					t.Fatalf("the wait for the stop ends with %+v", r)
				}
				if r := w.result(t, at, await.Request{Goal: await.Drained, Node: nodeNames[at]}); r.Refusal != await.Stuck {
					t.Fatalf("the wait for the drain ends with %+v", r)
				}
				w.drain(at, "no")
				w.pass(t, time.Minute)
			}
			w.runCommand(0, 0, "g0 run", setTo(cltab.GuestLevel))
			w.expect(t, 2, 1)
		},
		"its check cannot run": func(t *testing.T, w *world) {
			w.groups[0].blind = true
			w.expect(t, 0, 1)
		},
		"a second move names another node": func(t *testing.T, w *world) {
			move(t, w, "node1")
			migrating(t, w)
			move(t, w, "node2")
			w.expect(t, 2, 1)
		},
		"shut down from inside": func(t *testing.T, w *world) {
			w.nodes[0].has[0].qemu = false
			w.expect(t, 0, 2)
		},
		"the source dies in a migration": func(t *testing.T, w *world) {
			move(t, w, "node2")
			migrating(t, w)
			w.powerOff(0, "a power cut", day)
			w.expect(t, 2, 2)
		},
		"the destination dies in a migration": func(t *testing.T, w *world) {
			move(t, w, "node1")
			migrating(t, w)
			w.powerOff(1, "a power cut", day)
			refused(t, w.result(t, 2, moved), "clinit on node1 has left the cluster")
			w.expect(t, 0, 1)
		},
		"a move back cancels": func(t *testing.T, w *world) {
			move(t, w, "node1")
			migrating(t, w)
			move(t, w, "node0")
			w.expect(t, 0, 1)
		},
		"the daemon is killed in a migration": func(t *testing.T, w *world) {
			move(t, w, "node1")
			migrating(t, w)
			w.killDaemon(&w.nodes[0], w.between(1, 250))
			w.expect(t, 1, 1)
		},
		"the daemon loses its state": func(t *testing.T, w *world) {
			w.killDaemon(&w.nodes[0], time.Second)
			w.nodes[0].state = nil
			w.expect(t, 0, 1)
		},
		"the daemon ends": func(t *testing.T, w *world) {
			w.nodes[0].daemon.halt(false)
			w.expect(t, 1, 1)
		},
		"the daemon ends, and the migration fails": func(t *testing.T, w *world) {
			w.groups[0].broken = true
			w.nodes[0].daemon.halt(false)
			if w.pass(t, 5*time.Minute); w.groups[0].boots != 2 || w.host(0) != w.groups[0].lease.node {
				t.Fatalf("%d boots", w.groups[0].boots)
			}
		},
		"it is frozen, and the service is stopped": func(t *testing.T, w *world) {
			w.runCommand(0, 0, "freeze g0", func(x *decide.DesiredState) { x.Frozen = true })
			w.pass(t, 5*time.Second)
			w.nodes[0].daemon.halt(true)
			w.expect(t, 0, 1)
		},
		"it is frozen, and its host shuts down": func(t *testing.T, w *world) {
			w.runCommand(0, 0, "freeze g0", func(x *decide.DesiredState) { x.Frozen = true })
			w.pass(t, 5*time.Second)
			w.nodes[0].daemon.halt(false)
			if w.expect(t, 1, 1); w.groups[0].status.Status != "run DONE" {
				t.Fatalf("its new host says %q", w.groups[0].status.Status)
			}
		},
		"it is frozen in a migration": func(t *testing.T, w *world) {
			move(t, w, "node1")
			migrating(t, w)
			w.runCommand(0, 0, "freeze g0", func(x *decide.DesiredState) { x.Frozen = true })
			w.expect(t, 0, 1)
		},
		"the cluster is halted": func(t *testing.T, w *world) {
			w.runCommand(1, haltState, "halt", setTo(yes))
			w.expect(t, -1, 1)
		},
		"its options change": func(t *testing.T, w *world) {
			w.install(0, ":::guest:g0=--stop-timeout=1m /srv/other.xml\n")
			w.expect(t, 0, 1)
		},
		"no host has the hook": func(t *testing.T, w *world) {
			w.nodes[1].noHook, w.nodes[2].noHook = true, true
			w.powerOff(0, "a power cut", day)
			w.expect(t, -1, 1)
			w.nodes[2].noHook = false
			w.expect(t, 2, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(seeds.Count(1, 5)) {
				w := guestWorld(t, seed, 3, 1, ":::prefer:g0=node0,node1\n")
				w.byHand(0, 0) // a slow poll can let another node come first
				w.expect(t, 0, 1)
				story(t, w)
			}
		})
	}
}

// TestGuestsKeepRunning types commands, migrates by hand and kills daemons at random moments. No guest may ever reboot, and
// at the end each has its lease on its host.
func TestGuestsKeepRunning(t *testing.T) {
	first, last := seedRange(5, 50)
	for seed := first; seed <= last; seed++ {
		w := guestWorld(t, seed, 2+int(seed%3), 1+int(seed/3%4), []string{"", ":::prefer:g0=node1\n:::failback:g0=yes\n"}[seed%2])
		for range 30 {
			i, other, g := w.rng.IntN(len(w.nodes)), w.rng.IntN(len(w.nodes)), w.rng.IntN(len(w.groups))
			switch n, r := &w.nodes[i], w.rng.IntN(9); {
			case r < 2 && n.joined() && n.daemon.placement.Migrates(groupNames[g]):
				_ = w.migrate(i, g, []string{"", nodeNames[other]}[r]) // a refusal changes nothing
			case r == 2 && w.host(g) != i && (n.daemon == nil || !n.daemon.here(g).Ending): // a stop line there would shut it down
				w.byHand(g, i)
			case r == 3:
				w.drain(i, yes)
			case r == 4, r == 5:
				w.drain(i, "no")
			case r == 6:
				w.killDaemon(n, w.between(1, 60))
			case r == 7:
				w.groups[g].broken = w.oneIn(2)
			case r == 8 && n.daemon != nil:
				n.daemon.doomed = w.between(1, 20)
			}
			w.pass(t, w.between(1, []int{5, 60, 200}[w.rng.IntN(3)]))
		}
		for i := range w.nodes {
			w.drain(i, "no")
		}
		w.pass(t, 10*time.Minute)
		for g := range w.groups {
			if s := &w.groups[g]; s.boots != 1 || w.host(g) != s.lease.node || s.status.Status != "run DONE" {
				t.Errorf("seed %d: g%d has booted %d times, and runs on node %d; node %d says %q", seed, g, s.boots, w.host(g), s.lease.node, s.status.Status)
			}
		}
	}
}

// TestGuestsTogether: a guest migrates after the one that it runs with, and at most two guests leave a node at a time.
func TestGuestsTogether(t *testing.T) {
	for seed := range uint64(seeds.Count(2, 20)) {
		w := guestWorld(t, seed, 3, 4, ":::with:g1=g0\n:::prefer:g0=node0\n:::prefer:g2=node0\n:::prefer:g3=node0\n")
		if seed%2 == 0 {
			w.drain(0, yes)
		} else {
			w.nodes[0].daemon.halt(false)
		}
		for range 400 {
			w.pass(t, time.Second)
			if migrations := slices.DeleteFunc(slices.Clone(w.nodes[0].procs), func(p *proc) bool { return p.command != cltab.GuestMigrate }); len(migrations) > 2 {
				t.Fatalf("seed %d: %d migrations at a time", seed, len(migrations))
			}
		}
		for g := range w.groups {
			if s := &w.groups[g]; s.boots != 1 || w.host(g) < 1 || w.host(g) != s.lease.node || w.host(0) != w.host(1) {
				t.Errorf("seed %d: g%d has booted %d times, and runs on node %d with its lease on %d", seed, g, s.boots, w.host(g), s.lease.node)
			}
		}
	}
}

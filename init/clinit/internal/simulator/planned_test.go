// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/await"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// admin does planned work on a cluster without faults, and forgets steps.
type admin struct {
	*world
	t     *testing.T
	table string
	edits int
	did   map[string]int
}

// localGroup runs on every node. The others are groups of the cluster.
const localGroup = 3

func newAdmin(t *testing.T, seed uint64, nodes int, settings string) *admin {
	w := newWorld(seed)
	w.after, w.witness = nil, false
	w.nodes, w.groups = make([]node, nodes), make([]service, localGroup+1)
	if *story {
		w.story = func(line string) { fmt.Println(line) }
	}
	a := &admin{world: w, t: t, did: make(map[string]int)}
	for g := range w.groups {
		w.groups[g] = newService()
		w.groups[g].local = g == localGroup
		a.table += fmt.Sprintf(groupLines+":::boot:%[1]s=run\n", groupNames[g], "server")
	}
	a.table = strings.Replace(a.table, ":::cluster:g3\n", ":::local:g3\n:::check:g3=answers\n", 1) + settings
	for i := range w.nodes {
		n := &w.nodes[i]
		*n = node{machine: machine{w: w, n: n}, i: i, name: nodeNames[i], bootAt: w.now + w.between(1, 10)}
		w.connect(n, true)
		w.install(i, a.table)
	}
	w.pass(t, 5*time.Minute)
	return a
}

// longestMove is how long the stops and starts of a chain of groups can take in this world.
const longestMove = 150 * time.Second

// settle lets time pass, and checks that every group runs.
func (a *admin) settle(after string) {
	a.t.Helper()
	a.pass(a.t, longestMove)
	a.expectAll(after)
}

func (a *admin) expectAll(after string) {
	a.t.Helper()
	for g := range localGroup {
		if a.runs(g) < 0 {
			a.t.Fatalf("after %s, g%d runs nowhere", after, g)
		}
	}
}

// starts returns where and since when the server of each group runs.
func (a *admin) starts() (all [localGroup + 1]string) {
	for g := range a.groups {
		for i := range a.nodes {
			if a.nodes[i].alive(g) {
				all[g] += fmt.Sprintf("node%d since %v ", i, a.nodes[i].has[g].since)
			}
		}
	}
	return all
}

func (a *admin) drained() (nodes []string) {
	for i := range a.nodes {
		if a.desired[maxGroups+i].Level == yes {
			nodes = append(nodes, nodeNames[i])
		}
	}
	return nodes
}

// drainSafely is clinit drain --safe. It reports whether the node was drained.
func (a *admin) drainSafely(at, i int) bool {
	a.t.Helper()
	moving, err := a.nodes[at].daemon.placement.MayDrain(nodeNames[i], a.drained())
	if err != nil {
		a.tell("* the drain of node%d is refused: %v", i, err)
		a.did["refused drains"]++
		return false
	}
	a.runCommand(at, maxGroups+i, "drain --safe "+nodeNames[i], setTo(yes))
	if r := a.result(a.t, at, await.Request{Goal: await.Evacuated, Node: nodeNames[i], Groups: moving}); r != (await.Result{}) {
		a.t.Fatalf("the drain of node%d ends with %+v", i, r)
	}
	a.expectAll("a drain")
	for g := range localGroup {
		if a.runs(g) == i {
			a.t.Fatalf("g%d is still on the drained node%d", g, i)
		}
	}
	a.did["drains"]++
	return true
}

// moveTo is clinit --wait move. It reports whether that was accepted.
func (a *admin) moveTo(at, g, to int) bool {
	a.t.Helper()
	p, from := a.nodes[at].daemon.placement, a.runs(g)
	if from == to || a.desired[maxGroups+to].Level == yes || p.MayMove(groupNames[g], nodeNames[to]) != nil {
		return false
	}
	a.tell("* node%d: clinit move g%d node%d", at, g, to)
	a.requestMove(at, g, to)
	if r := a.result(a.t, at, await.Request{Goal: await.Moved, Group: groupNames[g], Node: nodeNames[from]}); r != (await.Result{State: group.Done, Node: nodeNames[to]}) {
		a.t.Fatalf("the move of g%d to node%d ends with %+v", g, to, r)
	}
	return true
}

// undrainBack is clinit undrain --back.
func (a *admin) undrainBack(at, i int) {
	a.t.Helper()
	a.runCommand(at, maxGroups+i, "undrain --back "+nodeNames[i], setTo("no"))
	wait := await.New(a.nodes[at].daemon.placement, await.Request{Goal: await.Returned, Node: nodeNames[i]})
	r := wait.Poll()
	for ; r == nil; r = wait.Poll() {
		a.pass(a.t, time.Second)
	}
	if r.Refusal != 0 {
		a.t.Fatalf("the wait for node%d ends with %+v", i, r)
	}
	for _, name := range wait.Groups {
		a.moveTo(at, groupIndex(name), i)
		a.settle("a move back")
		a.did["returns"]++
	}
}

func (a *admin) reboot(i int) {
	a.nodes[i].daemon.halt(false)
	for a.nodes[i].daemon != nil {
		a.pass(a.t, time.Second)
	}
	a.powerOff(i, "* a reboot", 30*time.Second)
	a.settle("a reboot")
}

// patch drains and reboots a node. Unless the administrator forgets the undrain, its groups are back afterwards.
func (a *admin) patch(at, i int, forgets bool) {
	var before [localGroup]int
	for g := range before {
		before[g] = a.runs(g)
	}
	if !a.drainSafely(at, i) {
		return
	}
	if a.reboot(i); forgets {
		return
	}
	a.undrainBack(at, i)
	a.settle("an undrain")
	for g, was := range before {
		if was == i && a.runs(g) != i {
			a.t.Fatalf("g%d has not come back to node%d", g, i)
		}
	}
}

// freezeAll is clinit freeze --all, or thaw.
func (a *admin) freezeAll(at int, frozen bool) {
	for k := range maxGroups + len(a.nodes) {
		if k < localGroup || k >= maxGroups {
			a.runCommand(at, k, fmt.Sprint("freeze wish ", k, frozen), func(x *decide.DesiredState) { x.Frozen = frozen })
		}
	}
	a.pass(a.t, 5*time.Second)
}

// maintain edits all lines and stops daemons in maintenance mode. No process may end before the thaw, and all afterwards.
func (a *admin) maintain(at int) {
	a.freezeAll(at, true)
	before := a.starts()
	a.edits++
	edited := strings.ReplaceAll(a.table, ":server:", fmt.Sprintf(":server%d:", a.edits))
	for range 4 {
		i := a.rng.IntN(len(a.nodes))
		if d := a.nodes[i].daemon; a.oneIn(2) && d != nil {
			a.tell("* node%d: systemctl stop clinit", i)
			if d.halt(true); a.oneIn(3) {
				d.doomed = a.between(1, 20)
			}
		} else {
			a.install(i, edited)
		}
		a.pass(a.t, a.between(1, 100))
	}
	for i := range a.nodes {
		a.install(i, edited)
	}
	if a.pass(a.t, 15*time.Minute); a.starts() != before {
		a.t.Fatalf("in maintenance mode the servers have changed from %q to %q", before, a.starts())
	}
	a.freezeAll(at, false)
	a.settle("a thaw")
	for g, now := range a.starts() {
		if now == before[g] {
			a.t.Fatalf("g%d has not followed its new line at the thaw", g)
		}
	}
	a.did["maintenances"]++
}

// stopLocal stops the local group of a node, or breaks it. A group that needs it has to move if another node is ready.
func (a *admin) stopLocal(i int) {
	n := &a.nodes[i]
	_, stranded := n.daemon.placement.MayDrain(n.name, a.drained())
	if a.oneIn(2) {
		a.tell("* node%d: clinit g3 stop", i)
		n.daemon.engine.RequestLevel("g3", group.StopLevel)
		n.daemon.woken = true
	} else {
		a.tell("* g3 does not work on node%d", i)
		n.ailments[localGroup].wrong = brokenServer{is: true, lasting: true}
	}
	if a.pass(a.t, 2*longestMove); stranded == nil {
		a.expectAll("the failure of a local group")
		if a.runs(0) == i {
			a.t.Fatalf("g0 stays on node%d without the local group", i)
		}
		if at := (i + 1) % len(a.nodes); a.moveTo(at, 0, i) {
			a.t.Fatalf("g0 was moved to node%d without the local group", i)
		}
		a.did["failed local groups"]++
	}
	n.ailments[localGroup].wrong, n.ailments[localGroup].unwell = brokenServer{}, a.now
	n.daemon.engine.RequestLevel("g3", "run")
	n.daemon.woken = true
	a.pass(a.t, healed)
	a.settle("the repair of a local group")
}

// TestPlannedWork: no drain, move, reboot or maintenance that clinit accepts leaves a group without a node.
func TestPlannedWork(t *testing.T) {
	settings := []string{
		":::after:g0=g3\n",
		":::with:g0=g3\n:::with:g1=g0\n:::after:g2=g0\n",
		":::after:g1=g3\n:::with:g1=g0\n:::conflicts:g0,g2\n",
		":::after:g0=g3\n:::only:g1=node0,node1\n:::prefer:g2=node1\n",
	}
	first, last := seedRange(len(settings), 12)
	did := make(map[string]int)
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			a := newAdmin(t, seed, 2+int(seed%3), settings[seed%4])
			a.did = did
			for range 12 {
				at, i := a.rng.IntN(len(a.nodes)), a.rng.IntN(len(a.nodes))
				switch r := a.rng.IntN(8); r {
				case 0, 1, 2:
					a.patch(at, i, r == 0)
				case 3:
					a.runCommand(at, maxGroups+i, "undrain "+nodeNames[i], setTo("no"))
				case 4, 5:
					a.moveTo(at, a.rng.IntN(localGroup), i)
				case 6:
					a.maintain(at)
				case 7:
					a.stopLocal(i)
				}
				a.settle("a command")
			}
		})
	}
	if t.Log(did); last-first >= 10 && !t.Failed() && len(did) < 5 {
		t.Errorf("some situations never arose: %v", did)
	}
}

// TestSpread: the groups of a node that is drained or dies go to the nodes with the fewest, and no other group moves.
func TestSpread(t *testing.T) {
	even, tries := 0, seeds.Count(12, 20)
	for seed := range uint64(tries) {
		a := newAdmin(t, seed, 4, "")
		for g := range localGroup {
			a.moveTo(0, g, g/2)
			a.settle("a move")
		}
		before := a.starts()[2]
		if seed%2 == 0 {
			a.drainSafely(1, 0)
		} else {
			a.powerOff(0, "* power", day)
			a.settle("a power cut")
		}
		if a.starts()[2] != before {
			t.Fatalf("seed %d: g2 was restarted", seed)
		}
		if slices.Equal(slices.Sorted(slices.Values([]int{a.runs(0), a.runs(1)})), []int{2, 3}) {
			even++
		}
	}
	// Polls and calls are often a second late in this world, and no node waits for more than two. Chance alone spreads 2 of 9.
	if t.Logf("%d of %d are even", even, tries); even < tries*3/4 {
		t.Error("the groups do not spread")
	}
}

// setRunFull fills /run on a node or makes room there, and lets the other nodes learn of it.
func (a *admin) setRunFull(i int, full bool) {
	m := a.nodes[i].daemon.member
	m.view.RunIsFull = full
	m.publish()
	a.pass(a.t, 5*time.Second)
}

// TestFullRunComesLast: the preferred node gets no group while its /run is full, unless no other node is left.
func TestFullRunComesLast(t *testing.T) {
	for seed := range uint64(seeds.Count(2, 10)) {
		a := newAdmin(t, seed, 3, ":::prefer:g0=node0\n:::failback:g0=yes\n")
		a.moveTo(0, 0, 0)
		a.settle("a move")
		a.setRunFull(0, true)
		a.drainSafely(0, 0)
		before := a.starts()
		a.runCommand(0, maxGroups, "undrain --back", setTo("no"))
		if r := a.result(t, 0, await.Request{Goal: await.Returned, Node: "node0"}); !strings.Contains(r.Why, "/run is full on node0") {
			t.Fatalf("seed %d: the move back ends with %+v", seed, r)
		}
		if a.settle("an undrain"); a.starts() != before {
			t.Fatalf("seed %d: a failback has changed %q to %q", seed, before, a.starts())
		}
		a.setRunFull(0, false)
		a.settle("a repair") // soon after the node has joined, a failback follows
		if a.undrainBack(0, 0); a.runs(0) != 0 {
			t.Fatalf("seed %d: with room, g0 stays on node%d", seed, a.runs(0))
		}

		a.setRunFull(0, true)
		a.moveTo(0, 0, 1)
		a.settle("a move")
		if a.drainSafely(0, 1); a.runs(0) != 2 {
			t.Fatalf("seed %d: the drain has moved g0 to node%d", seed, a.runs(0))
		}
		if a.drainSafely(0, 2) {
			t.Fatalf("seed %d: the last node with room was drained", seed)
		}
		a.powerOff(2, "* power", day)
		a.settle("a power cut")
	}
}

// TestLeaseOfKeptGroup: a daemon that only stops a kept group releases its lease, although a slow poll has not found the owner.
func TestLeaseOfKeptGroup(t *testing.T) {
	a := newAdmin(t, 1, 2, "")
	a.freezeAll(0, true)
	n := &a.nodes[a.runs(0)]
	for n.daemon.halt(true); n.daemon != nil; {
		a.pass(t, time.Second)
	}
	a.startDaemon(n)
	n.daemon.halt(false)
	n.daemon.member.update(0, func(g *member.Group) { g.Known, g.HolderUnknown = true, true })
	if n.daemon.placement.Reconcile(); !n.daemon.placement.Records()["g0"].Owned {
		t.Error("the daemon has forgotten that the lease is this node's")
	}
}

// TestKeptGroupHoldsAStop: the daemon ends although the stop of a group waits for a frozen one.
func TestKeptGroupHoldsAStop(t *testing.T) {
	a := newAdmin(t, 1, 2, ":::with:g1=g0\n:::after:g1=g0\n")
	at := a.runs(0)
	a.runCommand(at, 1, "freeze g1", func(x *decide.DesiredState) { x.Frozen = true })
	a.pass(t, 5*time.Second)
	a.runCommand(at, haltState, "halt", setTo(yes))
	a.pass(t, time.Minute)
	d := a.nodes[at].daemon
	d.halt(true)
	if a.pass(t, 3*time.Minute); a.nodes[at].daemon == d || a.runs(0) != at || a.runs(1) != at {
		t.Errorf("the daemon has not ended, or has stopped a group: %q", a.starts())
	}
}

// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/await"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/init/clinit/internal/watch"
)

// startBar is a reason for which g0, or g1 that runs with it, may not start on a node.
type startBar struct {
	settings   string
	begin, end func(a *admin, i int) // end follows the advice
	advice     string                // a pattern that each refusal matches

	everywhere bool // it concerns all nodes
	onOwner    bool // a working group stays on a node that has it, but would not start there again
	byMember   bool // package member refuses a move to that node
}

func (a *admin) changeView(i int, change func(*member.View)) {
	m := a.nodes[i].daemon.member
	change(&m.view)
	m.publish()
}

func (a *admin) inLoop(i int, do func(*daemon)) {
	d := a.nodes[i].daemon
	d.post(func() { do(d); d.change() })
}

// failedOn restarts a daemon with the record of a group that has just failed there.
func failedOn(name string, barred bool) func(*admin, int) {
	return func(a *admin, i int) {
		n := &a.nodes[i]
		r := n.daemon.saved[name]
		r.Memory.Failed, r.Memory.Barred, r.Memory.Failures = true, barred, []time.Duration{a.now - n.upAt}
		n.daemon.saved[name] = r
		a.killDaemon(n, time.Second)
	}
}

func faultOn(kind watch.Kind) func(*admin, int) {
	return func(a *admin, i int) {
		s := watch.State{VolumeFaults: map[string][]watch.Fault{}, LinkFaults: map[string][]watch.Fault{}}
		if kind == watch.Covered {
			s.VolumeFaults["g0"] = []watch.Fault{{Kind: kind, Subject: "/srv"}}
		} else if kind != 0 {
			s.LinkFaults["g0"] = []watch.Fault{{Kind: kind, Subject: "eth0"}}
		}
		a.inLoop(i, func(d *daemon) { d.placement.SetMachine(s) })
	}
}

func startBars() map[string]startBar {
	reboot := func(a *admin, i int) {
		a.powerOff(i, "* a reboot", 30*time.Second)
		a.pass(a.t, longestMove)
	}
	command := func(k int, change func(*decide.DesiredState)) func(*admin, int) {
		return func(a *admin, _ int) { a.runCommand(0, k, "a command", change) }
	}
	freeze := func(is bool) func(*admin, int) { return command(0, func(x *decide.DesiredState) { x.Frozen = is }) }
	clearGroup := func(g int) func(*admin, int) { return func(a *admin, i int) { a.clear(i, g) } }
	local := func(level string) func(*admin, int) {
		return func(a *admin, i int) { a.inLoop(i, func(d *daemon) { d.engine.RequestLevel("g3", level) }) }
	}
	split := func(nodes ...string) func(*admin, int) {
		return func(a *admin, _ int) {
			for i := range a.nodes {
				a.changeView(i, func(v *member.View) { v.Split = nodes })
			}
		}
	}
	leaseError := func(text string) func(*admin, int) {
		return func(a *admin, i int) {
			a.nodes[i].daemon.member.update(0, func(g *member.Group) { g.AcquireError = text })
		}
	}
	restoreTable := func(a *admin, _ int) { a.install(0, a.table); a.install(1, a.table) }
	return map[string]startBar{
		"a start could crash the node": {advice: "reboot node", onOwner: true, end: reboot,
			begin: func(a *admin, i int) { a.changeView(i, func(v *member.View) { v.Hazard = "old socket" }) }},
		"a split domain":  {advice: "type:? clstat", everywhere: true, begin: split("node9"), end: split()},
		"frozen":          {advice: "clinit thaw g0", everywhere: true, byMember: true, begin: freeze(true), end: freeze(false)},
		"no lease":        {advice: "clstat --why g0", begin: leaseError("no memory"), end: leaseError("")},
		"barred":          {advice: "clinit clear g0", begin: failedOn("g0", true), end: clearGroup(0)},
		"a fresh failure": {advice: "clinit clear g0", begin: failedOn("g0", false), end: clearGroup(0)},
		"the end of a backoff": {advice: "clinit clear g0", end: clearGroup(0),
			begin: func(a *admin, i int) { failedOn("g0", false)(a, i); a.pass(a.t, 30*time.Second) }},
		"g1 is barred":    {advice: "clinit clear g1", begin: failedOn("g1", true), end: clearGroup(1)},
		"a dead link":     {advice: "ip link set eth0 up", begin: faultOn(watch.LinkDown), end: faultOn(0)},
		"a hidden volume": {advice: "unmount it", onOwner: true, begin: faultOn(watch.Covered), end: faultOn(0)},
		"drained": {advice: "clinit undrain node1", byMember: true,
			begin: command(maxGroups+1, setTo(yes)), end: command(maxGroups+1, setTo("no"))},
		"the daemon stops": {advice: "clform", end: reboot,
			begin: func(a *admin, i int) { a.inLoop(i, func(d *daemon) { d.placement.Shutdown(false) }) }},
		"no daemon": {advice: "start node1|node1 is not there",
			begin: func(a *admin, i int) { a.killDaemon(&a.nodes[i], day) },
			end:   func(a *admin, i int) { a.nodes[i].startsAt = a.now }},
		"a local group is down": {settings: ":::after:g0=g3\n", advice: "clinit start g3",
			begin: local(group.StopLevel), end: local("run")},
		"a table without the group": {advice: "clbuild", end: restoreTable,
			begin: func(a *admin, i int) { a.install(i, regexp.MustCompile(`(?m)^.*g1.*\n`).ReplaceAllString(a.table, "")) }},
		"another table that is not reported yet": {advice: "clbuild", end: restoreTable,
			begin: func(a *admin, i int) {
				a.omitsAllowed = true
				a.install(i, regexp.MustCompile(`(?m)^.*g1.*\n`).ReplaceAllString(a.table, ""))
			}},
		"the setting only": {advice: "setting .?only|clinit stop g0", end: restoreTable,
			begin: func(a *admin, _ int) {
				for i := range a.nodes {
					a.install(i, strings.Replace(a.table, ":::prefer:g0=node1", ":::only:g0=node0\n:::prefer:g0=node0", 1))
				}
			}},
		"a conflict of g1": {settings: ":::conflicts:g1,g2\n", advice: "stop that one|remove the setting conflicts",
			begin: command(2, setTo("run")), end: command(2, setTo(group.StopLevel))},
		"a stray unit": {settings: "g0:unit:run,:respawn:unit:g0.service\n", advice: "stop or remove it",
			begin: func(a *admin, i int) {
				has := &a.nodes[i].has[0]
				has.unit, has.immortal = systemdUnit{active: true, stray: true}, a.now+day
			},
			end: func(a *admin, i int) { a.nodes[i].has[0].unit.active, a.nodes[i].has[0].immortal = false, 0 }},
	}
}

// plannedActions stop g0 on node0 in order to start it again. Each returns the refusal, if there is one.
var plannedActions = map[string]func(*admin) error{
	"restart":              (*admin).tryRestart,
	"restart on that node": (*admin).tryRestart,
	"move":                 func(a *admin) error { return a.tryMove("") },
	"move to that node":    func(a *admin) error { return a.tryMove("node1") },
	"failback":             func(*admin) error { return nil },
	"drain --safe": func(a *admin) error {
		_, err := a.nodes[0].daemon.placement.MayDrain("node0", a.drained())
		if err == nil {
			a.runCommand(0, maxGroups, "drain", setTo(yes))
		}
		return err
	},
	"undrain --back": func(a *admin) error {
		if r := a.result(a.t, 0, await.Request{Goal: await.Returned, Node: "node1"}); r.Refusal != 0 {
			return errors.New(r.Why)
		}
		return a.tryMove("node1")
	},
}

func (a *admin) tryMove(node string) error {
	err := a.nodes[0].daemon.placement.MayMove("g0", node)
	if err == nil {
		a.requestMove(0, 0, nodeIndex(node))
	}
	return err
}

// tryRestart types the restart on the last node that has a daemon.
func (a *admin) tryRestart() error {
	at := 1
	if a.nodes[at].daemon == nil {
		at = 0
	}
	p, r := a.nodes[at].daemon.placement, restartWait
	r.ID = a.rng.Uint64()
	if err := p.RequestRestart(r.Group, r.ID); err != nil {
		return err
	}
	defer p.WithdrawRestart(r.ID)
	a.nodes[at].daemon.woken = true
	if result := a.result(a.t, at, r); result.Refusal != 0 {
		return errors.New(result.Why)
	}
	return nil
}

// afterDrain returns two nodes. g0 and g1 have left node1 for a drain, which is over. A failback has to wait for release.
func afterDrain(t *testing.T, settings string) (a *admin, release func()) {
	a = newAdmin(t, 1, 2, ":::with:g1=g0\n:::prefer:g0=node1\n"+settings)
	a.sought, a.comparesTables = []string{"twice", "spins"}, true
	a.runCommand(0, 2, "stop g2", setTo(group.StopLevel))
	a.pass(t, time.Minute)
	a.moveTo(0, 0, 1)
	a.runCommand(0, maxGroups+1, "drain node1", setTo(yes))
	a.pass(t, longestMove)
	setChecks := func(c placement.Checks) {
		if a.nodes[1].daemon != nil {
			a.inLoop(1, func(d *daemon) { d.placement.SetChecks(c) })
		}
		a.pass(t, 5*time.Second)
	}
	setChecks(placement.Checks{Pending: true})
	a.runCommand(0, maxGroups+1, "undrain node1", setTo("no"))
	if a.pass(t, 5*time.Second); a.runs(0) != 0 || a.runs(1) != 0 {
		t.Fatalf("the groups run on %q", a.starts())
	}
	return a, func() { setChecks(placement.Checks{}) }
}

// TestNoStopWithoutStart: no action stops a working group that could not start again, and the advice ends each refusal.
func TestNoStopWithoutStart(t *testing.T) {
	for reason, bar := range startBars() {
		for action, try := range plannedActions {
			barred, settings := 1, bar.settings
			switch {
			case action == "restart on that node" && !bar.onOwner, action == "move to that node" && bar.byMember:
				continue
			case reason == "frozen" && action != "restart" && action != "drain --safe" && action != "failback":
				continue // package member refuses each move
			case reason == "the setting only" && action == "failback":
				continue // no valid table prefers a node that may not run the group
			case reason == "drained" && action == "undrain --back":
				continue // that command ends the drain
			case action == "restart on that node":
				barred = 0
			case action == "failback":
				settings += ":::failback:g0=yes\n"
			}
			t.Run(reason+"/"+action, func(t *testing.T) {
				a, release := afterDrain(t, settings)
				before := a.starts()
				untouched := func() bool { now := a.starts(); return now[0] == before[0] && now[1] == before[1] }
				bar.begin(a, barred)
				a.pass(t, 15*time.Second)
				release()
				if action != "restart" || bar.everywhere { // a standby does not matter for a restart
					err := try(a)
					if action != "failback" && !regexp.MustCompile(bar.advice).MatchString(fmt.Sprint(err)) {
						t.Errorf("the refusal is: %v", err)
					}
					if a.pass(t, time.Minute); !untouched() {
						t.Fatalf("the groups ran on %q, and now on %q", before, a.starts())
					}
					bar.end(a, barred)
					a.pass(t, time.Minute)
				}
				if err := try(a); err != nil {
					t.Fatal(err)
				}
				a.pass(t, longestMove)
				moves := !strings.HasPrefix(action, "restart")
				if a.runs(0) < 0 || a.runs(1) != a.runs(0) || moves && a.runs(0) != 1 || untouched() {
					t.Errorf("the groups ran on %q, and now on %q", before, a.starts())
				}
			})
		}
	}
}

// A group that has failed may be restarted and moved, although it may not start again.
func TestFailedGroupIsNotProtected(t *testing.T) {
	for _, reason := range []string{"a start could crash the node", "a split domain"} {
		o := newOrdinary(t, 1, 2, withCheck)
		o.everywhere(groupFaults{wrong: failingCheck})
		o.pass(t, 8*time.Minute)
		for i := range o.nodes {
			startBars()[reason].begin(o.admin, i)
		}
		o.pass(t, 5*time.Second)
		at := o.runs(0)
		if err := errors.Join(o.nodes[at].daemon.placement.MayMove("g0", nodeNames[1-at]), o.tryRestart()); err != nil {
			t.Errorf("%s: %v", reason, err)
		}
	}
}

// A node that is not ready may try a group, unless the group could not return to its owner.
func TestMoveWithoutReturn(t *testing.T) {
	a, _ := afterDrain(t, "")
	lacks := placement.Checks{Obstacles: map[string]member.Obstacle{"g0": member.Unmounted("/srv", "node1")}}
	a.inLoop(1, func(d *daemon) { d.placement.SetChecks(lacks) })
	a.pass(t, 5*time.Second)
	if err := a.nodes[0].daemon.placement.MayMove("g0", "node1"); err != nil {
		t.Error(err)
	}
	startBars()["a start could crash the node"].begin(a, 0)
	a.pass(t, 5*time.Second)
	if err := a.tryMove("node1"); err == nil || !strings.Contains(err.Error(), "mount /srv") {
		t.Errorf("the refusal is: %v", err)
	}
}

// A move waits for the checks and the report of a daemon that has just started.
func TestMoveWaitsForNewDaemon(t *testing.T) {
	a, release := afterDrain(t, "")
	expect := func(what string, is func(*placement.UnreadyError) bool) {
		for _, node := range []string{"", "node1"} {
			if refusal, ok := errors.AsType[*placement.UnreadyError](a.tryMove(node)); !ok || !is(refusal) {
				t.Fatalf("%s, the move to %q ends with %v", what, node, refusal)
			}
		}
	}
	expect("before the checks", func(e *placement.UnreadyError) bool { return e.Unsure })
	release()
	a.changeView(0, func(v *member.View) { v.Reports = nil })
	a.nodes[0].daemon.placement.Reconcile()
	expect("before the report", func(e *placement.UnreadyError) bool { return e.Unreported })
}

// A failback outlasts a refusal on a node that has joined long ago. It ignores the groups that do not move with it.
func TestLateFailback(t *testing.T) {
	for settings, waits := range map[string]bool{"": false, ":::with:g2=g0\n": true} {
		a, release := afterDrain(t, ":::failback:g0=yes\n"+settings)
		a.runCommand(0, 2, "start g2", setTo("run"))
		a.pass(t, 15*time.Minute)
		a.install(1, regexp.MustCompile(`(?m)^.*g2.*\n`).ReplaceAllString(a.table, ""))
		a.pass(t, time.Minute)
		release()
		if a.pass(t, longestMove); waits != (a.runs(0) == 0) {
			t.Errorf("with %q, the groups run on %q", settings, a.starts())
		}
		if why := fmt.Sprintf("%+v", a.nodes[1].daemon.placed(0)); waits != strings.Contains(why, "the failback waits") {
			t.Errorf("with %q, node1 says %s", settings, why)
		}
		a.install(1, a.table)
		if a.pass(t, longestMove); a.runs(0) != 1 {
			t.Errorf("with %q and equal tables, the groups run on %q", settings, a.starts())
		}
	}
}

// The table can get a conflict while both groups run on one node.
func TestRestartWithConflict(t *testing.T) {
	a, _ := afterDrain(t, ":::only:g2=node0\n")
	a.runCommand(0, 2, "start g2", setTo("run"))
	a.settle("a start")
	a.install(0, a.table+":::conflicts:g0,g2\n")
	if err := a.tryRestart(); err == nil || !strings.Contains(err.Error(), "clinit stop g2") {
		t.Errorf("the refusal is: %v", err)
	}
}

// TestLeavingNamesTheConflict: the reason of a group that leaves stays complete until the group has left.
func TestLeavingNamesTheConflict(t *testing.T) {
	a, _ := afterDrain(t, ":::only:g2=node0\n")
	a.install(0, a.table+":::conflicts:g0,g2\n")
	var story strings.Builder
	a.story = func(line string) { fmt.Fprintln(&story, line) }
	a.runCommand(0, 2, "start g2", setTo("run"))
	a.pass(t, time.Minute)
	if !strings.Contains(story.String(), "g2 is leaving: the group conflicts with group g0,") {
		t.Errorf("node0 does not name the conflicting group:\n%s", &story)
	}
}

func TestRestartOfGuestWithoutHook(t *testing.T) {
	a := &admin{world: guestWorld(t, 1, 2, 1, ""), t: t}
	host := a.host(0)
	a.nodes[host].noHook = true
	if err := a.tryRestart(); err == nil || !strings.Contains(err.Error(), "o2cb_ctl libvirt enable") {
		t.Errorf("the refusal is: %v", err)
	}
	a.expect(t, host, 1)
}

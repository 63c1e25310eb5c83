// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/await"
	"github.com/o2cb-go/o2cb/internal/testutil/seeds"
)

// ordinary is a cluster in which only the service g0 has faults.
type ordinary struct {
	*admin
	home int                      // where g0 ran before the fault
	down [maxGroups]time.Duration // for how long each server has not run since
}

const (
	withCheck    = ":::check:g0=answers\n"
	withDatabase = "g0:db:run,:once:postgres\n" + withCheck
)

func newOrdinary(t *testing.T, seed uint64, nodes int, settings string) *ordinary {
	o := &ordinary{admin: newAdmin(t, seed, nodes, settings)}
	o.sought = []string{"twice", "leftover", "spins", "hangs", "barred"}
	o.home = o.runs(0)
	clear(o.counts)
	return o
}

// onClusters runs a story on clusters of these sizes.
func onClusters(t *testing.T, settings string, sizes []int, story func(*ordinary)) {
	for _, nodes := range sizes {
		for seed := range uint64(seeds.Count(1, 3)) {
			t.Run(fmt.Sprintf("%d nodes, seed %d", nodes, seed), func(t *testing.T) { story(newOrdinary(t, seed, nodes, settings)) })
		}
	}
}

func (o *ordinary) wait(length time.Duration) {
	o.t.Helper()
	for range length / time.Second {
		o.pass(o.t, time.Second)
		for g := range o.groups {
			if o.runs(g) < 0 {
				o.down[g] += time.Second
			}
		}
	}
}

func (o *ordinary) everywhere(faults groupFaults) {
	for i := range o.nodes {
		o.nodes[i].ailments[0] = faults
	}
}

func (o *ordinary) crash() {
	for _, p := range o.nodes[o.runs(0)].procs {
		if p.g == 0 && p.command == "server" {
			p.ends, p.status = o.now, 1
		}
	}
}

func (o *ordinary) started() int { return o.counts["starts of g0"] }

// unhealthy returns why a verdict would not be healthy, or "".
func (o *ordinary) unhealthy() string {
	for i := range o.nodes {
		d := o.nodes[i].daemon
		for g := range localGroup {
			level, state := d.placement.Status(d.here(g))
			_, blocked := d.placement.Standby(groupNames[g])
			works := level == "run" && state == group.Done && d.placement.Outcome(d.here(g)).Trouble == ""
			if !works || len(blocked) > 0 {
				return fmt.Sprintf("node%d sees g%d as %s %s, with the obstacles %v", i, g, level, state, blocked)
			}
		}
	}
	return ""
}

func (o *ordinary) expectHealthyAfter(length time.Duration) {
	o.t.Helper()
	o.wait(length)
	if why := o.unhealthy(); why != "" {
		o.t.Fatalf("after %v, %s", length, why)
	}
}

var (
	failingCheck = brokenServer{is: true, lasting: true}
	hangingCheck = brokenServer{is: true, lasting: true, hangs: true}
)

var dailyFaults = map[string]groupFaults{
	"an error page":             {wrong: failingCheck},
	"no answer":                 {wrong: hangingCheck},
	"an overload after a start": {goodFor: 20 * time.Second},
	"the server exits":          {exits: true},
	"all lines fail":            {sick: true},
	"a full volume":             {wrong: failingCheck, stopFails: true},
	"all lines and stops fail":  {sick: true, stopFails: true},
}

func (o *ordinary) strike(faults groupFaults) {
	o.nodes[o.home].ailments[0] = faults
	if faults.exits || faults.sick {
		o.crash()
	}
}

// Each fault that all nodes share ends in a healthy cluster without a command. Meanwhile a server that runs is left
// alone, apart from a restart and a try on each node.
func TestPassingFaults(t *testing.T) {
	for name, faults := range dailyFaults {
		for _, length := range []time.Duration{10 * time.Second, 10 * time.Minute} {
			t.Run(fmt.Sprint(name, " for ", length), func(t *testing.T) {
				onClusters(t, withCheck+":::after:g1=g0\n", []int{1, 2, 3}, func(o *ordinary) {
					o.everywhere(faults)
					o.strike(faults)
					o.wait(length)
					o.everywhere(groupFaults{})
					o.expectHealthyAfter(8 * time.Minute)
					o.t.Logf("%d starts, not running for %v, its follower for %v", o.started(), o.down[0], o.down[1])
					if faults.exits || faults.sick {
						return
					}
					most := len(o.nodes)
					if faults.goodFor != 0 { // it has worked on each node, so each tries a restart
						most *= 2
					}
					if o.started() > most {
						o.t.Errorf("%d starts, want at most %d", o.started(), most)
					}
				})
			})
		}
	}
}

// A lasting fault of one node ends on another one, however long a round of stop and start takes.
func TestLastingFaults(t *testing.T) {
	for name, faults := range dailyFaults {
		if faults.stopFails { // no group moves without a confirmed stop
			continue
		}
		for _, settings := range []string{withCheck, ":::check:g0=--start-period=3m answers\n:::restarts:g0=5/10m\n"} {
			t.Run(name, func(t *testing.T) {
				onClusters(t, settings, []int{2, 3}, func(o *ordinary) {
					o.strike(faults)
					o.expectHealthyAfter(35 * time.Minute)
					if o.runs(0) == o.home {
						o.t.Error("it has not moved")
					}
				})
			})
		}
	}
}

func TestShortOutageOfBackend(t *testing.T) {
	onClusters(t, withCheck, []int{2}, func(o *ordinary) {
		o.everywhere(groupFaults{exits: true})
		o.crash()
		o.wait(10 * time.Second)
		o.everywhere(groupFaults{})
		o.expectHealthyAfter(10 * time.Second)
		if o.runs(0) != o.home || o.down[0] > 15*time.Second {
			o.t.Errorf("it was down for %v, and went from node%d to node%d", o.down[0], o.home, o.runs(0))
		}
	})
}

// A check that never passes costs a few starts in a day. The group that is after it runs too.
func TestWrongCheckForADay(t *testing.T) {
	o := newOrdinary(t, 1, 2, withCheck+":::after:g1=g0\n")
	o.everywhere(groupFaults{wrong: failingCheck})
	o.wait(time.Duration(seeds.Count(3, 24)) * time.Hour)
	if o.started() > 7 || o.down[0] > 5*time.Minute || o.down[1] > 15*time.Minute {
		t.Errorf("%d starts, not running for %v, its follower for %v", o.started(), o.down[0], o.down[1])
	}
}

// The group has left a passing fault for a node on which it never works.
func TestBrokenStandby(t *testing.T) {
	for name, faults := range dailyFaults {
		if faults.stopFails {
			continue
		}
		t.Run(name, func(t *testing.T) {
			o := newOrdinary(t, 1, 2, withCheck)
			o.everywhere(faults)
			o.strike(faults)
			o.wait(8 * time.Minute)
			o.nodes[o.home].ailments[0] = groupFaults{}
			o.expectHealthyAfter(18 * time.Minute)
		})
	}
}

func TestRecoveryIsLeftAlone(t *testing.T) {
	crashes := map[string]func(*ordinary){
		"crash":     (*ordinary).crash,
		"power cut": func(o *ordinary) { o.powerOff(o.home, "a power cut", 90*time.Second) },
	}
	for settings, recovery := range map[string]time.Duration{withCheck: 9 * time.Minute, withDatabase: 55 * time.Minute} {
		for name, crash := range crashes {
			t.Run(fmt.Sprint(name, ", ", recovery), func(t *testing.T) {
				o := newOrdinary(t, 1, 3, settings)
				o.everywhere(groupFaults{recovery: recovery})
				crash(o)
				o.expectHealthyAfter(recovery + 3*time.Minute)
				if o.started() != 1 {
					t.Errorf("%d starts", o.started())
				}
			})
		}
	}
}

func TestFailedStopIsRepeated(t *testing.T) {
	o := newOrdinary(t, 1, 2, "")
	o.strike(groupFaults{stopFails: true})
	o.requestMove(o.home, 0, 1-o.home)
	o.wait(time.Minute)
	for range 200 {
		if o.wait(time.Second); !o.nodes[o.home].daemon.here(0).Stuck || o.groups[0].lease.node != o.home {
			t.Fatal("the group is not STUCK on its node while its stop fails")
		}
	}
	o.strike(groupFaults{})
	o.expectHealthyAfter(2 * time.Minute)

	o.home = o.runs(0)
	o.strike(groupFaults{stopFails: true})
	o.runCommand(0, 0, "stop g0", setTo(group.StopLevel))
	o.wait(time.Minute)
	for range 200 {
		o.wait(time.Second)
		if g := o.nodes[o.home].daemon.here(0); g.State != group.Failed || g.Trouble == "" {
			t.Fatalf("while its stop is repeated, the group is %s: %q", g.State, g.Trouble)
		}
	}
	o.strike(groupFaults{})
	o.wait(2 * time.Minute)
	if g := o.nodes[o.home].daemon.here(0); g.State != group.Done || g.Level != group.StopLevel || o.nodes[o.home].has[0].mounted {
		t.Errorf("after a stop by hand, the group is %s %s", g.Level, g.State)
	}
}

func TestExplicitSettings(t *testing.T) {
	for count := range 4 {
		o := newOrdinary(t, 1, 2, withCheck+fmt.Sprintf(":::restarts:g0=%d/1h\n", count))
		o.strike(groupFaults{wrong: failingCheck})
		o.expectHealthyAfter(15 * time.Minute)
		if o.started() != count+1 {
			t.Errorf("%d starts for %d restarts and a move", o.started(), count)
		}
	}
	o := newOrdinary(t, 1, 2, withCheck+":::failures:g0=1/1h\n")
	o.strike(groupFaults{wrong: failingCheck})
	o.wait(20 * time.Minute)
	if !o.nodes[o.home].daemon.saved["g0"].Memory.Barred || o.unhealthy() == "" {
		t.Error("the setting failures has left no lasting mark")
	}
}

// A restart ends with a running group, whatever dies meanwhile.
func TestRestartOnRequest(t *testing.T) {
	accidents := map[string]func(o *ordinary, at int){
		"nothing":            nil,
		"the owner":          func(o *ordinary, _ int) { o.powerOff(o.home, "a reset", 2*time.Minute) },
		"the owner's daemon": func(o *ordinary, _ int) { o.killDaemon(&o.nodes[o.home], 3*time.Second) },
		"the asking node":    func(o *ordinary, at int) { o.powerOff(at, "a reset", 2*time.Minute) },
	}
	for name, accident := range accidents {
		for at := range 2 {
			t.Run(fmt.Sprintf("%s dies, typed on node%d", name, at), func(t *testing.T) {
				o := newOrdinary(t, 1, 2, withCheck+":::after:g1=g0\n")
				o.nodes[o.home].has[0].immortal = o.now + 12*time.Second
				o.requestRestart(t, at)
				if accident != nil {
					o.wait(6 * time.Second)
					accident(o, at)
				} else if r := o.result(t, at, restartWait); r.State != group.Done {
					t.Errorf("the restart ends with %+v", r)
				}
				o.expectHealthyAfter(6 * time.Minute)
				if o.started() != 1 {
					t.Errorf("%d starts", o.started())
				}
			})
		}
	}
}

var restartWait = await.Request{Goal: await.Restarted, Group: "g0", ID: 7}

func (w *world) requestRestart(t *testing.T, at int) {
	t.Helper()
	d := w.nodes[at].daemon
	if err := d.placement.RequestRestart(restartWait.Group, restartWait.ID); err != nil {
		t.Fatal(err)
	}
	d.woken = true
}

func TestRestartOfGuest(t *testing.T) {
	for at := range 2 {
		w := guestWorld(t, 1, 2, 1, "")
		host := w.host(0)
		w.requestRestart(t, at)
		if r := w.result(t, at, restartWait); r.State != group.Done {
			t.Errorf("the restart ends with %+v", r)
		}
		w.expect(t, host, 2)
	}
}

func TestCrashesLongAfterFailedStop(t *testing.T) {
	for _, settings := range []string{"", withCheck} {
		o := newOrdinary(t, 1, 2, settings)
		o.strike(groupFaults{stopFails: true})
		o.requestRestart(t, 0)
		o.expectHealthyAfter(10 * time.Minute)
		o.strike(groupFaults{exits: true})
		if o.wait(3 * time.Minute); o.runs(0) != 1-o.home {
			t.Errorf("with %q it has not moved after %d starts", settings, o.started())
		}
	}
}

// A group that has failed on all nodes does not wait hours for its next attempt when a node becomes a standby.
func TestRepairedStandbyIsTried(t *testing.T) {
	for name, announce := range map[string]func(o *ordinary, i int){
		"clear":  func(o *ordinary, i int) { o.clear(i, 0) },
		"reboot": func(o *ordinary, i int) { o.powerOff(i, "a reset", time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			o := newOrdinary(t, 1, 2, withCheck)
			o.everywhere(groupFaults{wrong: failingCheck})
			o.wait(20 * time.Minute)
			standby := 1 - o.runs(0)
			o.nodes[standby].ailments[0] = groupFaults{}
			announce(o, standby)
			o.expectHealthyAfter(10 * time.Minute)
		})
	}
}

// A follower also runs beside a failing check if it has moved meanwhile, or if the check is that of a local group.
func TestFollowerOfWrongCheck(t *testing.T) {
	for first, settings := range map[int]string{0: withCheck + ":::after:g1=g0\n:::with:g1=g0\n", localGroup: ":::after:g1=g3\n"} {
		o := newOrdinary(t, 1, 2, settings)
		for i := range o.nodes {
			o.nodes[i].ailments[first].wrong = failingCheck
		}
		if o.wait(30 * time.Minute); o.down[1] > 8*time.Minute {
			t.Errorf("with %q the follower did not run for %v", settings, o.down[1])
		}
	}
}

// A worker that crashes on all nodes does not keep interrupting the server beside it.
func TestCrashesBesideServer(t *testing.T) {
	o := newOrdinary(t, 1, 2, "g0:web:run,:respawn:helper\n")
	o.everywhere(groupFaults{exits: true})
	o.crash()
	moves, owner := 0, o.home
	for range 3600 {
		o.wait(time.Second)
		if now := o.groups[0].lease.node; now >= 0 && now != owner {
			moves, owner = moves+1, now
		}
	}
	if moves != 2 {
		t.Errorf("%d moves in an hour", moves)
	}
	o.everywhere(groupFaults{})
	o.expectHealthyAfter(6 * time.Minute)
}

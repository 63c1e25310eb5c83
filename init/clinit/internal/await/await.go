// SPDX-License-Identifier: Apache-2.0

// Package await decides when clinit --wait ends, and with which result. It reads the state of package placement, so
// the group's owner and all other nodes give the same answer.
//
// A wait is polled until it returns a [Result]. Throughout the package, a nil *Result means that the wait continues. A
// wait does not give up on a condition that may pass by itself, until that condition has persisted for some time.
//
// The package uses these words:
//   - A group is a set of services, and its level, such as run or stop, selects those that run.
//   - The owner or holder of a cluster group is the node that runs it. A guest is a group that is a virtual machine.
//   - A group has settled when its start or stop has ended, successfully or not.
//   - A survey checks that the addresses, units and daemons of the groups really exist (package engine).
//   - A stray is a unit or an address of a group that is active where the group does not run.
//   - A drain moves all cluster groups off a node.
package await

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/guest"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
)

// Goal is what a client waits for. The values are those of the protocol.
type Goal string

// The goals.
const (
	AtLevel Goal = "wait"    // Group is at Level
	Moved   Goal = "moved"   // Group has settled on another node than Node
	Drained Goal = "drained" // Node has no group of the cluster

	Evacuated Goal = "evacuated" // the same, and Groups work on other nodes
	Returned  Goal = "returned"  // Node could take back the groups that its drain has moved
	Restarted Goal = "restart"   // the restart with this ID has stopped Group
)

// Request is a goal with its operands.
type Request struct {
	Goal               Goal
	Group, Level, Node string
	Groups             []string // for Evacuated; a wait for Returned sets them itself
	ID                 uint64   // of the restart, for Restarted

	// HasTimeout is set if the client has a timeout. The wait then continues even if only another command can reach the
	// goal.
	HasTimeout bool
}

// Refusal is why a goal cannot be reached.
type Refusal int

// The refusals.
const (
	UnknownGroup Refusal = iota + 1 // the table has no such group; the zero Refusal means none
	Superseded                      // another level, Result.Level, was requested during the wait
	Stuck                           // a group cannot leave its node
	Impossible                      // Result.Why has the reason
	NotMigrated                     // a guest keeps running on its node
)

// Result ends a wait. Without a Refusal, State says whether the group works.
type Result struct {
	Refusal Refusal
	State   group.State
	Node    string // the group's owner
	Level   string // the newly requested level, with Superseded
	Why     string
}

func refuse(r Refusal, format string, args ...any) *Result {
	return &Result{Refusal: r, Why: fmt.Sprintf(format, args...)}
}

// Wait is a pending request. The goroutine that owns the placement owns it too.
type Wait struct {
	Request
	p     *placement.Placement
	start time.Time

	// Since when each condition has been true, for the conditions that this poll and the previous one have found.
	conditions, previous map[string]time.Time

	survey  uint64                   // the number of the survey that must finish before a success; 0: none is requested yet
	crashes map[string]crashBaseline // by group

	oldFailures map[string]string // the failures of migrations from before the wait, by group
}

// New begins a wait.
func New(p *placement.Placement, r Request) *Wait {
	w := &Wait{
		Request:     r,
		p:           p,
		start:       p.Now(),
		crashes:     make(map[string]crashBaseline),
		oldFailures: make(map[string]string),
	}
	for name, g := range p.View().Groups {
		w.oldFailures[name] = g.Failure
	}
	return w
}

// giveUpPolls is how many poll intervals a wait lasts while nothing changes. It exceeds decide.TargetPolls, the time
// that the target of a move has to take the group. persists adds the pause in which the last owner leaves the group
// to other nodes.
const giveUpPolls = decide.TargetPolls + 10

// PollInterval returns how long the caller may sleep before the next Poll, if nothing changes.
func (w *Wait) PollInterval() time.Duration {
	if !w.p.Engine.Surveyed(w.survey) {
		return surveyPollInterval
	}
	return min(giveUpPolls*w.p.PollInterval, w.p.SteadyAfter) / 4
}

// surveyPollInterval is short, because a survey that finds nothing new does not wake the caller.
const surveyPollInterval = 5 * time.Millisecond

// Poll returns the result, or nil while the wait continues.
func (w *Wait) Poll() *Result {
	if w.p.Outdated() { // the placement has not processed the last command yet
		return nil
	}
	w.previous, w.conditions = w.conditions, make(map[string]time.Time)
	switch node := cmp.Or(w.Node, w.p.Node); w.Goal {
	case Drained:
		return w.drained(node)
	case Evacuated:
		return w.evacuated(node)
	case Returned:
		return w.returned(node)
	}
	g, known := w.p.Engine.Group(w.Group)
	if !known {
		return &Result{Refusal: UnknownGroup}
	}
	if w.Goal == Restarted {
		return w.restarted(g)
	}
	if w.Goal == Moved {
		return w.moved(g)
	}
	return w.atLevel(g)
}

// surveyed reports whether a survey has finished since the wait was first about to succeed. Its first call requests
// the survey.
func (w *Wait) surveyed() bool {
	if w.survey == 0 {
		w.survey = w.p.Engine.Survey()
	}
	return w.p.Engine.Surveyed(w.survey)
}

// maxStale is how long a lock manager that does not answer can extend a wait. A stopped program can block it for ever.
const maxStale = 5 * time.Minute

// persists reports whether a condition has been true for so long that it will not change without a command.
// condition is any text that identifies it. Each call also records that the condition is true now, so the time starts
// again after a poll that does not make the call.
func (w *Wait) persists(condition string) bool {
	// A stall, a forming cluster or a stale view restarts the clock.
	forming := !w.p.Formed() && !w.p.View().Joined.IsZero()
	stale := w.p.View().Stale && w.trueFor("stale") < maxStale
	if w.p.Stalled() != "" || forming || stale {
		delete(w.previous, condition)
	}
	return w.trueFor(condition) > giveUpPolls*w.p.PollInterval+owner.DefaultPause
}

// trueFor records that a condition is true now, and returns for how long every poll has found it.
func (w *Wait) trueFor(condition string) time.Duration {
	since, known := w.previous[condition]
	if !known {
		since = w.p.Now()
	}
	w.conditions[condition] = since
	return w.p.Now().Sub(since)
}

// atLevel answers when a group works at the requested level, or cannot reach it.
func (w *Wait) atLevel(g engine.Group) *Result {
	wanted := g.Wanted
	placed, inCluster := w.p.Group(g.Name)
	if inCluster {
		wanted = placed.Desired.Level
	}
	if wanted != w.Level {
		return &Result{Refusal: Superseded, Level: wanted}
	}
	if r := w.outcome(g, w.Level); r != nil || !inCluster {
		return r
	}
	level, state := w.p.Status(g)
	obstacle := w.p.Obstacle(g)
	// The cluster group has not settled at the level. Decide whether it still can. A case without a result continues
	// the wait.
	if slices.Contains(w.p.View().Hung, placed.Holder) {
		return w.refuseHung(placed.Holder)
	}
	unchanged := w.persists(fmt.Sprint(placed.Holder, level, state, placed.HolderUnknown, obstacle))
	switch {
	case !unchanged || placed.HolderUnknown:
		// The state has changed recently, or the holder is not known.
	case placed.Holder == "" && !w.p.Serves(g.Name, w.Level) && g.Stray == "":
		// The group offers no service at this level, so it needs no owner.
		return &Result{State: group.Done}
	case placed.Holder == "" && (placed.Reason == decide.HasFailed || placed.Reason == decide.IsBarred):
		return &Result{State: group.Failed, Why: "group " + g.Name + ": " + placed.Why}
	case w.HasTimeout:
		// Another command can still resolve the cases below, and the client has its own limit.
	case placed.Holder == "":
		return w.refuseOwnerless(g.Name)
	case placed.Desired.Frozen && level != w.Level:
		return refuse(Impossible, "group %s is frozen, and goes to level %s only after you type: clinit thaw %[1]s", g.Name, w.Level)
	case w.absent(placed.Holder):
		return refuseAbsent(placed.Holder)
	case obstacle != "":
		return refuse(Impossible, "%s", obstacle)
	}
	return nil
}

func (w *Wait) refuseOwnerless(name string) *Result {
	why := ""
	if placed, _ := w.p.Group(name); placed.Why != "" {
		why = " (on this node: " + placed.Why + ")"
	}
	return refuse(Impossible, "no node has taken group %s%s; to see why, type on each node: clstat --why %[1]s", name, why)
}

func (w *Wait) refuseHung(node string) *Result {
	if stall := w.p.Stalled(); stall != "" { // the daemon of a node that has just died looks hung too
		return refuse(Impossible, "clinit on %s does not answer: %s; type clstat in a minute", node, stall)
	}
	return refuse(Impossible, "clinit on %s is stopped or hangs: restart it there", node)
}

// absent reports whether a node has no daemon in the cluster. It keeps its groups until it is declared dead.
func (w *Wait) absent(node string) bool {
	v := w.p.View()
	return slices.Contains(v.Missing(), node)
}

func refuseAbsent(node string) *Result {
	return refuse(Impossible, "clinit does not run on %s, which owns the group: start clinit there", node)
}

// crashBaseline is a group's number of crashes on one node when the wait began.
type crashBaseline struct {
	node   string
	before int
}

// maxCrashes is the number of crashes at which a wait fails.
const maxCrashes = 3

// crashesDuringWait returns how often a group has crashed on its node during the wait.
func (w *Wait) crashesDuringWait(name, node string, count int) int {
	c, known := w.crashes[name]
	if !known {
		c = crashBaseline{node, count}
	} else if c.node != node || count < c.before {
		// The group has moved, or its count has started again. All its crashes happened during the wait.
		c = crashBaseline{node, 0}
	}
	w.crashes[name] = c
	return count - c.before
}

// outcome returns how a group has settled at a level, on any node. It returns nil if the group has not settled yet.
func (w *Wait) outcome(g engine.Group, level string) *Result {
	placed, inCluster := w.p.Group(g.Name)
	shown, state := w.p.Status(g)
	o, local := w.p.Outcome(g), !inCluster || placed.Owned
	crashes := w.crashesDuringWait(g.Name, placed.Holder, o.Crashes)
	settled := state.Settled() && shown == level
	failed := func(why string) *Result {
		if !local {
			why = "on " + placed.Holder + ": " + why
		}
		return &Result{State: group.Failed, Node: placed.Holder, Why: "group " + g.Name + ": " + why}
	}
	_, cause := w.p.Engine.RecentRestarts(g.Name, 0)
	failedMeanwhile := g.CheckFailedAt.After(w.start) || crashes >= maxCrashes
	blockedHere := local && (g.Awaits != "" || w.p.FenceTrouble(g.Name) != "")
	// The first match wins. Certain failures come first, then the reasons to distrust the state, and then the problems
	// that the state shows.
	switch {
	case state == group.Stuck:
		return &Result{State: state, Node: placed.Holder}
	case local && g.Level == level && failedMeanwhile:
		return failed(cause)
	case crashes >= maxCrashes && shown == level:
		return failed(fmt.Sprintf("it was restarted %d times", crashes))
	case !local && (w.absent(placed.Holder) || slices.Contains(w.p.View().Hung, placed.Holder)):
		return nil // the last report of that node may be stale
	case o.Stale, settled && !w.surveyed():
		// The state is outdated, or the survey that confirms it has not finished.
		return nil
	case guest.Host(o.Trouble) != "" && !w.persists("away "+g.Name):
		return nil // the daemon on the guest's host may be starting, and would take the group
	case o.Trouble != "" && (settled || blockedHere):
		return failed(o.Trouble)
	case o.Trouble != "" && !local && failsEarly(state, o):
		return failed(o.Trouble)
	case !settled:
		return nil
	case !o.Steady:
		w.survey = 0 // a daemon in the background can still die, so another survey is needed
		return nil
	case g.Stray != "" && (local || !w.p.Serves(g.Name, level)):
		if !w.persists("stray") {
			return nil
		}
		return failed(g.Stray + " is still active on this node")
	}
	return &Result{State: state, Node: placed.Holder}
}

// failsEarly reports whether a problem of a group on another node ends a wait before the group has settled. A failed
// stop does not: the group is about to be STUCK, and its node publishes the state and the problem separately.
func failsEarly(state group.State, o placement.Outcome) bool {
	if state == group.Halting || state == group.Stopping {
		return o.Blocked()
	}
	return !state.Settled() && state != group.Checking
}

// moved answers when a group has settled on another node than the one that the request names, and the groups
// that run with it have followed.
func (w *Wait) moved(g engine.Group) *Result {
	placed, inCluster := w.p.Group(g.Name)
	if !inCluster {
		return refuse(Impossible, "group %s is no longer a cluster group", g.Name)
	}
	r := w.movedOne(g)
	// The first group that has not arrived, or has failed, determines the result.
	for _, name := range w.p.Colocated(g.Name) {
		other, _ := w.p.Group(name)
		accepted := r != nil && r.Refusal == 0
		if !accepted || r.State == group.Failed || r.State == group.Stuck {
			break
		}
		if !w.p.Serves(name, other.Desired.Level) {
			continue
		}
		companion, _ := w.p.Engine.Group(name)
		r = w.movedOne(companion)
		if r != nil && r.State == group.Done && other.Holder != placed.Holder {
			r = nil
			if w.persists("apart from " + name) {
				r = refuse(Impossible, "group %s has not followed group %s; to see why, type on %[3]s: clstat --why %[1]s",
					name, g.Name, other.Holder)
			}
		}
	}
	return r
}

// movedOne is moved for a single group. w.Node is the node that the group is to leave.
func (w *Wait) movedOne(g engine.Group) *Result {
	placed, _ := w.p.Group(g.Name)
	level, state := w.p.Status(g)
	at, settled := placed.Holder, state.Settled() && level == placed.Desired.Level
	if r := w.outcome(g, placed.Desired.Level); r != nil {
		arrived := at != "" && at != w.Node
		failedEarly := !settled && r.State == group.Failed
		if r.State == group.Stuck || arrived || failedEarly {
			return r
		}
	}
	obstacle := w.p.Obstacle(g)
	migrationFailed := placed.Target == "" && placed.Failure != "" && at == w.Node
	switch persists := w.persists(fmt.Sprint(g.Name, at, settled, obstacle)); {
	case slices.Contains(w.p.View().Hung, at):
		return w.refuseHung(at)
	case persists && at == "":
		return w.refuseOwnerless(g.Name)
	case persists && w.absent(at):
		return refuseAbsent(at)
	case persists && obstacle != "" && !w.HasTimeout:
		return refuse(Impossible, "%s", obstacle)
	case w.p.Migrates(g.Name) && placed.Target != "" && placed.Target != at:
		// The guest is migrating. Keep waiting, because the migration has its own timeout.
	case w.p.Migrates(g.Name) && migrationFailed:
		return refuseNotMigrated(g.Name, placed)
	case persists && settled && at == w.Node:
		if _, blocked := w.p.Standby(g.Name); len(blocked) > 0 {
			return refuse(Impossible, "group %s is on %s: no other node has taken it: %s; fix: %s",
				g.Name, at, blocked[0].Found, blocked[0].Fix)
		}
		return refuse(Impossible,
			"group %s is on %s: no other node has taken it; to see why, type on each node: clstat --why %[1]s", g.Name, at)
	}
	return nil
}

// refuseNotMigrated describes a guest whose migration has failed.
func refuseNotMigrated(name string, placed placement.Group) *Result {
	_, why, _ := strings.Cut(placed.Failure, " ") // after the time
	return refuse(NotMigrated, "guest %s stays on %s: %s", name, placed.Holder, why)
}

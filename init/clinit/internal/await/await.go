// SPDX-License-Identifier: Apache-2.0

// Package await decides when clinit --wait ends, and how. It reads what package placement knows, so the
// answer is the same on the node that has a group and on every other one.
package await

import (
	"cmp"
	"fmt"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/group"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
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
)

// Request is a goal with its operands.
type Request struct {
	For                Goal
	Group, Level, Node string
	Groups             []string // Returned sets them

	// Limited is that the client has a time limit. It then also waits for what another command has to bring about.
	Limited bool
}

// Refusal is why a goal cannot be reached.
type Refusal int

// The refusals.
const (
	UnknownGroup Refusal = iota + 1
	Superseded           // the group was asked for Result.Level meanwhile
	Stuck                // a group cannot leave its node
	Impossible
	NotMigrated // a guest keeps running on its node
)

// Result ends a wait. Without a Refusal, State says whether the group works.
type Result struct {
	Refusal Refusal
	State   group.State
	Node    string // that has the group
	Level   string
	Why     string
}

func refuse(r Refusal, format string, args ...any) *Result {
	return &Result{Refusal: r, Why: fmt.Sprintf(format, args...)}
}

// Wait is a request that waits. It belongs to the goroutine of the placement.
type Wait struct {
	Request
	p     *placement.Placement
	began time.Time

	// Since when each fact holds that this look has found, and the look before it.
	facts, earlier map[string]time.Time

	survey  uint64             // the one that has to end before a success
	crashes map[string]crashes // by group

	failures map[string]string // of migrations before the wait began, by group
}

// New begins a wait.
func New(p *placement.Placement, r Request) *Wait {
	w := &Wait{Request: r, p: p, began: p.Now(), crashes: make(map[string]crashes), failures: make(map[string]string)}
	for name, g := range p.View().Groups {
		w.failures[name] = g.Failure
	}
	return w
}

// giveUpLooks is how many looks at the cluster a wait lasts while nothing changes. The node that a group was
// told to go to has decide.MoveLooks of them. The pause in which its last node leaves it to others comes on top.
const giveUpLooks = decide.MoveLooks + 10

// Pause returns when Look is to be called again if nothing changes.
func (w *Wait) Pause() time.Duration {
	if !w.p.Engine.Surveyed(w.survey) {
		return surveyPoll
	}
	return min(giveUpLooks*w.p.Look, w.p.Steady) / 4
}

// surveyPoll is short, because a survey that finds nothing new is no change.
const surveyPoll = 5 * time.Millisecond

// Look returns the result, or nil while there is none.
func (w *Wait) Look() *Result {
	if w.p.Behind() { // it would answer by what was wanted before the last command
		return nil
	}
	w.earlier, w.facts = w.facts, make(map[string]time.Time)
	switch node := cmp.Or(w.Node, w.p.Node); w.For {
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
	if w.For == Moved {
		return w.moved(g)
	}
	return w.atLevel(g)
}

// surveyed reports whether the engine has looked at the machine since the wait first was about to succeed.
func (w *Wait) surveyed() bool {
	if w.survey == 0 {
		w.survey = w.p.Engine.Survey()
	}
	return w.p.Engine.Surveyed(w.survey)
}

// stays reports whether every look has found a fact for so long that it will not change by itself.
func (w *Wait) stays(fact string) bool {
	if w.p.Stalled() != "" || !w.p.Formed() && !w.p.View().Joined.IsZero() { // the cluster takes its time
		delete(w.earlier, fact)
	}
	return w.lasts(fact) > giveUpLooks*w.p.Look+owner.DefaultPause
}

// lasts returns for how long every look has found a fact.
func (w *Wait) lasts(fact string) time.Duration {
	since, known := w.earlier[fact]
	if !known {
		since = w.p.Now()
	}
	w.facts[fact] = since
	return w.p.Now().Sub(since)
}

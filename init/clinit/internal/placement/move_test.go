// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/decide"
	"github.com/o2cb-go/o2cb/init/clinit/internal/engine"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
)

// beforeMove returns the placement of the node "own". The group web works on the node "from", and may also run on "to".
func beforeMove(t *testing.T) *Placement {
	table, findings := cltab.Parse("cltab", "web:a:run,:respawn:server\n:::cluster:web\n:::only:web=from,to\n")
	if err := findings.Err(); err != nil {
		t.Fatal(err)
	}
	web := member.Group{Known: true, Holder: "from", Status: "run DONE", Desired: decide.DesiredState{Level: "run"}}
	return &Placement{
		Options: Options{Node: "own", Engine: engine.New(engine.Options{Now: time.Now}, nil, engine.Record{}, table)},
		table:   table,
		index:   indexOf(table),
		groups:  map[string]*clusterGroup{"web": {}},
		view: member.View{
			All:     []string{"from", "own", "to"},
			Present: []string{"from", "own", "to"},
			Groups:  map[string]member.Group{"web": web},
			Reports: map[string]*member.Report{"from": {}, "to": {}},
		},
	}
}

// TestMayMove tries each state of a destination with a working and a failed group, and with and without naming the node.
func TestMayMove(t *testing.T) {
	obstacle := func(certain bool) map[string]member.Obstacle {
		return map[string]member.Obstacle{"web": {Found: "no disk", Certain: certain}}
	}
	for _, c := range []struct {
		name    string
		change  func(*member.View)
		refusal string // a part of the error for a working group
		flags   string // of that error
		ifNamed bool   // the move is also refused if the command names the node
	}{
		{name: "ready", change: func(*member.View) {}},
		{name: "absent", change: func(v *member.View) { v.Present = v.Present[:2] },
			refusal: "is not there", flags: "Absent", ifNamed: true},
		{name: "drained", change: func(v *member.View) { v.OthersDrained = []string{"to"} }, refusal: "is drained"},
		{name: "hung", change: func(v *member.View) { v.Hung = []string{"to"} }, refusal: "hangs", ifNamed: true},
		{name: "unreported", change: func(v *member.View) { delete(v.Reports, "to") },
			refusal: "has not reported", flags: "Unreported", ifNamed: true},
		{name: "unchecked", change: func(v *member.View) { v.Reports["to"].Unchecked = true },
			refusal: "has not checked", flags: "Unsure", ifNamed: true},
		{name: "unchecked, and refuses", change: func(v *member.View) { v.Reports["to"] = &member.Report{Unchecked: true, Refusals: obstacle(false)} },
			refusal: "no disk", ifNamed: true},
		{name: "an obstacle", change: func(v *member.View) { v.Reports["to"].Obstacles = obstacle(false) }},
		{name: "a certain obstacle", change: func(v *member.View) { v.Reports["to"].Obstacles = obstacle(true) },
			refusal: "no disk", ifNamed: true},
		{name: "split", change: func(v *member.View) { v.Split = []string{"other"} }, refusal: "is split", ifNamed: true},
	} {
		for _, node := range []string{"", "to"} {
			p := beforeMove(t)
			c.change(&p.view)
			err := p.MayMove("web", node)
			refused := c.refusal != "" && (node == "" || c.ifNamed)
			if refused != (err != nil) || refused && (!strings.Contains(err.Error(), c.refusal) || flagsOf(err) != c.flags) {
				t.Errorf("%s, to %q: got %v with the flags %q", c.name, node, err, flagsOf(err))
			}
			if err := p.MayMove("web", "from"); err != nil {
				t.Errorf("%s, to its owner: %v", c.name, err)
			}
			p.setStatus("run FAILED")
			if err := p.MayMove("web", node); err != nil {
				t.Errorf("%s, a failed group to %q: %v", c.name, node, err)
			}
		}
	}
}

// A start that is in progress is not given up for a node that is certain to refuse it.
func TestMayMoveStartingGroup(t *testing.T) {
	p := beforeMove(t)
	p.setStatus("run STARTING")
	p.view.Reports["to"].Obstacles = map[string]member.Obstacle{"web": {Found: "no disk", Certain: true}}
	refused := func() string { return fmt.Sprint(p.MayMove("web", "") != nil, p.MayMove("web", "to") != nil) }
	if got := refused(); got != "true true" {
		t.Errorf("present: %s", got)
	}
	p.view.OthersDrained = []string{"to"}
	if got := refused(); got != "false true" {
		t.Errorf("drained: %s", got)
	}
	p.view.Present = p.view.Present[:2]
	if got := refused(); got != "false false" {
		t.Errorf("absent: %s", got)
	}
}

// A working service is not stopped on a guess, or only to start again on its node.
func TestMoveNeedsHolderAndDestination(t *testing.T) {
	p := beforeMove(t)
	p.view.Groups["web"] = member.Group{Known: true, HolderUnknown: true, Desired: decide.DesiredState{Level: "run"}}
	for _, node := range []string{"", "to"} {
		if err := p.MayMove("web", node); flagsOf(err) != "Unsure" {
			t.Errorf("with an unknown holder, to %q: %v", node, err)
		}
	}

	p = beforeMove(t)
	p.view.All = []string{"from", "own"}
	if err := p.MayMove("web", ""); err == nil || !strings.Contains(err.Error(), "clinit restart web") {
		t.Errorf("without a destination: %v", err)
	}
}

func (p *Placement) setStatus(status string) {
	web := p.view.Groups["web"]
	web.Status = status
	p.view.Groups["web"] = web
}

func flagsOf(err error) (flags string) {
	if e, ok := errors.AsType[*UnreadyError](err); ok {
		for name, isSet := range map[string]bool{"Absent": e.Absent, "Unreported": e.Unreported, "Unsure": e.Unsure} {
			if isSet {
				flags += name
			}
		}
	}
	return flags
}

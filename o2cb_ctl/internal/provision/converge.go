// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// Outcome is the result of converge for the whole cluster. It contains no passwords.
type Outcome struct {
	Problems  []Problem `json:"problems"`  // what is in the way
	Steps     []Step    `json:"steps"`     // what was missing; after an error, only some of these were taken
	Diffs     []string  `json:"diffs"`     // the changes of files, in the format of diff -u
	Error     string    `json:"error"`     // why a step has failed; empty if none has
	Remaining []Task    `json:"remaining"` // what an administrator still has to do
}

// errProblems ends the work when the outcome has problems.
var errProblems = errors.New("something is in the way")

// relayMeetingTime is longer than over ssh, because the caller may start the nodes of a round many seconds apart.
const relayMeetingTime = 45 * time.Second

// Converge does this node's part of one round. It reads an [Input] and prints a [Round].
func Converge(ctx context.Context, std cli.Streams) error {
	in, err := readInput(std.In)
	if err != nil {
		return cli.BadUsage(err)
	}
	round, err := nextRound(ctx, in, func(ctx context.Context, step string, question []byte) ([]byte, error) {
		var reply bytes.Buffer
		err := machine.Serve(ctx, step, bytes.NewReader(question), &reply)
		return reply.Bytes(), err
	})
	if err != nil {
		return err
	}
	return cli.PrintJSON(std.Out, round)
}

// convergence is the state of converge.
type convergence struct {
	session
	nodes []*node // that take part
	files machine.Files
}

// nextRound continues the work until it needs another node. serve does a step on this one.
func nextRound(ctx context.Context, in Input, serve func(context.Context, string, []byte) ([]byte, error)) (_ *Round, err error) {
	c := &convergence{session: session{Options: Options{DryRun: in.Desired.DryRun, JSON: true}}}
	if c.nodes, err = in.Desired.read(&c.r); err != nil {
		return nil, err
	}
	if c.files, err = in.Desired.files(); err != nil {
		return nil, cli.BadUsage(err)
	}
	if !slices.Contains(namesOf(c.nodes), in.Node) {
		return nil, cli.BadUsage(fmt.Errorf("this node, %q, is not one of the desired nodes that take part", in.Node))
	}
	request, err := json.Marshal(in.Desired)
	if err != nil {
		return nil, err
	}
	r, err := newRelay(in.Node, namesOf(c.nodes), in.Previous, request)
	if err != nil {
		return nil, cli.BadUsage(err)
	}
	r.serve, c.connect, c.r.token = serve, r.connect, r.rounds[c.nodes[0].name].Seed
	c.ownTable, c.ownPower = c.files.Clinit.Table, len(c.files.Power.Files) > 0
	c.outcome = &Outcome{Problems: []Problem{}, Steps: []Step{}, Diffs: []string{}}
	err = c.converge(ctx)
	if r.waiting || r.fault != nil {
		return r.own, r.fault
	}
	if err != nil && !errors.Is(err, errProblems) {
		c.outcome.Error = err.Error()
	}
	c.outcome.Remaining = append([]Task{}, c.remaining...)
	r.own.Outcome = c.outcome
	return r.own, nil
}

// converge adds the new nodes as "node add" does, does what "init" finds missing, and sets the files.
func (c *convergence) converge(ctx context.Context) error {
	m, added, err := c.examine(ctx)
	if err != nil {
		return err
	}
	if len(added) > 0 {
		if err := c.grow(ctx, m, added); err != nil {
			return err
		}
		c.outcome.Diffs = c.differences(string(m.file.Bytes()))
	}
	if len(added) > 0 && !c.DryRun {
		if _, _, err = c.examine(ctx); err != nil {
			return err
		}
	}
	p, err := newPlan(c.r, c.nodes)
	if err != nil {
		return err
	}
	if len(added) == 0 {
		c.outcome.Diffs = c.differences(p.config)
	} else if c.DryRun { // grow has listed these steps
		isNew := func(n *node) bool { return slices.Contains(added, n) }
		p.join = slices.DeleteFunc(p.join, isNew)
		p.prepare = slices.DeleteFunc(p.prepare, func(p preparation) bool { return isNew(p.node) })
		p.fencing.change = slices.DeleteFunc(p.fencing.change, isNew)
		if c.nodes[0].facts.Mount.Line != nil {
			p.mount = slices.DeleteFunc(p.mount, isNew)
		}
	}
	if len(c.r.absent) > 0 {
		_, _, steps := c.fileSteps()
		return c.refuseWithAbsent(slices.Concat(p.steps(c.r, c.nodes), steps))
	}
	if len(p.steps(c.r, c.nodes)) > 0 {
		var found problems
		if err := meet(ctx, c.r, c.nodes, &found); err != nil || len(found) > 0 {
			return c.refuse(found, err)
		}
		if err := c.perform(ctx, p, c.nodes); err != nil {
			return err
		}
	}
	return c.setFiles(ctx)
}

// refuseWithAbsent refuses any change: an absent node may use the disk, and would keep the old configuration.
func (c *convergence) refuseWithAbsent(steps []Step) error {
	if len(steps) == 0 {
		c.remaining = append(c.remaining, Task{namesOf(c.r.absent), "This node took no part, so it was not checked.", []string{}})
		return nil
	}
	c.outcome.Steps = steps
	return c.refuse(problems{{namesOf(c.r.absent), "takes no part, and the cluster needs a change", "run again with all nodes, when they are reachable"}}, nil)
}

// examine looks at the nodes, and refuses if something is in the way. It returns the members, and the nodes to add.
func (c *convergence) examine(ctx context.Context) (m *members, added []*node, err error) {
	for _, n := range c.nodes {
		if err := c.connect(ctx, n); err != nil {
			return nil, nil, err
		}
	}
	question := machine.Question{Nodes: namesOf(c.nodes), Disk: c.r.disk, Mount: c.r.mount}
	err = each(c.nodes, func(n *node) (err error) {
		files := c.files
		files.Node = n.name
		if _, err = call(ctx, n, machine.StepSettle, struct{}{}); err != nil {
			return err
		}
		if n.facts, err = call(ctx, n, machine.StepLook, question); err != nil {
			return err
		}
		n.files, err = call(ctx, n, machine.StepCompareFiles, files)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	var found problems
	if m, added = c.divide(&found); len(found) == 0 {
		c.r.growing = len(added) > 0
		found = review(c.r, c.nodes)
		c.checkFiles(&found)
	}
	return m, added, c.refuse(found, nil)
}

// grow adds nodes to the running cluster, one after the other.
func (c *convergence) grow(ctx context.Context, m *members, added []*node) error {
	if len(c.r.absent) > 0 {
		return c.refuseWithAbsent([]Step{{namesOf(added), "join the cluster " + c.r.cluster}})
	}
	// addMember replaces the facts of its nodes, so it gets copies.
	for i, n := range m.all {
		if m.all[i] = new(*n); n == m.own {
			m.own = m.all[i]
		}
	}
	for _, n := range added {
		n = new(*n)
		m.all = append(m.all, n) // addMember takes the number and the address from there, and removes the entry
		if err := c.addMember(ctx, m, n.name); err != nil {
			return err
		}
		if !c.DryRun {
			m.all = append(m.all, n)
		}
	}
	return nil
}

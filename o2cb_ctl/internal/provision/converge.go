// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// This file implements "o2cb_ctl converge", which brings a cluster to a desired state for a tool such as Ansible. The
// tool runs the command on all nodes, again and again, and each run is a round (relay.go). A node that the tool does
// not run it on is absent. While a node is absent, converge checks the others but changes nothing.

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
	nodes []*node       // the nodes that take part; the absent ones are in r.absent
	files machine.Files // the desired table and fence files

	inherited map[*node]inheritance // the settings that this run has written since the facts were collected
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
	r.serve = serve
	c.connect = r.connect
	// All nodes must use the same random text, so they take the seed of the first node.
	c.r.token = r.rounds[c.nodes[0].name].Seed
	c.ownTable, c.ownPower = c.files.Clinit.Table, len(c.files.Power.Files) > 0
	c.outcome = &Outcome{Problems: []Problem{}, Steps: []Step{}, Diffs: []string{}}
	err = c.converge(ctx)
	// A round without an outcome tells the caller to run another round.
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
	// The additions have changed the nodes, so collect their facts again.
	if len(added) > 0 && !c.DryRun {
		if _, _, err = c.examine(ctx); err != nil {
			return err
		}
	}
	p, err := newPlan(c.r, c.nodes)
	if err != nil {
		return err
	}
	c.reportSettings(slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return slices.Contains(p.join, n) }))
	if len(added) == 0 {
		c.outcome.Diffs = c.differences(p.config)
	} else if c.DryRun { // grow has listed these steps
		isNew := func(n *node) bool { return slices.Contains(added, n) }
		p.join = slices.DeleteFunc(p.join, isNew)
		p.prepare = slices.DeleteFunc(p.prepare, func(p preparation) bool { return isNew(p.node) })
		p.fencing.change = slices.DeleteFunc(p.fencing.change, isNew)
		p.watchdog = slices.DeleteFunc(p.watchdog, isNew)
		if c.nodes[0].facts.Mount.Line != nil {
			p.mount = slices.DeleteFunc(p.mount, isNew)
		}
	}
	if len(c.r.absent) > 0 {
		_, _, steps := c.fileSteps()
		return c.refuseWithAbsent(slices.Concat(p.steps(c.r, c.nodes), steps))
	}
	if len(p.steps(c.r, c.nodes)) > 0 {
		var found Problems
		if err := meet(ctx, c.r, c.nodes, &found); err != nil || len(found) > 0 {
			return c.refuse(found, err)
		}
		if err := c.perform(ctx, p, c.nodes); err != nil {
			return err
		}
		c.inherited = p.inherited
	}
	return c.setFiles(ctx)
}

// refuseWithAbsent reports a problem if there are steps to take, because an absent node may use the disk, and would
// keep the old configuration. Without steps, it only notes that the absent nodes were not checked.
func (c *convergence) refuseWithAbsent(steps []Step) error {
	if len(steps) == 0 {
		c.remaining = append(c.remaining, Task{namesOf(c.r.absent), "This node took no part, so it was not checked.",
			[]string{}})
		return nil
	}
	c.outcome.Steps = steps
	return c.refuse(Problems{{namesOf(c.r.absent), "takes no part, and the cluster needs a change",
		"run again with all nodes, when they are reachable"}}, nil)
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
		if _, err = call(ctx, n, machine.StepSettle, machine.Program{Version: cli.Version()}); err != nil {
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
	var found Problems
	m, added = c.divide(&found)
	if len(found) == 0 {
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
		m.all[i] = new(*n)
		if n == m.own {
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

// configured returns a node's file, and the desired cluster in it. The cluster is nil if the file lacks it.
func (c *convergence) configured(n *node) (*conf.File, *cluster.Cluster) {
	file, _ := conf.Parse(clusterFile, []byte(n.facts.Cluster))
	return file, file.Cluster(c.r.cluster)
}

// reference returns the node whose cluster.conf defines the members, or nil for a new cluster. A removed node keeps
// its old file, so nodes that run the cluster come first, and then those that start it at boot. Among equals, the
// file with the most nodes wins: after an interrupted addition, it is the newest.
func (c *convergence) reference() (best *node) {
	var bestRank []int
	for _, n := range c.nodes {
		_, own := c.configured(n)
		if own == nil {
			continue
		}
		// Ranks are compared element by element: the node's state, then the number of nodes in its file.
		rank := []int{0, len(own.Nodes)}
		if slices.Contains(n.facts.Online, c.r.cluster) {
			rank[0] = 2
		} else if n.facts.Boots == c.r.cluster {
			rank[0] = 1
		}
		if slices.Compare(rank, bestRank) > 0 {
			best, bestRank = n, rank
		}
	}
	return best
}

// divide gives the nodes of an existing cluster their numbers, and separates the members from the nodes to add.
//
// It also reorders c.nodes, and adds to found where the desired nodes contradict the existing cluster. For a new
// cluster, m.own is nil. added is nil while a member is offline.
func (c *convergence) divide(found *Problems) (m *members, added []*node) {
	m = &members{own: c.reference()}
	if m.own == nil {
		return m, nil
	}
	var existing *cluster.Cluster
	m.file, existing = c.configured(m.own)
	all := slices.Concat(c.nodes, c.r.absent)
	c.matchMembers(existing, all, found)
	for _, n := range c.r.absent {
		n.facts.Online = []string{c.r.cluster} // so its heartbeats are expected
	}
	// Sort the nodes into running members, offline members, and nodes to add.
	var offline []*node
	unlisted := false // whether some node is not in cluster.conf yet
	for _, n := range c.nodes {
		_, own := c.configured(n)
		online := slices.Contains(n.facts.Online, c.r.cluster)
		switch {
		case n.number < 0:
			n.number, unlisted = freeNumber(all), true
			added = append(added, n)
		case own == nil && !online: // it was installed again, or its addition was interrupted
			added = append(added, n)
		case !online:
			offline = append(offline, n)
		default:
			m.all = append(m.all, n)
		}
	}
	byNumber := func(a, b *node) int { return cmp.Compare(a.number, b.number) }
	slices.SortFunc(m.all, byNumber)
	c.nodes = slices.Concat(m.all, offline, added) // the first node's files and settings are the model for the others
	if slices.Contains(added, m.own) {
		found.Add(m.own.name, "its /etc/ocfs2/cluster.conf has other nodes: "+names(existing.Nodes),
			"correct the file, or remove it if nothing uses it")
	}
	if len(offline) == 0 {
		return m, added
	}
	if unlisted {
		for _, n := range offline {
			found.Add(n.name, "is offline, and a node can be added only while all members run",
				"type there: o2cb_ctl service start")
		}
	}
	return m, nil
}

// matchMembers gives each desired node the number and the address that it has in the existing cluster. A node that is
// not in that cluster gets the number -1. all has c.nodes, followed by the absent nodes. A member that is not among
// them, or has another address, is a problem.
func (c *convergence) matchMembers(existing *cluster.Cluster, all []*node, found *Problems) {
	for _, n := range all {
		n.number = -1 // not in the existing cluster, unless the loop below finds it there
	}
	isUnknown := func(n *node) bool {
		return !slices.ContainsFunc(existing.Nodes, func(member cluster.Node) bool {
			return strings.EqualFold(member.Name, n.name)
		})
	}
	for _, member := range existing.Nodes {
		i := find(all, member.Name)
		// The caller may know an absent node only by another name. That is harmless, because nothing changes without it.
		if at := slices.IndexFunc(c.r.absent, isUnknown); i < 0 && at >= 0 {
			i = len(c.nodes) + at
			all[i].name, all[i].address = member.Name, member.Address
		}
		if i < 0 {
			found.Add(member.Name, "is in the cluster "+c.r.cluster+", but not in the list of nodes",
				"add it to the list; or, to remove it, type on another node: o2cb_ctl node remove "+member.Name)
			continue
		}
		n := all[i]
		if n.address.IsValid() && n.address != member.Address {
			found.Add(n.name, fmt.Sprintf("has the address %s in the cluster, not %s", member.Address, n.address),
				"use that address, or remove the node and add it again")
		}
		n.number, n.address = member.Number, member.Address
	}
}

// checkFiles adds a problem for each error in the desired table or fence files.
func (c *convergence) checkFiles(found *Problems) {
	for _, n := range c.nodes {
		if text := n.files.PowerError; text != "" {
			found.Add(n.name, text, "correct the fence device; see: man o2cb-fence")
		}
		for _, note := range n.files.Notes {
			switch {
			case !note.Blocks:
				// It is only a warning. setFiles reports it if the node gets the table.
			case strings.HasPrefix(note.Program, c.r.mount+"/"), note.Guest && n.facts.Mount.Device == "":
				// SetTable checks these after the mount.
			case c.DryRun: // the caller has not installed its programs
				c.leaveNotes(n, []machine.Note{note})
			default:
				found.Add(n.name, note.Found, note.Fix)
			}
		}
	}
}

// fileSteps returns the nodes that need new fence files or settings (power), the nodes that need the table or a start
// of clinit (table), and the lines of the plan for both.
func (c *convergence) fileSteps() (power, table []*node, steps []Step) {
	for _, n := range c.nodes {
		if len(n.files.Power) > 0 {
			power = append(power, n)
		}
		if len(n.files.Table) > 0 || n.files.Stopped {
			table = append(table, n)
		}
	}
	if len(power) > 0 {
		p := c.files.Power
		p.After = c.fenceAfter(power[0])
		steps = append(steps, Step{namesOf(power), describePower(p)})
	}
	if len(table) > 0 {
		does := c.files.Clinit
		does.Running, does.Enabled = true, true
		steps = append(steps, Step{namesOf(table), describeClinit(does)})
	}
	return power, table, steps
}

// fenceAfter returns the value of O2CB_FENCE_AFTER to write together with the fence files of n. That is the value
// which n has just inherited, or else the desired value, or else the node's present one.
func (c *convergence) fenceAfter(n *node) string {
	for _, s := range c.inherited[n].changes {
		if s.Variable == settings.FenceAfter {
			return s.Value
		}
	}
	return cmp.Or(c.files.Power.After, n.facts.Fencing.FenceAfter)
}

// setFiles gives the nodes the fence files and then the table, whose groups need the volume and the fencing.
func (c *convergence) setFiles(ctx context.Context) error {
	power, table, steps := c.fileSteps()
	if len(power) > 0 && len(c.files.Power.Files) > 0 {
		c.remaining = append(c.remaining, Task{namesOf(power),
			fmt.Sprintf("Check that the agents in %s reach their devices:", fencefile.Dir), []string{"o2cb_ctl fence --test"}})
	}
	return c.change(ctx, steps, false, "", func() error {
		err := each(power, func(n *node) error {
			_, err := call(ctx, n, machine.StepSetPower, machine.Power{
				Files:   c.files.Power.Files,
				After:   c.fenceAfter(n),
				Restart: c.files.Power.Restart,
			})
			return err
		})
		if err != nil {
			return err
		}
		err = each(table, func(n *node) (err error) {
			n.files.Notes, err = call(ctx, n, machine.StepSetTable, c.files.Clinit)
			return err
		})
		for _, n := range table {
			c.leaveNotes(n, n.files.Notes)
		}
		return err
	})
}

// differences returns how the files of the nodes change. config is the new cluster.conf. A change that several nodes
// share is shown for the first one.
func (c *convergence) differences(config string) []string {
	all, seen := []string{}, map[string]bool{}
	for _, n := range c.nodes {
		own := build.Config{Cluster: config}.Differences(build.Config{Cluster: n.facts.Cluster}, n.name)
		for _, d := range slices.Concat(own, n.files.Power, n.files.Table) {
			if key := strings.ReplaceAll(d.Diff, n.name+":", ""); !seen[key] {
				seen[key] = true
				all = append(all, d.Diff)
			}
		}
	}
	return all
}

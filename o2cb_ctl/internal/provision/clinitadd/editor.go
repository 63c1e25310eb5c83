// SPDX-License-Identifier: Apache-2.0

// Package clinitadd adds a service to the tables of all nodes as a group of clinit, and removes one. It implements
// "clinit add" ([Add]) and "clinit remove" ([Remove]).
//
// Both read the table of every node, compute its next table, and let the node check that. They write it only if no node
// has a problem. Package service edits the text of a table, and a [provision.Session] reaches the nodes.
//
// The package uses these words:
//   - The table is /etc/cltab. It defines the groups, which are the services that the daemon clinit runs.
//   - A problem prevents the edit, and is found before anything is changed. A task does not prevent it, and is printed
//     at the end, as work for the administrator.
//   - A node is identified by its name in cluster.conf.
package clinitadd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// This file has what "clinit add" (add.go) and "clinit remove" (remove.go) share.

// ErrGroupFailed means that a group is in the table, but has not started or not stopped.
var ErrGroupFailed = errors.New("the group has failed")

// groupError keeps the text of an error, and makes it match [ErrGroupFailed]. Its callers add advice that fits.
type groupError struct{ error }

func (groupError) Is(target error) bool {
	return target == ErrGroupFailed || target == provision.ErrHasAdvice
}

// editor adds a group to the tables of all nodes, or removes it. Each node keeps its own text with its comments.
type editor struct {
	*provision.Session
	all    []string          // the nodes of the cluster
	own    string            // this machine's node
	root   string            // the root directory of this machine
	group  string            // the name of the group to add or remove
	tables map[string]*table // by node
}

// table is the state of clinit on one node, and its next table.
type table struct {
	machine.Clinit
	Report *clinit.Report // the daemon's status; nil if no daemon runs
	online []string       // the clusters that are online there
	next   machine.Clinit // the files after the edit
	facts  machine.ServiceFacts
	check  machine.TableCheck // of the next table
}

// edit calls do with an editor that reaches the nodes of the running cluster over ssh.
func edit(ctx context.Context, o provision.Options, manager *libo2cb.Manager, group string, do func(*editor) error) error {
	return provision.WithSession(ctx, o, manager, func(s *provision.Session) error {
		return newEditor(s, "/", group).withTables(ctx, do)
	})
}

func newEditor(s *provision.Session, root, group string) *editor {
	return &editor{Session: s, all: s.Nodes(), own: s.Own(), root: root, group: group, tables: map[string]*table{}}
}

// withTables logs in on all nodes, reads their tables, and calls do if nothing is in the way.
func (e *editor) withTables(ctx context.Context, do func(*editor) error) error {
	if err := e.Refuse(e.inspectTables(ctx)); err != nil {
		return err
	}
	return do(e)
}

// inspectTables logs in on all nodes and fills e.tables. It returns a problem for each node that cannot take part in
// an edit.
func (e *editor) inspectTables(ctx context.Context) (provision.Problems, error) {
	found, err := e.Login(ctx)
	if err != nil || len(found) > 0 {
		for i, p := range found {
			found[i].Fix = "all nodes have to be up; if this one is, " + p.Fix
		}
		return found, err
	}
	for _, n := range e.all {
		e.tables[n] = new(table)
	}
	err = e.Each(e.all, func(n string) error { return e.inspectTable(ctx, n) })
	if err != nil {
		return nil, err
	}
	for _, n := range e.all {
		switch t := e.tables[n]; {
		case t.Report != nil && t.Report.Syntax == 0:
			found.Add(n, "an older clinit still runs there", "type there: systemctl restart clinit")
		case t.Report != nil && t.Table != "" && !t.Running:
			found.Add(n, "clinit does not answer", "type there: systemctl restart clinit")
		case !slices.Contains(t.online, e.Cluster()):
			found.Add(n, "the cluster is offline there", "type there: clform")
		}
	}
	return found, nil
}

// inspectTable reads the state of clinit on one node into e.tables.
func (e *editor) inspectTable(ctx context.Context, n string) error {
	t := e.tables[n]
	facts, err := e.Call(ctx, n, machine.StepLook, machine.Question{})
	if err != nil {
		return err
	}
	t.online = facts.Online
	t.Clinit, err = e.Call(ctx, n, machine.StepInspectClinit, struct{}{})
	if err != nil {
		return err
	}
	t.Report, err = e.Call(ctx, n, machine.StepInspectDaemon, struct{}{})
	return err
}

// checkUnread adds a problem if the table was edited and the daemon has not read it: the next reload would apply that
// edit too, without a plan. unfinished is true if the edit is from an interrupted call of this command, which is no
// problem.
func (e *editor) checkUnread(n string, unfinished bool, found *provision.Problems) {
	if r := e.tables[n].Report; r != nil && r.Unread && !unfinished {
		found.Add(n, build.TableFile+" was edited, and clinit has not read it",
			"type clbuild on the node with the right table")
	}
}

// where returns the nodes whose table meets a condition.
func (e *editor) where(condition func(*table) bool) []string {
	return slices.DeleteFunc(slices.Clone(e.all), func(n string) bool { return !condition(e.tables[n]) })
}

// units returns the units of the group in a table.
func (e *editor) units(text string) (all []string) {
	parsed, _ := cltab.Parse(build.TableFile, text)
	for _, l := range parsed.Group(e.group) {
		if l.Unit() != "" && !slices.Contains(all, l.Unit()) {
			all = append(all, l.Unit())
		}
	}
	return all
}

// write gives each node its next table, and makes it use that. The first node is written alone, so that of two
// commands at the same time one fails before it has written a table.
//
// If start is true, clinit is also started, and enabled for the next boot.
func (e *editor) write(ctx context.Context, start bool) error {
	for _, nodes := range [][]string{e.all[:1], e.all[1:]} {
		err := e.Each(nodes, func(n string) error {
			_, err := e.Call(ctx, n, machine.StepEditTable, machine.Edit{Was: e.tables[n].Table, To: e.tables[n].next})
			return err
		})
		if err != nil {
			return fmt.Errorf("%w. The nodes may have different tables now", err)
		}
	}
	return e.Do(ctx, e.all, machine.StepUseTable, machine.Clinit{Enabled: start, Running: start})
}

// inspectNext has each node check its next table, and answer a question about the service.
func (e *editor) inspectNext(ctx context.Context, question func(string) machine.Service) error {
	return e.Each(e.all, func(n string) (err error) {
		t := e.tables[n]
		if t.facts, err = e.Call(ctx, n, machine.StepInspectService, question(n)); err == nil {
			t.check, err = e.Call(ctx, n, machine.StepCheckTable, t.next)
		}
		return err
	})
}

// state returns the state of the group, and the node whose daemon has reported it. It prefers the report of the node
// that has the group, or on which the group has failed. If no daemon knows the group, the node is "".
func (e *editor) state() (g clinit.GroupReport, at string) {
	for _, n := range e.all {
		seen, known := machine.GroupOf(e.tables[n].Report, e.group)
		isAuthoritative := seen.Node == n || seen.Node == "" && seen.State == clinit.Failed
		if known && (at == "" || isAuthoritative) {
			g, at = seen, n
		}
	}
	return g, at
}

// setLevel tells a node to bring the group to a level, such as run or stop, and waits for the result. If the group
// fails, the error matches [ErrGroupFailed].
func (e *editor) setLevel(ctx context.Context, n string, l machine.Level) error {
	failure, err := e.Call(ctx, n, machine.StepSetLevel, l)
	if failure != "" {
		return groupError{errors.New(failure)}
	}
	return err
}

// stop stops the group. If an earlier stop has failed, it is repeated.
func (e *editor) stop(ctx context.Context, nodes ...string) error {
	g, _ := e.state()
	err := e.Each(nodes, func(n string) error {
		return e.setLevel(ctx, n, machine.Level{Group: e.group, Level: "stop", Clear: g.Cluster != nil})
	})
	if errors.Is(err, ErrGroupFailed) {
		return fmt.Errorf("%w. Correct that and type the same command again. If a stop line is wrong, first edit %s and type clbuild",
			err, build.TableFile)
	}
	return err
}

// effectSteps adds to the plan what the next table would stop, start or change in other groups. If includeOwn is
// true, it also adds the effects on the edited group.
func (e *editor) effectSteps(steps []provision.Step, includeOwn bool) []provision.Step {
	for _, n := range e.all {
		for _, effect := range e.tables[n].check.Effects {
			if includeOwn || !logtext.Effect.About(effect, e.group) {
				steps = provision.AddStep(steps, n, effect)
			}
		}
	}
	return steps
}

// unitSteps adds to the plan that the group's units are stopped and disabled in systemd.
func (e *editor) unitSteps(steps []provision.Step) []provision.Step {
	for _, n := range e.all {
		for _, u := range e.tables[n].facts.Units {
			if len(u.Enabled) > 0 {
				steps = provision.AddStep(steps, n, "disable "+strings.Join(u.Enabled, " and ")+" in systemd")
			}
			if len(u.Active) > 0 {
				steps = provision.AddStep(steps, n, "stop "+strings.Join(u.Active, " and "))
			}
		}
	}
	return steps
}

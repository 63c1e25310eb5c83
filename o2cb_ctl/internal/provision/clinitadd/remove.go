// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/clinitadd/service"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// Remove stops a group, and deletes its lines from the tables of all nodes.
//
// The table keeps systemd from starting the group's units. So they are disabled before their lines go.
func Remove(ctx context.Context, o provision.Options, manager *libo2cb.Manager, group string) error {
	return edit(ctx, o, manager, group, func(e *editor) error { return e.removeService(ctx) })
}

func (e *editor) removeService(ctx context.Context) error {
	if err := e.Refuse(e.inspectRemoval(ctx)); err != nil {
		return err
	}
	result := e.group + " is removed. Its files stay: if they are on a shared volume, never start it on two nodes"
	return e.Change(ctx, e.removalSteps(), func() (string, error) { return result, e.remove(ctx) })
}

// tableHasGroup reports whether a node's table has lines of the group. inspectRemoval must have set t.next.
func (e *editor) tableHasGroup(t *table) bool { return t.next.Table != t.Table }

// daemonKnowsGroup reports whether a node's daemon has the group in its status.
func (e *editor) daemonKnowsGroup(t *table) bool {
	_, known := machine.GroupOf(t.Report, e.group)
	return known
}

// removedUnits returns the group's units in any node's table.
func (e *editor) removedUnits() (all []string) {
	for _, n := range e.all {
		all = append(all, e.units(e.tables[n].Table)...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// inspectRemoval computes the next table of each node, and returns the problems that prevent the removal. It fails if
// no node has the group.
func (e *editor) inspectRemoval(ctx context.Context) (found provision.Problems, err error) {
	for _, n := range e.all {
		t := e.tables[n]
		t.next.Access = t.Access
		_, t.next.Table = service.Split(t.Table, e.group)
		e.checkUnread(n, !e.tableHasGroup(t) && e.daemonKnowsGroup(t), &found)
		before, _ := cltab.Parse(build.TableFile, t.Table)
		for _, other := range before.Groups() {
			if before.Policy(other).With == e.group || slices.Contains(before.After(other), e.group) {
				found.Add(n, "group "+other+" needs group "+e.group,
					"first type clinit remove "+other+", or delete its setting after or with and type clbuild")
			}
		}
		g, _ := machine.GroupOf(t.Report, e.group)
		switch _, findings := cltab.Parse(build.TableFile, t.next.Table); {
		case len(found) > 0:
			// A problem is known already.
		case findings.Err() != nil:
			found.Add(n, build.TableFile+" has errors in other lines",
				"clinit check shows them; correct them, and type clbuild")
		case g.Cluster != nil && g.Cluster.Frozen:
			found.Add(n, "group "+e.group+" is frozen, so it cannot stop", "clinit thaw "+e.group)
		}
	}
	if len(e.where(e.tableHasGroup)) == 0 && len(e.where(e.daemonKnowsGroup)) == 0 {
		table, _ := cltab.Parse(build.TableFile, e.tables[e.own].Table)
		if near := textfile.Nearest(e.group, table.Groups()); near != "" {
			return nil, fmt.Errorf("no node has a group %s; did you mean %s?", e.group, near) //nolint:staticcheck // a question
		}
		return nil, fmt.Errorf("no node has a group %s; clstat lists the groups", e.group)
	}
	if len(found) > 0 {
		return found, nil
	}
	err = e.inspectNext(ctx, func(string) machine.Service { return machine.Service{Units: e.removedUnits()} })
	for _, n := range e.where(func(t *table) bool { return slices.Contains(t.check.Left, e.group) }) {
		found.Add(n, "group "+e.group+" runs there without clinit, so it cannot be stopped", "type there: clform")
	}
	return found, err
}

// stoppers returns the nodes that are told to stop the group. For a cluster group, one node is enough. A local group
// may run on all nodes that have it.
func (e *editor) stoppers() []string {
	nodes := e.where(func(t *table) bool { return e.tableHasGroup(t) && e.daemonKnowsGroup(t) })
	if g, at := e.state(); g.Cluster != nil && slices.Contains(nodes, at) {
		return []string{at}
	}
	return nodes
}

func (e *editor) removalSteps() []provision.Step {
	steps := []provision.Step{}
	for _, n := range e.stoppers() {
		steps = provision.AddStep(steps, n, "stop "+e.group)
	}
	steps = e.effectSteps(e.unitSteps(steps), false)
	if units := e.removedUnits(); len(units) > 0 {
		steps = append(steps, provision.Step{Nodes: e.all,
			Does: "leave " + strings.Join(units, " and ") + " disabled, or masked if another unit would start it"})
	}
	for _, n := range e.all {
		if lines, _ := service.Split(e.tables[n].Table, e.group); len(lines) > 0 {
			steps = provision.AddStep(steps, n, "take "+e.group+" out of "+build.TableFile+":", lines...)
		} else {
			steps = provision.AddStep(steps, n, "read "+build.TableFile+" again")
		}
	}
	return steps
}

// remove stops the group, disables or masks its units, and only then writes the tables without it.
func (e *editor) remove(ctx context.Context) error {
	if err := e.stop(ctx, e.stoppers()...); err != nil {
		return err
	}
	masked := make([][]string, len(e.all))
	err := e.Each(e.all, func(n string) (err error) {
		masked[slices.Index(e.all, n)], err = e.Call(ctx, n, machine.StepMaskUnits, e.removedUnits())
		return err
	})
	for i, n := range e.all {
		if units := strings.Join(masked[i], " "); units != "" {
			e.Leave(n, units+" is masked, so that no other unit starts it on every node. Before you use it again, type:",
				"systemctl unmask "+units)
		}
	}
	if err == nil {
		err = e.write(ctx, false)
	}
	if err == nil && e.tables[e.own].Running {
		_, err = e.Call(ctx, e.own, machine.StepAwaitHealth, e.group)
	}
	return err
}

// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/service"
)

// AddService makes a service a group of the cluster, which manager controls, and waits until it runs.
//
// The order of the steps keeps an interrupted call safe. First the units stop on all nodes. Only then does any table
// name them, and a table starts them only with the group's lease.
func AddService(ctx context.Context, o Options, manager *libo2cb.Manager, spec service.Spec) error {
	lines, err := spec.Lines()
	if err != nil {
		return cli.BadUsage(err)
	}
	return edit(ctx, o, manager, spec.Name, func(e *editor) error {
		a := &addition{editor: e, spec: spec, lines: lines, missing: map[*node][]string{}}
		if err := e.refuse(a.look(ctx)); err != nil {
			return err
		}
		return e.change(ctx, a.steps(), false, "", func() error { return a.perform(ctx) })
	})
}

// addition is the state of AddService.
type addition struct {
	*editor
	spec    service.Spec
	lines   []string
	missing map[*node][]string // the lines that a node's table lacks
	parsed  *cltab.Table       // the next table of this node
}

// look returns what is in the way: in the tables, and then on the machines.
func (a *addition) look(ctx context.Context) (found problems, err error) {
	if a.compareTables(&found); len(found) > 0 {
		return found, nil
	}
	if a.checkTable(&found); len(found) > 0 {
		return found, nil
	}
	question := machine.Service{Units: a.units(a.tables[a.own].next.Table), Addresses: a.spec.Values("address")}
	for _, text := range question.Addresses {
		// An address that some table has already may be in use by this group.
		if !slices.ContainsFunc(a.all, func(n *node) bool { return !slices.Contains(a.missing[n], ":::address:"+a.group+"="+text) }) {
			question.Probe = append(question.Probe, text)
		}
	}
	if !a.spec.Has("after", "with") { // otherwise a test may need the other group
		question.Tests = a.spec.Values("test")
	}
	checks := make([]machine.TableCheck, len(a.all))
	err = each(a.all, func(n *node) (err error) {
		t, q := a.tables[n], question
		if !a.allows(n) {
			q = machine.Service{Units: q.Units}
		}
		if t.facts, err = call(ctx, n, machine.StepLookAtService, q); err == nil {
			checks[slices.Index(a.all, n)], err = call(ctx, n, machine.StepCheckTable, t.next)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for i, n := range a.all {
		if a.allows(n) {
			a.checkNode(n, checks[i], &found)
		}
	}
	a.checkAccounts(&found)
	return found, nil
}

func (a *addition) allows(n *node) bool { return a.parsed.Policy(a.group).Allows(n.name) }

// compareTables makes the next table of each node. Apart from this group, the nodes must have the same lines.
func (a *addition) compareTables(found *problems) {
	own := a.tables[a.own]
	var packages map[string]string
	if a.spec.Has("nfs") {
		if packages = map[string]string{a.group: own.Packages[a.group]}; packages[a.group] == "" {
			found.add(a.own.name, "/etc/hanfs/"+a.group+".conf is missing", "o2cb_ctl hanfs sample --help shows how to write it")
		}
	}
	_, ownRest := service.Split(own.Table, a.group)
	for _, n := range a.all {
		t := a.tables[n]
		has, rest := service.Split(t.Table, a.group)
		missing, ok := service.Missing(has, a.lines)
		a.missing[n] = missing
		t.next = machine.Clinit{Table: service.Append(t.Table, missing), Access: t.Access, Packages: packages, Private: own.Private}
		if own.Access == build.Private || slices.ContainsFunc(missing, service.HasSecret) {
			t.next.Access = build.Private
		} else if t.Table == "" {
			t.next.Access = build.Public
		}
		switch g, _ := machine.GroupOf(t.Report, a.group); {
		case !ok:
			found.add(n.name, "the table has a group "+a.group+" with other lines",
				"choose another name, or first type clinit remove "+a.group+", or edit "+build.TableFile+" and type clbuild")
		case !slices.Equal(service.Entries(rest), service.Entries(ownRest)):
			found.add(n.name, "its "+build.TableFile+" differs from the one on "+a.own.name, "type clbuild on the node with the right table")
		case g.Cluster != nil && g.Cluster.Frozen:
			found.add(n.name, "group "+a.group+" is frozen", "clinit thaw "+a.group)
		case t.Report != nil && t.Report.Cluster != nil && t.Report.Cluster.Halted:
			found.add(n.name, "the cluster is halted, so no group starts", "clform")
		case !t.Running && localGroup(t.Table) != "":
			found.add(n.name, "clinit does not run, and would also start the group "+localGroup(t.Table)+", which is not the cluster's",
				"if that group is to run on this node, type there: "+startClinit)
		}
		a.checkUnread(n, len(has) > 0 && len(missing) == 0, found)
	}
}

// checkTable finds what is wrong with the next table on any machine.
func (a *addition) checkTable(found *problems) {
	text := a.tables[a.own].next.Table
	parsed, findings := cltab.Parse(build.TableFile, text)
	a.parsed = parsed
	for _, f := range findings {
		if line := lineOf(text, f.Line); slices.Contains(a.lines, line) {
			found.add(a.own.name, f.Found+", in the line "+line, asOption.Replace(f.Mend))
		} else if f.Severity == cluster.SeverityError {
			found.add(a.own.name, fmt.Sprintf("%s:%d: %s", build.TableFile, f.Line, f.Found), f.Mend+"; then type clbuild")
		}
	}
	for _, name := range a.units(text) {
		if name == "ssh.service" || name == "sshd.service" {
			found.add(a.own.name, "without "+name+" you could not log in on the other nodes", "give the second server its own unit")
		}
		if at := slices.IndexFunc(parsed.Lines, func(l cltab.Line) bool { return l.Unit() == name && l.Group != a.group && l.Mode != cltab.Off }); at >= 0 {
			found.add(a.own.name, "group "+parsed.Lines[at].Group+" has "+name+" already", "name another unit, or first type clinit remove "+parsed.Lines[at].Group)
		}
	}
}

// asOption rewrites advice about a line for the command line.
var asOption = strings.NewReplacer("write respawn:unit:NAME.service as the mode and the command", "use --unit", "unit:", "--unit ", " as the command", "")

func lineOf(text string, number int) string {
	if lines := strings.Split(text, "\n"); number >= 1 && number <= len(lines) {
		return strings.TrimSpace(lines[number-1])
	}
	return ""
}

// checkNode reports why a node could not run the group. Lesser warnings become tasks.
func (a *addition) checkNode(n *node, check machine.TableCheck, found *problems) {
	t, before := a.tables[n], len(*found)
	for _, o := range t.facts.Obstacles {
		found.add(n.name, o.What, o.Fix)
	}
	blocked := len(t.facts.Obstacles) > 0
	for _, u := range t.facts.Units {
		if u.ID != u.Name { // disabling it would remove the alias
			found.add(n.name, u.Name+" is only another name of "+u.ID, "write --unit "+u.ID)
		}
	}
	for _, f := range check.Findings {
		switch {
		case !slices.Contains(a.lines, lineOf(t.next.Table, f.Line)):
		case f.Severity == cluster.SeverityError || f.Code == cltab.CodeEscapes || f.Code == cltab.CodeNames:
			found.add(n.name, f.Found, asOption.Replace(f.Mend))
			blocked = true
		case f.Code != cltab.CodeMissing: // the standby's check knows whether the group provides the file itself
			a.leave(n, f.Found+": "+f.Mend)
		}
	}
	if o, is := check.Obstacles[a.group]; is && !blocked && len(*found) == before {
		here := strings.NewReplacer("on "+n.name+", ", "", " on "+n.name, "")
		found.add(n.name, here.Replace(o.What), here.Replace(o.Fix))
	}
}

// checkAccounts compares the numbers of the units' accounts. With different ones, the service could not use its
// files after a failover.
func (a *addition) checkAccounts(found *problems) {
	nodes := slices.DeleteFunc(slices.Clone(a.all), func(n *node) bool { return !a.allows(n) })
	for _, n := range nodes {
		for i, u := range a.tables[n].facts.Units {
			first := a.tables[nodes[0]].facts.Units[i]
			if u.UID == first.UID || u.User != first.User {
				continue
			}
			what := fmt.Sprintf("the user %s has the number %s there, and %s on %s", u.User, cmp.Or(u.UID, "none"), cmp.Or(first.UID, "none"), nodes[0].name)
			const fix = "give it the same number on all nodes, with usermod -u"
			if file := cmp.Or(first.Owns, u.Owns); file != "" {
				found.add(n.name, what+", so only one node could use "+file, fix)
			} else {
				a.leave(n, what+". Before the service keeps files on a volume, "+fix+".")
			}
		}
	}
}

// state returns the group as some daemon sees it.
func (a *addition) state() (g clinit.GroupReport) {
	for _, n := range a.all {
		if seen, known := machine.GroupOf(a.tables[n].Report, a.group); known && (g.Name == "" || seen.Node == n.name) {
			g = seen
		}
	}
	return g
}

// hasFailed reports whether an earlier start of the group has not worked. The user may have corrected the cause since.
func (a *addition) hasFailed() bool {
	g := a.state()
	return g.Name != "" && g.Health() == clinit.Down
}

func (a *addition) steps() []Step {
	steps := a.unitSteps([]Step{})
	for _, n := range a.all {
		t := a.tables[n]
		if text, is := t.next.Packages[a.group]; is && text != t.Packages[a.group] {
			steps = addStep(steps, n, "get /etc/hanfs/"+a.group+".conf from "+a.own.name)
		}
		if t.next.Access == build.Private && t.Access != build.Private {
			steps = addStep(steps, n, "let only root read "+build.TableFile+", which may contain a password")
		}
	}
	for _, n := range a.all {
		if len(a.missing[n]) > 0 {
			steps = addStep(steps, n, "add to "+build.TableFile+":", a.missing[n]...)
		}
	}
	for _, n := range a.where(func(t *table) bool { return !t.Running || !t.Enabled }) {
		steps = addStep(steps, n, "start clinit, now and at each boot")
	}
	if a.state().Summary() == "running" && !a.hasFailed() {
		return steps
	}
	for _, n := range a.all {
		does := "be ready to run " + a.group
		if where := a.tables[n].facts.Interfaces; len(where) > 0 {
			does += ", with " + strings.Join(where, " and ")
		}
		if a.allows(n) {
			steps = addStep(steps, n, does)
		}
	}
	return append(steps, Step{Nodes: []string{"one node"}, Does: "start " + a.group})
}

func (a *addition) perform(ctx context.Context) error {
	if err := do(ctx, a.all, machine.StepDisableUnits, a.units(a.tables[a.own].next.Table)); err != nil {
		return err
	}
	if err := a.write(ctx, true); err != nil {
		return err
	}
	if a.hasFailed() {
		if err := a.setLevel(ctx, a.own, "stop"); err != nil {
			return err
		}
		if err := do(ctx, a.all, machine.StepClearGroup, a.group); err != nil {
			return err
		}
	}
	a.say("Waiting for %s to start…\n", a.group)
	if err := a.setLevel(ctx, a.own, cltab.GuestLevel); errors.Is(err, ErrGroupFailed) {
		return fmt.Errorf("%w. It stays in the table until: clinit remove %s", err, a.group)
	} else if err != nil {
		return err
	}
	return a.review(ctx)
}

// review says where the group runs, and what would keep it from surviving its node.
func (a *addition) review(ctx context.Context) error {
	report, err := call(ctx, a.own, machine.StepAwaitHealth, a.group)
	g, found := machine.GroupOf(report, a.group)
	at := find(a.all, g.Node)
	if err != nil || !found || at < 0 {
		return cmp.Or(err, error(groupError{errors.New("group " + a.group + " has started, but no node has it now: see clstat --why " + a.group)}))
	}
	a.result = a.group + " runs on " + g.Node
	if standby := g.Cluster.Standby; len(standby) > 0 {
		a.result += ", and " + strings.Join(standby, " or ") + " can take it over"
	}
	for _, p := range report.Problems() {
		if slices.Contains(p.Groups, a.group) {
			a.leave(a.own, p.String())
		}
	}
	if a.spec.Has("agent", "guest", "nfs") { // their data may be on a disk that moves with them
		return nil
	}
	dir, err := call(ctx, a.all[at], machine.StepFindLocalData, a.group)
	if dir != "" {
		a.leave(a.all[at], fmt.Sprintf("%s keeps files in %s, which the other nodes do not have. If it needs them after a failover, move them to a shared volume.", a.group, dir))
	}
	return err
}

// SPDX-License-Identifier: Apache-2.0

package clinitadd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/build"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/message/logtext"
	"github.com/o2cb-go/o2cb/internal/message/problemcode"
	"github.com/o2cb-go/o2cb/internal/sys/trust"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/clinitadd/service"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// This file implements "clinit add" in four phases: look finds the problems, steps describes the plan, perform
// changes the nodes and starts the group, and review checks the result. A standby is a node that could take the group
// over.

// Add makes a service a group of the cluster, which manager controls, and waits until it runs.
//
// The order of the steps keeps an interrupted call safe. First the units stop on all nodes. Only then does any table
// name them, and a table starts them only with the group's lease.
func Add(ctx context.Context, o provision.Options, manager *libo2cb.Manager, spec service.Spec) error {
	lines, err := spec.Lines()
	if err != nil {
		return cli.BadUsage(err)
	}
	return edit(ctx, o, manager, spec.Name, func(e *editor) error { return e.addService(ctx, spec, lines) })
}

func (e *editor) addService(ctx context.Context, spec service.Spec, lines []string) error {
	a := &addition{editor: e, spec: spec, lines: lines, missing: map[string][]string{}}
	if err := e.Refuse(a.look(ctx)); err != nil {
		return err
	}
	g, _ := a.state()
	a.wasRunning = g.Summary() == "running"
	steps := a.steps()
	if len(steps) == 0 {
		e.Say("%s has these options already\n", a.group)
	}
	return e.Change(ctx, steps, func() (string, error) {
		err := a.perform(ctx)
		return a.result, err
	})
}

// addition is the state of Add.
type addition struct {
	*editor
	spec    service.Spec
	lines   []string            // the group's lines for the table
	missing map[string][]string // the lines that a node's table lacks
	parsed  *cltab.Table        // the next table of this node; checkTable sets it

	wasRunning bool   // the group ran before this command
	result     string // the last line of the output; review sets it
}

// look returns what is in the way: in the tables, and then on the machines.
func (a *addition) look(ctx context.Context) (found provision.Problems, err error) {
	a.compareTables(&found)
	if len(found) > 0 {
		return found, nil
	}
	a.checkCommands(&found)
	a.checkTable(&found)
	if len(found) > 0 {
		return found, nil
	}
	question := machine.Service{Units: a.units(a.tables[a.own].next.Table), Addresses: a.spec.Values("address")}
	for _, text := range question.Addresses {
		// Check that an address is unused only if all tables lack it. Otherwise this group may be using it.
		hasAddress := func(n string) bool { return !slices.Contains(a.missing[n], ":::address:"+a.group+"="+text) }
		if !slices.ContainsFunc(a.all, hasAddress) {
			question.Probe = append(question.Probe, text)
		}
	}
	if !a.spec.Has("after", "with") { // otherwise a test may need the other group
		question.Tests = a.spec.Scripts(a.lines, "test")
	}
	if a.isNew() {
		question.New = strings.Join(a.lines, "\n")
	}
	if a.canPredictData() {
		question.Data = strings.Join(a.lines, "\n")
	}
	err = a.inspectNext(ctx, func(n string) machine.Service {
		if !a.allows(n) {
			return machine.Service{Units: question.Units, New: question.New}
		}
		return question
	})
	if err != nil {
		return nil, err
	}
	for _, n := range a.all {
		for _, o := range a.tables[n].facts.Obstacles {
			found.Add(n, o.What, o.Fix)
		}
		if a.tables[n].facts.Pacemaker { // not a problem: it may manage other services
			a.Leave(n, "Pacemaker runs or starts at boot. If it has this service too, it starts a second copy. Unless you still need Pacemaker, type:",
				"systemctl stop pacemaker", "systemctl mask pacemaker")
		}
		if a.allows(n) {
			a.checkNode(n, &found)
		}
	}
	a.checkAccounts(&found)
	a.checkDrained(&found)
	a.checkJoined(&found)
	return found, nil
}

// isNew reports whether no node has the group yet.
func (a *addition) isNew() bool {
	return !slices.ContainsFunc(a.all, func(n string) bool { return len(a.missing[n]) < len(a.lines) })
}

// allows reports whether the next table lets the group run on a node.
func (a *addition) allows(n string) bool { return a.parsed.Policy(a.group).Allows(n) }

// compareTables computes the next table of each node, and the lines that it lacks. Apart from this group, the nodes
// must have the same lines.
func (a *addition) compareTables(found *provision.Problems) {
	own := a.tables[a.own]
	var packages map[string]string
	if a.spec.Has("nfs") {
		packages = map[string]string{a.group: own.Packages[a.group]}
		if packages[a.group] == "" {
			found.Add(a.own, "/etc/hanfs/"+a.group+".conf is missing",
				"o2cb_ctl hanfs sample --help shows how to write it")
		}
	}
	defined := build.Config{Table: strings.Join(a.lines, "\n")}
	if err := defined.ReadDefinitions(a.root); err != nil {
		found.Add(a.own, err.Error(), "make the file readable")
	}
	_, ownRest := service.Split(own.Table, a.group)
	for _, n := range a.all {
		t := a.tables[n]
		has, rest := service.Split(t.Table, a.group)
		missing, ok := service.Missing(has, a.lines)
		a.missing[n] = missing
		t.next = machine.Clinit{
			Table:    service.Append(t.Table, missing),
			Access:   build.Private,
			Packages: packages,
			Private:  own.Private,
			Guests:   defined.Definitions(),
		}
		switch g, _ := machine.GroupOf(t.Report, a.group); {
		case !ok:
			found.Add(n, a.group+" exists already, with other options",
				"to change it, edit "+build.TableFile+" and type clbuild, or first type clinit remove "+a.group)
		case !slices.Equal(service.Entries(rest), service.Entries(ownRest)):
			found.Add(n, "its "+build.TableFile+" differs from the one on "+a.own,
				"type clbuild on the node with the right table")
		case g.Cluster != nil && g.Cluster.Frozen:
			found.Add(n, "group "+a.group+" is frozen", "clinit thaw "+a.group)
		case t.Report != nil && t.Report.Cluster != nil && t.Report.Cluster.Halted:
			found.Add(n, "the cluster is halted, so no group starts", "clform")
		case !t.Running && t.LocalGroup() != "":
			found.Add(n, "clinit does not run, and would also start the group "+
				t.LocalGroup()+", which is not the cluster's",
				"if that group is to run on this node, type there: "+machine.StartClinit)
		}
		a.checkUnread(n, len(has) > 0 && len(missing) == 0, found)
	}
}

// checkTable finds what is wrong with the next table on any machine.
func (a *addition) checkTable(found *provision.Problems) {
	text := a.tables[a.own].next.Table
	parsed, findings := cltab.Parse(build.TableFile, text)
	a.parsed = parsed
	for _, f := range append(findings, parsed.CheckNames(a.all, nil)...) {
		if line := lineOf(text, f.Line); slices.Contains(a.lines, line) {
			found.Add(a.own, f.Found+", in the line "+line, asOption(f.Mend))
		} else if f.Severity == cluster.SeverityError {
			found.Add(a.own, fmt.Sprintf("%s:%d: %s", build.TableFile, f.Line, f.Found),
				f.Mend+"; then type clbuild")
		}
	}
	for _, name := range a.units(text) {
		if name == "ssh.service" || name == "sshd.service" {
			found.Add(a.own, "without "+name+" you could not log in on the other nodes",
				"give the second server its own unit")
		}
		runsUnitElsewhere := func(l cltab.Line) bool {
			return l.Unit() == name && l.Group != a.group && l.Mode != cltab.Off
		}
		if at := slices.IndexFunc(parsed.Lines, runsUnitElsewhere); at >= 0 {
			found.Add(a.own, "group "+parsed.Lines[at].Group+" has "+name+" already",
				"name another unit, or first type clinit remove "+parsed.Lines[at].Group)
		}
	}
}

// asOption returns the advice about a line for the command line, where unit:NAME of the table is --unit NAME.
func asOption(advice string) string {
	var options []string
	for word := range strings.FieldsSeq(advice) {
		if _, unit, _ := strings.Cut(word, "unit:"); unit != "" {
			options = append(options, "--unit "+strings.TrimRight(unit, ",;"))
		}
	}
	if options == nil {
		return advice
	}
	return "use " + strings.Join(options, " or ")
}

// lineOf returns a line of a text, counted from 1, or "" if there is no such line.
func lineOf(text string, number int) string {
	if lines := strings.Split(text, "\n"); number >= 1 && number <= len(lines) {
		return strings.TrimSpace(lines[number-1])
	}
	return ""
}

// checkNode reports why a node could not run the group. Lesser warnings become tasks.
func (a *addition) checkNode(n string, found *provision.Problems) {
	t := a.tables[n]
	// blocked is true once a problem of this node is known. The general obstacle at the end is then left out.
	blocked := len(t.facts.Obstacles) > 0
	for _, o := range []*clinit.Obstacle{t.facts.NoCgroups, t.facts.SELinux} {
		if o != nil {
			found.Add(n, o.What, o.Fix)
		}
	}
	if len(t.facts.LocalData) > 0 {
		what, fix := a.describeLocalData(t.facts.LocalData)
		found.Add(n, what, fix)
	}
	for _, u := range t.facts.Units {
		if u.ID != u.Name { // disabling it would remove the alias
			found.Add(n, u.Name+" is only another name of "+u.ID, "write --unit "+u.ID)
		}
	}
	for _, f := range t.check.Findings {
		isWrong := f.Severity == cluster.SeverityError || f.Code == cltab.CodeNames
		isUnsafe := f.Code == cltab.CodeEscapes || f.Code == trust.Code || f.Code == guestlock.CodeUnsaved
		switch {
		case !slices.Contains(a.lines, lineOf(t.next.Table, f.Line)):
			// The finding is not about a line of this group.
		case isWrong || isUnsafe:
			found.Add(n, f.Found, asOption(f.Mend))
			blocked = true
		case f.Code != cltab.CodeMissing: // the standby's check knows whether the group provides the file itself
			a.Leave(n, f.Found+": "+f.Mend)
		}
	}
	for _, note := range t.check.Notes {
		switch what, fix, loses := losesSyncedWrites(note.Found); {
		case note.Package != a.group:
			// The note is not about this group's NFS package.
		case loses:
			found.Add(n, what, fix)
		default:
			a.Leave(n, note.Found)
		}
	}
	if o, is := t.check.Obstacles[a.group]; is && !blocked {
		o = o.WithoutNode()
		found.Add(n, o.What, o.Fix)
	}
}

// losesSyncedWrites reports whether a warning of hanfs is about mount options that lose synced writes, and splits it.
func losesSyncedWrites(warning string) (what, fix string, loses bool) {
	values := logtext.RiskyMount.Parse(warning)
	if values == nil {
		return "", "", false
	}
	target := values[1]
	risk := values[2]
	fix = values[3]
	return target + " is mounted " + risk, fix, risk == logtext.WithoutSync || risk == logtext.WithoutBarrier
}

// checkAccounts compares the user IDs of the units' accounts between the nodes. With different IDs, the service could
// not use its files after a failover. That is a problem if the account owns files on a volume already, and a task
// otherwise.
func (a *addition) checkAccounts(found *provision.Problems) {
	nodes := slices.DeleteFunc(slices.Clone(a.all), func(n string) bool { return !a.allows(n) })
	for _, n := range nodes {
		for i, u := range a.tables[n].facts.Units {
			first := a.tables[nodes[0]].facts.Units[i]
			if u.UID == first.UID || u.User != first.User {
				continue
			}
			what := fmt.Sprintf("the user %s has the number %s there, and %s on %s",
				u.User, cmp.Or(u.UID, "none"), cmp.Or(first.UID, "none"), nodes[0])
			const fix = "give it the same number on all nodes, with usermod -u"
			if file := cmp.Or(first.Owns, u.Owns); file != "" {
				found.Add(n, what+", so only one node could use "+file, fix)
			} else {
				a.Leave(n, what+". Before the service keeps files on a volume, "+fix+".")
			}
		}
	}
}

// hasFailed reports whether an earlier start of the group has not worked. The user may have corrected the cause since.
func (a *addition) hasFailed() bool {
	g, at := a.state()
	g.Outage = false // a service that recovers after a failover must not be stopped
	return at != "" && g.Health() == clinit.Down
}

// failedStandbys returns the nodes that are no standby only because the group has failed there. With failback it
// returns none, because clearing them could move a working service.
func (a *addition) failedStandbys() []string {
	g, _ := a.state()
	if g.Cluster == nil || a.parsed.Policy(a.group).Failback {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(a.all), func(n string) bool {
		return !slices.ContainsFunc(g.Cluster.Obstacles, func(o clinit.Obstacle) bool {
			return o.Node == n && o.Code == problemcode.GroupFailedThere && o.Subject == a.group
		})
	})
}

// stopNodes returns the nodes that run the stop commands before the group is added.
func (a *addition) stopNodes() []string {
	return slices.DeleteFunc(slices.Clone(a.all), func(n string) bool {
		return !a.isNew() || !a.spec.Has("stop") || !a.allows(n)
	})
}

// steps describes what perform will do.
func (a *addition) steps() []provision.Step {
	steps := a.unitSteps([]provision.Step{})
	for _, n := range a.stopNodes() {
		steps = provision.AddStep(steps, n, "stop a copy that runs already, with the command of --stop")
	}
	for _, n := range a.all {
		t := a.tables[n]
		if text, is := t.next.Packages[a.group]; is && text != t.Packages[a.group] {
			steps = provision.AddStep(steps, n, "get /etc/hanfs/"+a.group+".conf from "+a.own)
		}
		for path, text := range t.next.Guests {
			if n != a.own && !slices.Equal(text, t.Guests[path]) {
				steps = provision.AddStep(steps, n, "get "+path+" from "+a.own)
			}
		}
	}
	for _, n := range a.all {
		if len(a.missing[n]) > 0 {
			steps = provision.AddStep(steps, n, "add to "+build.TableFile+":", a.missing[n]...)
		}
	}
	for _, n := range a.where(func(t *table) bool { return !t.Running || !t.Enabled }) {
		steps = provision.AddStep(steps, n, "start clinit, now and at each boot")
	}
	for _, n := range a.failedStandbys() {
		steps = provision.AddStep(steps, n, "forget that "+a.group+" has failed there")
	}
	// A group that works already needs no start.
	if g, _ := a.state(); g.Summary() == "running" && !a.hasFailed() {
		return a.effectSteps(steps, true)
	}
	steps = a.effectSteps(steps, false)
	for _, n := range a.all {
		does := "be ready to run " + a.group
		if where := a.tables[n].facts.Interfaces; len(where) > 0 {
			does += ", with " + strings.Join(where, " and ")
		}
		if a.allows(n) {
			steps = provision.AddStep(steps, n, does)
		}
	}
	does := "start " + a.group
	if a.spec.Has("guest") {
		does += ", or adopt it without a reboot where it runs"
	}
	return append(steps, provision.Step{Nodes: []string{"one node"}, Does: does})
}

// perform changes the nodes and starts the group. Every other copy of the service is stopped before a table names it;
// see [Add].
func (a *addition) perform(ctx context.Context) error {
	if err := a.Do(ctx, a.all, machine.StepDisableUnits, a.units(a.tables[a.own].next.Table)); err != nil {
		return err
	}
	if err := a.Do(ctx, a.stopNodes(), machine.StepRunStops, a.spec.Scripts(a.lines, "stop")); err != nil {
		return err
	}
	if err := a.write(ctx, true); err != nil {
		return err
	}
	// Make the nodes forget earlier failures of the group, so that they try it again. A group that is down is stopped
	// first.
	toClear := a.failedStandbys()
	if _, at := a.state(); a.hasFailed() {
		if err := a.stop(ctx, at); err != nil {
			return err
		}
		toClear = a.all
	}
	if err := a.Do(ctx, toClear, machine.StepClearGroup, a.group); err != nil {
		return err
	}
	err := a.start(ctx)
	if err == nil {
		err = a.review(ctx)
	}
	if errors.Is(err, ErrGroupFailed) {
		return fmt.Errorf("%w. Correct that and type the same command again, or type: clinit remove %s", err, a.group)
	}
	return err
}

// start starts the group and waits for the result. Every 20 seconds it prints the reason for the delay, if that has
// changed.
func (a *addition) start(ctx context.Context) error {
	a.Say("Waiting for %s to start\n", a.group)
	done := make(chan error, 1)
	go func() { done <- a.setLevel(ctx, a.own, machine.Level{Group: a.group, Level: "run"}) }()
	for lastReason := ""; ; {
		select {
		case err := <-done:
			if errors.Is(err, ErrGroupFailed) { // only the group's own node has the messages of its lines
				if g, _, _ := a.current(ctx); g.Cause != "" && !strings.Contains(err.Error(), g.Cause) {
					err = fmt.Errorf("%w: %s", err, g.Cause)
				}
			}
			return err
		case <-time.After(20 * time.Second):
		}
		g, _, _ := a.current(ctx) // the wait reports what fails
		why := waitingFor(g)
		if why != "" && why != lastReason {
			a.Say("  %s\n", why)
		}
		lastReason = why
	}
}

// waitingFor says what delays the start of a group, or returns "" if nothing is known.
func waitingFor(g clinit.GroupReport) string {
	var all []string
	for _, p := range g.Reasons() {
		if p.Code != problemcode.GroupChanging {
			all = append(all, p.Text)
		}
		if p.Code == problemcode.CheckPending {
			all = append(all, "a slow server needs a longer start period: see CHECKS in cltab(5)")
		}
		if p.Code == problemcode.LineRunning && p.Subject == g.Name+":start" {
			all = append(all, "a server that stays in the foreground needs --command, and not --start")
		}
	}
	return strings.Join(all, "; ")
}

// current returns the group as its node sees it now, and that node.
func (a *addition) current(ctx context.Context) (g clinit.GroupReport, at string, err error) {
	err = a.Each(a.all, func(n string) (err error) {
		a.tables[n].Report, err = a.Call(ctx, n, machine.StepInspectDaemon, struct{}{})
		return err
	})
	g, at = a.state()
	return g, at, err
}

// review checks that the started group runs, and stores in a.result where. It fails if the group has local data,
// and leaves a task for anything else that would keep the service from surviving the loss of that node.
func (a *addition) review(ctx context.Context) error {
	report, err := a.Call(ctx, a.own, machine.StepAwaitHealth, a.group)
	if err != nil {
		return err
	}
	g, at, err := a.current(ctx)
	if err != nil {
		return err
	}
	// A check that was added to a running group does not make the group fail, so look at the checks themselves.
	unchecked := slices.ContainsFunc(g.Lines, func(l clinit.LineReport) bool {
		return l.Mode == string(cltab.Check) && !l.Passed
	})
	isRunning := report != nil && g.Cluster != nil && g.Summary() == "running"
	if !isRunning || g.Health() == clinit.Down || unchecked {
		return groupError{fmt.Errorf("group %s is %s: %s", a.group, g.Where(), strings.Join(g.Why(), "; "))}
	}
	storage, err := a.Call(ctx, at, machine.StepInspectStorage, a.group)
	if err != nil {
		return err
	}
	if storage.Local != "" && !g.Cluster.Limited {
		return a.rejectLocalData(ctx, at, append([]string{storage.Local}, storage.MoreLocal...))
	}
	a.result = a.group + " runs on " + g.Node
	if seen, _ := machine.GroupOf(report, a.group); seen.Cluster != nil && len(seen.Cluster.Standby) > 0 {
		a.result += ", and " + strings.Join(seen.Cluster.Standby, " or ") + " can take it over"
	}
	for _, p := range report.Problems() {
		if slices.Contains(p.Groups, a.group) {
			a.Leave(a.own, p.String())
		}
	}
	a.tryAddresses(ctx, at)
	if a.spec.Has("agent", "guest", "nfs") { // their data may be on a disk that moves with them
		return nil
	}
	isCheckLine := func(l clinit.LineReport) bool { return l.Mode == string(cltab.Check) }
	if a.spec.Has("address") && !slices.ContainsFunc(g.Lines, isCheckLine) {
		a.Leave(at, a.group+" has no check, so the status does not show whether its address answers. Type the same command with --check tcp:PORT, or with a URL.")
	}
	if storage.ReadOnly != "" {
		a.Leave(at, fmt.Sprintf("%s cannot write to a shared volume. If it has data, add ReadWritePaths= with that directory to its section [Service] on every node, and restart it:",
			storage.ReadOnly),
			"systemctl edit "+storage.ReadOnly, "clinit restart "+a.group)
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/ocf"
	"github.com/o2cb-go/o2cb/internal/trust"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// CheckAgents compares the lines of a table that name OCF resource agents with the agents on this
// machine. It runs each agent once, to read its metadata, and takes at most about half a minute.
func CheckAgents(ctx context.Context, table *cltab.Table) conf.Findings {
	return ocf.Check(ctx, ocf.Root(), member.NodeName(), table)
}

// AgentActive reports whether the OCF resource that a line starts is active on this machine already. It does not run
// an agent that other users can change.
func AgentActive(ctx context.Context, l cltab.Line) bool {
	return l.Agent() != "" && !l.Generated() && trust.Check(ocf.Path(l.Agent())) == nil && ocf.Active(ctx, ocf.Root(), l)
}

// vetted is what the agents have said about a text of the table.
type vetted struct {
	text  string
	wrong conf.Findings
}

// changedAgents returns the lines of a new table that would restart a running group with another agent or other
// parameters.
func (d *daemon) changedAgents(table *cltab.Table) []cltab.Line {
	var changed []cltab.Line
	for _, l := range table.Lines {
		if l.Agent() == "" || l.Generated() || !table.Policy(l.Group).Allows(d.node) {
			continue
		}
		g, _ := d.engine.Group(l.Group)
		seen, _ := d.placement.Group(l.Group)
		running := l.Levels.Has(g.Level) || l.Levels.Has(seen.Wish.Level) // here, or on another node
		if running && !slices.ContainsFunc(d.table.Group(l.Group), func(old cltab.Line) bool { return old.Command == l.Command }) {
			changed = append(changed, l)
		}
	}
	return changed
}

// vetAgents reads the table and checks its changed agents for the next reread, so that a misspelt word stops no group.
// Agents are too slow for the loop; inLoop runs a function there.
func (d *daemon) vetAgents(inLoop func(func()) bool) {
	f := d.read()
	if f.err != nil {
		return // reread reports it
	}
	text := f.text
	var changed []cltab.Line
	inLoop(func() {
		if text != d.table.text {
			table, _ := cltab.Parse(d.Table, text)
			changed = d.changedAgents(table)
		}
	})
	if len(changed) > 0 {
		wrong := ocf.Check(d.context, ocf.Root(), d.node, &cltab.Table{Lines: changed}).Errors()
		inLoop(func() { d.table.vetted = vetted{text, wrong} })
	}
}

// wrongAgents returns the errors that vetAgents has found in a table.
func (d *daemon) wrongAgents(table *cltab.Table, text string) conf.Findings {
	changed := d.changedAgents(table)
	switch {
	case len(changed) == 0:
		return nil
	case text == d.table.vetted.text:
		return d.table.vetted.wrong
	}
	return conf.Findings{{Pos: changed[0].Pos, Severity: "error", Code: cltab.CodeAgent,
		Found: "a line that has changed while it was checked", Expected: "a file that is complete", Mend: "type the command again"}}
}

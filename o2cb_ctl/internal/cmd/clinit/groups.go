// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// groupIndex has the groups of the table and those of the daemon, which may still use an earlier table.
type groupIndex struct {
	table    *cltab.Table // empty if it cannot be read
	tableErr error
	report   clinit.Report // empty without a daemon
}

// readGroups reads the table and the report.
func (c *call) readGroups(ctx context.Context) groupIndex {
	x := groupIndex{report: c.readReport(ctx)}
	x.table, _, x.tableErr = cltab.Load(cmp.Or(c.config.Table, x.report.Table, cltab.DefaultPath))
	if x.tableErr != nil {
		x.table = new(cltab.Table)
	}
	return x
}

// names returns the groups of the table, followed by those that only the daemon knows.
func (x groupIndex) names() []string {
	names := x.table.Groups()
	for _, g := range x.report.Groups {
		if !slices.Contains(names, g.Name) {
			names = append(names, g.Name)
		}
	}
	return names
}

func (x groupIndex) has(group string) bool { return slices.Contains(x.names(), group) }

// state returns what the daemon reports about a group. It is empty for a group that the daemon does not know.
func (x groupIndex) state(group string) clinit.GroupReport {
	g, _ := machine.GroupOf(&x.report, group)
	return g
}

// hasLevel reports whether the user has written a line of the group for this level. Lines that clinit
// generates do not count.
func (x groupIndex) hasLevel(group, level string) bool {
	return slices.ContainsFunc(x.table.Group(group), func(l cltab.Line) bool {
		return !l.Generated() && l.Levels.Has(level)
	})
}

// runLevels returns the levels that start something in a group.
func (x groupIndex) runLevels(group string) (levels []string) {
	for _, l := range x.table.Group(group) {
		if l.Generated() || l.Mode == cltab.Off {
			continue
		}
		names := l.Levels.Names()
		// A list of levels without commas is ambiguous: Names returns the whole text first, and then each character.
		// Only for digits, as in "345", are the characters meant as levels.
		text := string(l.Levels)
		isOneWord := !strings.Contains(text, ",") && strings.Trim(text, "0123456789") != ""
		if isOneWord {
			names = names[:1]
		}
		for _, name := range names {
			if name != wordStop && name != "test" && !slices.Contains(levels, name) {
				levels = append(levels, name)
			}
		}
	}
	return levels
}

// groupOfLine returns the group that has a unit or a line of that name, or "".
func (x groupIndex) groupOfLine(name string) string {
	for _, l := range x.table.Lines {
		if l.Tag == name || l.Unit() == name || l.Unit() == name+".service" {
			return l.Group
		}
	}
	return ""
}

// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// DefaultPath is where clinit looks for its table.
const DefaultPath = "/etc/cltab"

// Mode determines how a line runs.
type Mode string

// The modes of a line.
const (
	Wait    Mode = "wait"    // run once, and wait for it to exit before the next line
	Once    Mode = "once"    // start, and continue with the next line
	Respawn Mode = "respawn" // like Once, but restart it whenever it exits
	Off     Mode = "off"     // stop it if it runs
	Test    Mode = "test"    // like Wait, but a nonzero exit status makes the group FAILED
)

var modes = []string{string(Wait), string(Once), string(Respawn), string(Off), string(Test), ocfMode}

// Levels is the levels column as written in the table. A column that contains a comma is a list of names, so "run,"
// is only the level run. A column without a comma means its whole text and each of its characters: "12" means the
// levels 1, 2 and 12.
type Levels string

// negationPrefix inverts a Levels value: it then has all levels that it does not name. It cannot appear in a file.
const negationPrefix = "\x00"

// Has reports whether the column includes a level. Levels are compared as text.
func (l Levels) Has(level string) bool {
	if level == "" {
		return false
	}
	if others, not := strings.CutPrefix(string(l), negationPrefix); not {
		return !Levels(others).Has(level)
	}
	if strings.Contains(string(l), ",") {
		for name := range strings.SplitSeq(string(l), ",") { // Names would allocate, and this is a hot path
			if strings.Contains(name, level) && strings.Trim(name, blanks) == level {
				return true
			}
		}
		return false
	}
	return string(l) == level || len([]rune(level)) == 1 && strings.Contains(string(l), level)
}

// Names returns the levels in the column. For a list, these are its names. Otherwise they are the
// whole column and each of its characters.
func (l Levels) Names() []string {
	var names []string
	add := func(name string) {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if strings.Contains(string(l), ",") {
		for name := range strings.SplitSeq(string(l), ",") {
			add(strings.Trim(name, blanks))
		}
		return names
	}
	add(string(l))
	for _, r := range string(l) {
		add(string(r))
	}
	return names
}

// Line is one process or unit of a group.
type Line struct {
	Group   string
	Tag     string // names the line within its group
	Levels  Levels
	Mode    Mode
	Command string // for /bin/sh, or unit:NAME, or a built-in program (see Own)
	Pos     conf.Pos

	Timeout  time.Duration // when a wait, test or check line is stopped; 0 means no limit
	StopWait time.Duration // from SIGTERM to SIGKILL
	UnitTime bool          // the line is a unit without its own StopWait, so systemd's stop timeout applies
	StopMain bool          // SIGINT and SIGTERM go to the main process only
	Watch    Watch         // for a check, or for the monitor of a resource agent
	Guest    Guest         `json:",omitzero"` // for the lines of a libvirt guest

	// CrashStartPeriod replaces Watch.StartPeriod after the service or its node has crashed, unless it is 0.
	CrashStartPeriod time.Duration `json:",omitempty"`
	// Awaits has the tags of the checks of databases, separated by spaces. The start period of this check begins
	// when they have passed.
	Awaits string `json:",omitempty"`
}

// unitPrefix marks a command that names a unit of systemd.
const unitPrefix = "unit:"

// Unit returns the name of the unit that the line runs, or "" for a command.
func (l Line) Unit() string {
	name, ok := strings.CutPrefix(l.Command, unitPrefix)
	if !ok {
		return ""
	}
	return name
}

// Same reports whether two lines run the same thing in the same way. Their levels, limits and
// positions may differ.
func (l Line) Same(other Line) bool {
	return l.Group == other.Group && l.Tag == other.Tag && l.Mode == other.Mode && l.Command == other.Command
}

// String returns the line in the syntax of a table.
func (l Line) String() string {
	return strings.Join([]string{l.Group, l.Tag, string(l.Levels), string(l.Mode), l.Command}, ":")
}

// Table is a parsed table. It does not change after Parse.
type Table struct {
	Lines []Line // in the order of the file

	Socket string // the daemon's socket; empty if not set
	Clstat string // the status file; empty if not set
	Log    string // the file for the output of lines; empty if not set
	Hook   string // a command to run on each change of a group; empty if not set

	Boot map[string]string // the level of a group at boot

	Services []string // cluster groups of the setting service
	Cluster  []string // groups that run on one node of the cluster at a time
	Local    []string // groups that are declared to run on every node

	withLocal bool // a setting "with" names a local group

	// Ignored holds the findings of Parse about lines that have no effect, although the table probably needs them.
	Ignored conf.Findings

	slowChecks conf.Findings // see CheckStartPeriods

	index groupIndex // see Group

	policies map[string]*Policy  // by group
	restarts map[string]Restarts // by group, from the setting "restarts"
	checked  map[string]bool     // the groups that have checks
	after    map[string][]string // by group: the groups that have to run before it
	unclear  map[string]string   // groups that must not start, and why

	followers map[string][]string // the inverse of after

	resources map[[2]string]*resource // by group and tag

	name     string // of the file
	settings []setting
}

// Groups lists the groups in the order in which they first appear.
func (t *Table) Groups() []string {
	var groups []string
	seen := make(map[string]bool)
	for _, l := range t.Lines {
		if !seen[l.Group] {
			seen[l.Group] = true
			groups = append(groups, l.Group)
		}
	}
	return groups
}

// Group returns the lines of a group in their order.
func (t *Table) Group(name string) []Line {
	var lines []Line
	if t.index.covers(t.Lines) {
		positions := t.index.positions[name]
		lines = slices.Grow(lines, len(positions))
		for _, i := range positions {
			lines = append(lines, t.Lines[i])
		}
		return lines
	}
	// The caller has built this table, or has replaced the lines in its copy of a parsed one.
	for _, l := range t.Lines {
		if l.Group == name {
			lines = append(lines, l)
		}
	}
	return lines
}

// groupIndex finds the lines of a group without a search. Many callers ask for each group in turn, which would
// otherwise take quadratic time.
type groupIndex struct {
	lines     []Line
	positions map[string][]int // by group: the indices in lines, in ascending order
}

// covers reports whether the index was built for this slice, which must not be empty.
func (x groupIndex) covers(lines []Line) bool {
	return len(lines) > 0 && len(lines) == len(x.lines) && &lines[0] == &x.lines[0]
}

// addLine appends a line to the table and to its index.
func (t *Table) addLine(l Line) {
	t.index.positions[l.Group] = append(t.index.positions[l.Group], len(t.Lines))
	t.Lines = append(t.Lines, l)
	t.index.lines = t.Lines
}

// String formats the table without comments: first the settings, then the lines. Parsing the result
// yields the same table.
func (t *Table) String() string {
	var b strings.Builder
	for _, s := range t.settings {
		fmt.Fprintf(&b, ":::%s:%s\n", s.name, s.value)
	}
	for _, l := range t.Lines {
		if r := t.resources[[2]string{l.Group, l.Tag}]; r != nil {
			fmt.Fprintln(&b, r.source)
		} else if !l.Generated() && l.GuestAction() == "" {
			fmt.Fprintln(&b, l)
		}
	}
	return b.String()
}

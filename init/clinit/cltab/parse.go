// SPDX-License-Identifier: Apache-2.0

package cltab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/message/pacemaker"
	"github.com/o2cb-go/o2cb/internal/sys/textfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
)

// Parse works in three steps. It reads all lines and collects the settings. It then applies the settings, which may
// name any line of the file. Finally it inserts the generated lines.

// MaxSize is the maximum size of a table in bytes.
const MaxSize = 1 << 20

// maxLines limits the lines and settings of a table, because the advice for each wrong setting may search all lines.
const maxLines = 10000

// Codes of the findings in a table. They do not change between releases.
const (
	CodeNUL        cluster.Code = "nul"              // a NUL byte
	CodeFields     cluster.Code = "cltab-fields"     // fewer than five fields
	CodeEmpty      cluster.Code = "cltab-empty"      // a required field is empty
	CodeName       cluster.Code = "cltab-name"       // a group, tag or level that the status file cannot show
	CodeLevels     cluster.Code = "cltab-levels"     // no level, so the line never runs
	CodeMode       cluster.Code = "cltab-mode"       // an unknown mode
	CodeDuplicate  cluster.Code = "cltab-duplicate"  // a tag that appears twice in a group
	CodeComment    cluster.Code = "cltab-comment"    // an indented comment
	CodeUnit       cluster.Code = "cltab-unit"       // not the name of a unit that can run
	CodeEscapes    cluster.Code = "cltab-escapes"    // a command whose processes clinit cannot stop
	CodeMissing    cluster.Code = "cltab-missing"    // a program or a file that this machine lacks
	CodeSetting    cluster.Code = "cltab-setting"    // an unknown setting
	CodeValue      cluster.Code = "cltab-value"      // an invalid value for a setting
	CodeUnclear    cluster.Code = "cltab-unclear"    // a misspelt word that would let a group run on every node
	CodeOwned      cluster.Code = "cltab-owned"      // a setting that applies only to cluster groups
	CodePlacement  cluster.Code = "cltab-placement"  // a rule for the placement or order of a group that is not understood, and is ignored
	CodeEverywhere cluster.Code = "cltab-everywhere" // a file system or an address that each node would take
	CodeBoot       cluster.Code = "cltab-boot"       // a cluster group without a level at boot
	CodeLoneLevel  cluster.Code = "cltab-lone-level" // a level of one line, which may be intentional: no other line waits for it
	CodeSettingFor cluster.Code = "cltab-setting-of" // a setting for a line or group that does not exist
)

// Brief describes a finding by its position and code only. Use it for logs: the full finding quotes
// the table, which may contain passwords.
func Brief(f conf.Finding) string {
	if f.Line == 0 {
		f.File = f.Pos.File
		f.Line = f.Pos.Line
		f.Column = f.Pos.Column
	}
	return fmt.Sprintf("%s:%d:%d: %s [%s]; for details type: clinit check",
		f.File, f.Line, f.Column, f.Severity, f.Code)
}

// blanks are the characters that may surround a field. A carriage return remains if an editor has added spaces
// after it.
const blanks = " \t\r"

// CutComment removes the comment from a text that has no quotes. A comment begins with a # that follows a blank.
func CutComment(text string) string {
	at := strings.Index(strings.ReplaceAll(text, "\t", " "), " #")
	if at < 0 {
		return text
	}
	return strings.TrimRight(text[:at], blanks)
}

// Load reads the table at path. The error is a *conf.Error and reports only I/O failures, including
// a missing file. Problems in the text are returned as findings.
func Load(path string) (*Table, conf.Findings, error) {
	text, err := textfile.Text(path, MaxSize)
	if err != nil {
		return nil, nil, err
	}
	t, findings := Parse(path, text)
	return t, findings, nil
}

// Parse parses a table. The findings use name as their file name. The returned table contains
// everything that could be parsed, and must not be run if the findings include errors.
func Parse(name, text string) (*Table, conf.Findings) {
	table := &Table{
		name:      name,
		index:     groupIndex{positions: make(map[string][]int)},
		Boot:      make(map[string]string),
		policies:  make(map[string]*Policy),
		restarts:  make(map[string]Restarts),
		checked:   make(map[string]bool),
		after:     make(map[string][]string),
		followers: make(map[string][]string),
		unclear:   make(map[string]string),
		resources: make(map[[2]string]*resource),
	}
	p := &parser{
		Lines:       conf.Lines{Name: name},
		table:       table,
		lineNumbers: make(map[[2]string]int),
		lineIndex:   make(map[[2]string]int),
		groups:      make(map[string]bool),
		inCluster:   make(map[string]bool),
		rejected:    make(map[string]bool),
		hasAddress:  make(map[groupAddress]bool),
		leading:     make(map[string][]Line),
		trailing:    make(map[string][]Line),
		services:    make(map[string]conf.Pos),
		instances:   make(map[string][2]string),
		checkTags:   make(map[[2]string]int),
	}
	p.Each(text, MaxSize, p.read)
	if p.pacemakerLine != nil && len(table.Lines) == 0 {
		return table, p.pacemakerLine // the errors in the other lines have the same cause
	}
	if count := len(table.Lines) + len(table.settings); count > maxLines {
		// Without its settings, a cluster group would be a local one.
		table.Lines = nil
		table.settings = nil
		p.Number = 1
		p.Note(1, cluster.SeverityError, conf.CodeFileTooLarge, fmt.Sprintf("a table of %d lines and settings", count),
			fmt.Sprintf("at most %d", maxLines), "check that this is the right file")
		return table, p.Sorted()
	}

	// Guests come first, because the other settings may name their groups.
	p.addGuests()
	p.applySettings()
	p.defaultLevels()
	p.checkBoot()
	p.checkContainers()

	// The checks look at the lines of the agents to choose their start periods, so insert these first.
	p.addAgents()
	p.insertGenerated()

	// The order of the other generated lines in a group follows from the order of these calls: the test of the volumes
	// comes first, then the addresses, and then the lines of the file.
	p.addChecks()
	p.addAddresses()
	p.addVolumes()
	p.insertGenerated()
	return p.table, p.Sorted()
}

// addFirst makes a generated line the first of its group. It takes effect in insertGenerated.
func (p *parser) addFirst(l Line) { p.leading[l.Group] = append(p.leading[l.Group], l) }

// addLast makes a generated line the last of its group. It takes effect in insertGenerated.
func (p *parser) addLast(l Line) { p.trailing[l.Group] = append(p.trailing[l.Group], l) }

// insertGenerated inserts the lines of addFirst and addLast into the table, in one pass.
func (p *parser) insertGenerated() {
	count := 0
	for group := range p.groups {
		count += len(p.leading[group]) + len(p.trailing[group])
	}
	if count == 0 {
		return
	}
	t := p.table
	old := t.index
	t.Lines = make([]Line, 0, len(old.lines)+count)
	t.index = groupIndex{positions: make(map[string][]int, len(old.positions))}
	for i, l := range old.lines {
		positions := old.positions[l.Group]
		if i == positions[0] {
			for _, generated := range slices.Backward(p.leading[l.Group]) {
				t.addLine(generated)
			}
		}
		t.addLine(l)
		if i == positions[len(positions)-1] {
			for _, generated := range p.trailing[l.Group] {
				t.addLine(generated)
			}
		}
	}
	clear(p.leading)
	clear(p.trailing)
}

// parser holds the state of one call of Parse.
type parser struct {
	conf.Lines
	line        string // the current line, without its newline
	table       *Table
	lineNumbers map[[2]string]int // by group and tag; includes lines with errors
	lineIndex   map[[2]string]int // index in table.Lines by group and tag, until generated lines are inserted
	groups      map[string]bool   // the groups that have a valid line
	inCluster   map[string]bool   // the groups of table.Cluster
	rejected    map[string]bool   // GROUP and GROUP/TAG of each line with errors
	addresses   []floatingAddress // collected for addAddresses
	checks      []Line            // collected for addChecks
	checkTags   map[[2]string]int // by group and tag: the highest number that was appended to the tag, or 1

	hasAddress        map[groupAddress]bool // the entries of addresses
	leading, trailing map[string][]Line     // by group: the generated lines that wait for insertGenerated

	instances     map[string][2]string // group and tag by OCF instance name
	services      map[string]conf.Pos  // position of each group's setting "service"
	missingGroups []missingGroup       // collected during one pass of applySettings
	pacemakerLine conf.Findings        // the first line that belongs to a file of Pacemaker
}

// report adds a finding for the current line. Its column is where the text at first occurs in that line, or 1 if at
// is empty or does not occur.
func (p *parser) report(at string, severity cluster.Severity, code cluster.Code, found, expected, fix string) {
	p.Note(p.pos(at).Column, severity, code, found, expected, fix)
}

// markIgnored adds the last finding to Table.Ignored.
func (p *parser) markIgnored() {
	p.table.Ignored = append(p.table.Ignored, p.Findings[len(p.Findings)-1])
}

// pos returns the position of the first occurrence of part in the current line.
func (p *parser) pos(part string) conf.Pos {
	column := 1
	if at := strings.Index(p.line, part); part != "" && at > 0 {
		column += at
	}
	return p.Pos(column)
}

// read parses one line of the file.
func (p *parser) read(line string) {
	p.line = line
	text := strings.Trim(p.line, blanks)
	switch {
	case text == "" || p.line[0] == '#':
		return
	case text[0] == '#':
		p.report("#", cluster.SeverityWarning, CodeComment, "an indented comment",
			"a # in the first column", "remove the spaces before it")
		return
	case strings.Contains(p.line, "\x00"):
		p.report("\x00", cluster.SeverityError, CodeNUL, "a NUL byte", "text", "write the line again")
		return
	case strings.HasPrefix(text, ":::"):
		p.readSetting(text[len(":::"):])
		return
	}

	// Split the line into its fields. The last one, the command, may contain colons.
	fields := strings.SplitN(p.line, ":", 5)
	if (len(fields) < 5 || !printable(strings.Trim(fields[0], blanks))) && p.reportPacemakerLine(text) {
		return
	}
	if len(fields) < 5 {
		fix := "add what is missing, or make it a comment with # in the first column"
		if strings.HasPrefix(text, ":") {
			fix = colonsFix
		}
		p.report("", cluster.SeverityError, CodeFields,
			fmt.Sprintf("%d of 5 fields in %s", len(fields), textfile.Quote(text)), "group:tag:levels:mode:command", fix)
		return
	}
	for i, field := range fields {
		if i < len(fields)-1 {
			field = textfile.PlainBlanks(field)
		}
		fields[i] = strings.Trim(field, blanks)
	}
	l := Line{
		Group:    fields[0],
		Tag:      fields[1],
		Levels:   Levels(fields[2]),
		Mode:     Mode(strings.ToLower(fields[3])),
		Command:  fields[4],
		Pos:      p.pos(""),
		StopWait: DefaultStopWait,
	}
	if l.Mode == Test {
		l.Timeout = DefaultTestTimeout
	}
	if l.Unit() != "" {
		l.Command = CutComment(l.Command)
	}

	// Check the line, and add it to the table only if that finds no error.
	before := len(p.Findings)
	var r *resource
	if isAgentLine(l) {
		l, r = p.readAgent(l)
	}
	l.UnitTime = l.Unit() != ""
	p.checkLine(l, fields[3])
	if len(p.Findings[before:].Errors()) == 0 {
		if r != nil {
			p.table.resources[[2]string{l.Group, l.Tag}] = r
		}
		p.groups[l.Group] = true
		p.lineIndex[[2]string{l.Group, l.Tag}] = len(p.table.Lines)
		p.table.addLine(l)
	} else {
		p.rejected[l.Group], p.rejected[l.Group+"/"+l.Tag] = true, true
	}
}

// colonsFix is the advice for a line that begins with too few colons.
const colonsFix = "if it is a setting, begin it with three colons (:::)"

// reportPacemakerLine reports an invalid line if it belongs to a file of Pacemaker.
func (p *parser) reportPacemakerLine(text string) bool {
	kind := pacemaker.Recognise(text)
	if kind == "" {
		return false
	}
	p.report("", cluster.SeverityError, CodeFields, kind, "group:tag:levels:mode:command", pacemaker.Advice)
	if p.pacemakerLine == nil {
		p.pacemakerLine = conf.Findings{p.Findings[len(p.Findings)-1]}
	}
	return true
}

// checkLine reports what is wrong with a line. mode is its mode as the file spells it.
func (p *parser) checkLine(l Line, mode string) {
	for _, f := range []struct{ what, value string }{{"group", l.Group}, {"tag", l.Tag}} {
		switch {
		case l.Group == "" && l.Tag == "": // a setting with two colons, whose value has colons too
			p.report("", cluster.SeverityError, CodeEmpty, "a line without a "+f.what, "group:tag:levels:mode:command", colonsFix)
		case f.value == "":
			p.report("", cluster.SeverityError, CodeEmpty, "a line without a "+f.what,
				"group:tag:levels:mode:command", "name its "+f.what)
		case !printable(f.value):
			p.report(f.value, cluster.SeverityError, CodeName,
				fmt.Sprintf("the %s %s", f.what, textfile.Quote(f.value)),
				"a name without spaces and control characters", "remove them")
		}
	}
	if slices.ContainsFunc(l.Levels.Names(), func(name string) bool { return !printable(name) }) {
		p.report(string(l.Levels), cluster.SeverityWarning, CodeLevels,
			"a space in the levels "+textfile.Quote(string(l.Levels)),
			"levels as characters (12) or as a list (start,run)", "put commas between the levels")
	}
	switch {
	case !slices.Contains(modes, string(l.Mode)):
		const expected = "wait, once, respawn, off, test or ocf"
		fix := suggest("write %s", strings.ToLower(mode), modes, "use "+expected)
		switch {
		case strings.HasPrefix(l.Command, heartbeatProvider):
			fix = "write " + ocfMode
		case unitClass(string(l.Mode)):
			fix = "write respawn:unit:NAME.service"
		}
		p.report(mode, cluster.SeverityError, CodeMode, "the mode "+textfile.Quote(mode), expected, fix)
	case l.Command == "" && l.Mode != Off:
		p.report("", cluster.SeverityError, CodeEmpty, "a line without a command",
			"group:tag:levels:mode:command", "write the command, or the mode off")
	}
	p.checkCommand(l)
	if l.Group != "" && l.Tag != "" {
		key := [2]string{l.Group, l.Tag}
		if first, twice := p.lineNumbers[key]; twice {
			p.report(l.Tag, cluster.SeverityError, CodeDuplicate,
				fmt.Sprintf("the tag %s of group %s a second time", textfile.Quote(l.Tag), textfile.Quote(l.Group)),
				"a tag once in a group", fmt.Sprintf("rename it; the first is in line %d", first))
		} else {
			p.lineNumbers[key] = p.Number
		}
	}
}

// uniqueCheckTag returns a tag that no other check of the group has: tag, tag-2, tag-3 and so on.
func (p *parser) uniqueCheckTag(group, tag string) string {
	first := [2]string{group, tag}
	unique := first
	for p.checkTags[unique] > 0 {
		p.checkTags[first]++
		unique[1] = fmt.Sprintf("%s-%d", tag, p.checkTags[first])
	}
	p.checkTags[unique] = 1
	return unique[1]
}

// printable reports whether a name can appear in the status file, whose fields are separated by blanks.
func printable(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r == 0x7f || r == '\u00a0' })
}

// SPDX-License-Identifier: Apache-2.0

package console

import (
	"fmt"
	"slices"
	"strings"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// item is a line that can be selected.
type item struct {
	on   section
	name string
}

// table is a part of the screen.
type table struct {
	on     section
	header line
	lines  []line
	empty  string // the text to show if there are no lines; "" omits the table
}

// tables returns the parts of the screen, from the top.
func tables(s state, l later) []table {
	if !s.known {
		return nil
	}
	// Fill in each node's state, the third cell, once the verdict has arrived.
	members := make([]line, len(s.nodes))
	for i, n := range s.nodes {
		members[i] = slices.Clone(n)
		if l.judged != nil && len(n) > 2 {
			if j := slices.IndexFunc(l.judged.Nodes, func(o verdict.Node) bool { return o.Name == n[0] }); j >= 0 {
				members[i][2] = l.judged.Nodes[j].String()
			}
		}
	}
	return []table{
		{nodes, line{"NODE", "ADDRESS", "STATE", "NETWORK"}, members,
			"no cluster is online on this machine: o2cb_ctl online, or o2cb_ctl init"},
		{volumes, line{"VOLUME", "DISK", "SIZE"}, s.volumes, ""},
		{groups, line{"GROUP", "STATE", "ON", "NOTE"}, s.groups, ""},
		{locks, line{"LOCK", "HOLDER", "WAITING"}, s.locks, ""},
		{noticed, line{"NOTICED"}, l.noticed(), ""},
	}
}

// items returns what can be selected, from the top.
func items(s state) []item {
	var all []item
	if s.cluster != "" {
		for _, n := range s.nodes {
			all = append(all, item{nodes, n[0]})
		}
	}
	for _, g := range s.groups {
		if len(g) > 1 { // a single cell is an error message
			all = append(all, item{groups, g[0]})
		}
	}
	return all
}

// Styles. Each is also visible without colour: the selected line has a mark.
var (
	bold     = lipgloss.NewStyle().Bold(true)
	faint    = lipgloss.NewStyle().Faint(true)
	selected = lipgloss.NewStyle().Reverse(true)
)

// draw returns the tables as lines of at most width columns, and the index of the line of the selected item
// at.
func draw(all []table, at item, width int) (text []string, place int) {
	for _, t := range all {
		if len(t.lines) == 0 && t.empty == "" {
			continue
		}
		if len(text) > 0 {
			text = append(text, "")
		}
		if len(t.lines) == 0 {
			text = append(text, clip(" "+t.empty, width))
			continue
		}
		if t.on == noticed {
			t.lines = wrapAll(t.lines, width)
		}
		widths := columns(t)
		text = append(text, bold.Render(clip(" "+row(t.header, widths), width)))
		for _, l := range t.lines {
			if t.on == at.on && l[0] == at.name {
				place = len(text)
				text = append(text, selected.Render(clip(">"+row(l, widths), width)))
				continue
			}
			text = append(text, clip(" "+row(l, widths), width))
		}
	}
	return text, place
}

// wrapAll wraps the rows of problems to the width of the screen. Each fix begins a new line, and only the
// first line has the name of the check.
func wrapAll(found []line, width int) []line {
	name := 0
	for _, f := range found {
		name = max(name, lipgloss.Width(f[0]))
	}
	var lines []line
	for _, f := range found {
		label := f[0]
		for _, text := range f[1:] {
			// The margin and the gap between the columns take up 4 columns. The text gets at least 10.
			for part := range strings.SplitSeq(ansi.Wordwrap(cli.Visible(text), max(10, width-name-4), ""), "\n") {
				if part != "" {
					lines, label = append(lines, line{label, part}), ""
				}
			}
		}
	}
	return lines
}

// maxCellWidth is how many columns a cell may take, unless it is the last one.
const maxCellWidth = 36

// columns returns the width of each column of a table. The last cell of a row with several cells is not
// padded, and does not count.
func columns(t table) []int {
	widths := make([]int, len(t.header))
	for _, l := range append([]line{t.header}, t.lines...) {
		for i, cell := range l {
			if i < len(widths) && (i < len(l)-1 || len(l) == 1) {
				widths[i] = min(maxCellWidth, max(widths[i], lipgloss.Width(cli.Visible(cell))))
			}
		}
	}
	return widths
}

// row formats the cells of a line in columns of the given widths, with two spaces between them.
func row(l line, widths []int) string {
	var b strings.Builder
	for i, cell := range l {
		cell = cli.Visible(cell)
		if i == len(l)-1 || i >= len(widths) {
			b.WriteString(cell)
			break
		}
		cell = clip(cell, widths[i])
		b.WriteString(cell + strings.Repeat(" ", widths[i]-lipgloss.Width(cell)+2))
	}
	return strings.TrimRight(b.String(), " ")
}

// clip shortens a text to a number of columns.
func clip(text string, width int) string {
	if lipgloss.Width(text) <= width {
		return text
	}
	runes := []rune(text)
	for len(runes) > 0 && lipgloss.Width(string(runes))+1 > width {
		runes = runes[:len(runes)-1]
	}
	return string(runes) + "…"
}

// bodyHeight returns how many lines are left for the tables. The title and the foot take two lines each, and
// one stays empty.
func bodyHeight(height int) int { return max(1, height-5) }

// firstLine returns the index of the line at the top of the view. lines is the number of all lines, place the
// index of the selected one, and room the height of the view. Unless the user has scrolled, the selected line
// is in the middle.
func firstLine(lines, place, scrolled, room int) int {
	limit := func(first int) int { return max(0, min(first, lines-room)) }
	return limit(limit(place-room/2) + scrolled)
}

// window returns the lines of body that fit into room. If more follow, a remark replaces the last line,
// unless that is the selected one.
func window(body []string, place, scrolled, width, room int) []string {
	if len(body) <= room {
		return body
	}
	first := firstLine(len(body), place, scrolled, room)
	hidden := len(body) - first - room
	body = slices.Clone(body[first : first+room])
	if hidden > 0 && room > 1 && place != first+room-1 {
		body[room-1] = faint.Render(clip(fmt.Sprintf(" … %s more: press space", cli.Plural(hidden+1, "line")), width))
	}
	return body
}

// screen puts the title, the body and the last lines together.
func screen(title string, body, foot []string, width, height int) string {
	lines := append([]string{bold.Render(clip(" "+title, width)), ""}, body...)
	for len(lines) < height-len(foot) {
		lines = append(lines, "")
	}
	for _, f := range foot {
		lines = append(lines, clip(" "+f, width))
	}
	return strings.Join(lines, "\n")
}

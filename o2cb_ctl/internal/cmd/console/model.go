// SPDX-License-Identifier: Apache-2.0

package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/cli"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// model is the state of the console. It implements tea.Model: Update handles keys and new data, and View
// draws the screen.
type model struct {
	width, height int
	now           state
	later         later
	at            item // the selected line
	root          bool // this user may change something
	help          bool // the list of keys is shown instead of the tables
	allLocks      bool // the locks of clinit are shown too
	scrolled      int  // by how many lines the view has moved away from the selected line

	pending action // the action that waits for an answer; its key is "" if there is none
	typed   string // the answer so far
	note    string // a message above the last line of the screen

	// These functions read the cluster and run commands. Tests replace them.
	gather  func() state
	judge   func() verdict.Cluster
	examine func() []doctor.Result
	execute func([]string) tea.Cmd // runs a command on the whole terminal
}

// The messages that Update receives: the results of gather, judge and examine, and the end of a command.
type (
	gathered state
	judged   verdict.Cluster
	examined []doctor.Result
	finished struct{ err error }
)

// The pauses between two calls of gather, judge and examine.
const (
	pause        = time.Second
	pauseJudge   = 2 * time.Second
	pauseExamine = 10 * time.Second
)

func (m *model) Init() tea.Cmd {
	return tea.Batch(func() tea.Msg { return gathered(m.gather()) }, func() tea.Msg { return judged(m.judge()) },
		func() tea.Msg { return examined(m.examine()) })
}

func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case gathered:
		m.now = state(msg)
		// If the selected line has gone, select the first one.
		if all := items(m.now); len(all) > 0 && !slices.Contains(all, m.at) {
			if m.pending.key != "" && m.pending.needsName() { // the user's "yes" must not apply to another line
				m.pending = action{}
				m.note = cli.Visible(m.at.name) + " is gone: nothing was changed"
			}
			m.at = all[0]
		}
		return m, tea.Tick(pause, func(time.Time) tea.Msg { return gathered(m.gather()) })
	case judged:
		m.later.judged = new(verdict.Cluster(msg))
		return m, tea.Tick(pauseJudge, func(time.Time) tea.Msg { return judged(m.judge()) })
	case examined:
		m.later.examined = msg
		return m, tea.Tick(pauseExamine, func(time.Time) tea.Msg { return examined(m.examine()) })
	case finished:
		m.note = ""
		if msg.err != nil {
			m.note = msg.err.Error()
		}
	case tea.KeyPressMsg:
		return m, m.press(msg)
	}
	return m, nil
}

// press handles a key.
func (m *model) press(key tea.KeyPressMsg) tea.Cmd {
	name := key.String()
	if name == "ctrl+c" {
		return tea.Quit
	}
	if m.pending.key != "" {
		return m.answer(key)
	}
	m.note = ""
	switch name {
	case "q", "esc":
		if m.help {
			m.help, m.scrolled = false, 0
			return nil
		}
		return tea.Quit
	case "?":
		m.help, m.scrolled = !m.help, 0
		return nil
	case "L":
		m.allLocks = !m.allLocks
		return nil
	case "pgup", "b":
		m.scroll(-m.page())
		return nil
	case "pgdown", "space":
		m.scroll(m.page())
		return nil
	case "up", "k":
		m.step(-1)
		return nil
	case "down", "j":
		m.step(1)
		return nil
	}
	i := slices.IndexFunc(actions(), func(a action) bool { return a.key == name })
	if i < 0 {
		return nil
	}
	return m.begin(actions()[i])
}

// begin handles the key of an action. It runs a command that only reads at once, and opens a question for any
// other.
func (m *model) begin(a action) tea.Cmd {
	if a.needsName() {
		m.scrolled = 0 // show the line that the command is about
	}
	switch {
	case a.needsName() && (m.at.on != a.on || m.at.name == ""):
		m.note = "select a " + map[section]string{nodes: "node", groups: "group"}[a.on] + " first: arrow keys"
	case a.reads:
		return m.execute(a.with(m.at.name, ""))
	case !m.root:
		m.note = "only root can do this: sudo o2cb_ctl console"
	default:
		m.pending, m.typed = a, ""
	}
	return nil
}

// answer handles a key while a question is open.
func (m *model) answer(key tea.KeyPressMsg) tea.Cmd {
	a := m.pending
	switch name := key.String(); {
	case name == "esc":
		m.pending, m.note = action{}, "nothing was changed"
	case name == "backspace":
		if runes := []rune(m.typed); len(runes) > 0 {
			m.typed = string(runes[:len(runes)-1])
		}
	case name == "enter":
		m.pending = action{}
		confirmed := a.asks == "" && strings.EqualFold(m.typed, "yes")
		hasArgument := a.asks != "" && m.typed != "" && !strings.HasPrefix(m.typed, "-")
		if confirmed || hasArgument {
			return m.execute(a.with(m.at.name, m.typed))
		}
		m.note = "nothing was changed"
	default:
		if text := key.Key().Text; len(m.typed) < 255 {
			m.typed += text
		}
	}
	return nil
}

// step selects another line. Beyond the last one that can be selected, it scrolls.
func (m *model) step(by int) {
	all := items(m.now)
	next := slices.Index(all, m.at) + by
	outOfRange := next < 0 || next >= len(all)
	scrollsBack := by < 0 && m.scrolled > 0
	if m.help || outOfRange || scrollsBack {
		m.scroll(by)
		return
	}
	m.at, m.scrolled = all[next], 0
}

// scroll moves the view by some lines, but not beyond the first or the last one. It stores the distance that
// the view has really moved, so that scrolling back takes effect at once.
func (m *model) scroll(by int) {
	body, place := m.body()
	room := bodyHeight(m.height)
	top := func(scrolled int) int { return firstLine(len(body), place, scrolled, room) }
	m.scrolled = top(top(m.scrolled)+by-top(0)) - top(0)
}

// page is how far a page key scrolls. Two pages overlap, because "… more" hides a line.
func (m *model) page() int { return max(1, bodyHeight(m.height)-2) }

// body returns all lines between the title and the foot, and the index of the selected one.
func (m *model) body() (lines []string, place int) {
	if m.help {
		return helpText(), 0
	}
	shown := m.now
	if m.allLocks {
		shown.locks = slices.Concat(shown.locks, shown.clinitLocks)
	}
	return draw(tables(shown, m.later), m.at, m.width)
}

func (m *model) View() tea.View {
	v := tea.NewView(m.text())
	v.AltScreen = true
	v.WindowTitle = "o2cb_ctl console"
	return v
}

// text returns the whole screen. It is empty until the size of the terminal is known.
func (m *model) text() string {
	if m.width == 0 || m.height == 0 {
		return ""
	}
	word := "…"
	if m.later.judged != nil {
		word = string(m.later.judged.Verdict)
	}
	title := word
	if m.now.cluster != "" {
		title = fmt.Sprintf("%s: cluster %s, %d nodes, %s", m.now.host, m.now.cluster, len(m.now.nodes), word)
	} else if m.now.known {
		title = m.now.host + ": no cluster, " + word
	}
	foot := []string{m.note, "↑↓ select   ? all keys   q quit"}
	if a := m.pending; a.key != "" {
		foot = []string{m.question(a), "Enter continue   Esc cancel"}
	}
	body, place := m.body()
	return screen(title, window(body, place, m.scrolled, m.width, bodyHeight(m.height)), foot, m.width, m.height)
}

// question shows the command before it runs.
func (m *model) question(a action) string {
	if a.asks != "" {
		return a.asks + ": " + m.typed + "_"
	}
	return strings.Join(a.with(m.at.name, ""), " ") + " — type yes to run this: " + m.typed + "_"
}

// helpText lists the keys with their commands.
func helpText() []string {
	lines := []string{" KEY    DOES               COMMAND"}
	for _, a := range actions() {
		lines = append(lines, fmt.Sprintf(" %-6s %-18s %s", a.key, a.does, strings.Join(a.with("NAME", "NAME"), " ")))
	}
	return append(lines, " L      show or hide the locks of clinit",
		" space  next page, also PgDn", " b      previous page, also PgUp")
}

// section says what kind of thing a line is about.
type section int

const (
	nodes section = iota
	volumes
	groups
	locks
	noticed
)

// action is the command that a key runs. In the command, NAME stands for the selected node or group, and WORD
// for what the user types.
type action struct {
	key     string
	does    string   // its description in the list of keys
	on      section  // the kind of line that must be selected; unused if the command has no NAME
	command []string // the program and its arguments
	asks    string   // the prompt for WORD; empty if the question is only a confirmation
	reads   bool     // it changes nothing, so there is no question
}

// actions returns all keys that run a command. Each is a command of the manual.
func actions() []action {
	return []action{
		{key: "enter", does: "why", on: groups, command: []string{"clstat", "--why", "NAME"}, reads: true},
		{key: "s", does: "status", command: []string{"o2cb_ctl", "status"}, reads: true},
		{key: "l", does: "locks", command: []string{"o2cb_ctl", "locks"}, reads: true},
		{key: "a", does: "add a node", command: []string{"o2cb_ctl", "node", "add", "WORD"}, asks: "Name of the new node"},
		{key: "r", does: "remove the node", on: nodes, command: []string{"o2cb_ctl", "node", "remove", "NAME"}},
		{key: "d", does: "drain the node", on: nodes, command: []string{"clinit", "drain", "--safe", "NAME"}},
		{key: "D", does: "end the drain", on: nodes, command: []string{"clinit", "undrain", "NAME"}},
		{key: "m", does: "move the group", on: groups, command: []string{"clinit", "move", "NAME"}},
		{key: "z", does: "freeze the group", on: groups, command: []string{"clinit", "freeze", "NAME"}},
		{key: "t", does: "thaw the group", on: groups, command: []string{"clinit", "thaw", "NAME"}},
		{key: "c", does: "clear a failure", on: groups, command: []string{"clinit", "clear", "NAME"}},
		{key: "p", does: "plan and apply", command: []string{"o2cb_ctl", "apply"}},
		{key: "u", does: "undo", command: []string{"o2cb_ctl", "undo"}},
		{key: "f", does: "form the cluster", command: []string{"clform", "--all"}},
		{key: "h", does: "halt this node", command: []string{"clhalt"}},
	}
}

// with returns the command with name in place of NAME, and word in place of WORD.
func (a action) with(name, word string) []string {
	words := make([]string, len(a.command))
	for i, w := range a.command {
		switch w {
		case "NAME":
			w = name
		case "WORD":
			w = word
		}
		words[i] = w
	}
	return words
}

// needsName reports whether the command applies to the selected line.
func (a action) needsName() bool { return a.command[len(a.command)-1] == "NAME" }

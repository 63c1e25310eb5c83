// SPDX-License-Identifier: Apache-2.0

package users

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"unicode"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const matrixFile = "testdata/matrix.txt"

var update = flag.Bool("update", false, "rewrite the table")

// definition is a cluster for import.
const definition = "version = 1\n\n[[clusters]]\nname = \"other\"\n"

// TestMatrix runs every command that changes something in each kind of odd local state.
// The file has what each does.
func TestMatrix(t *testing.T) {
	want, err := os.ReadFile(matrixFile)
	if err != nil {
		t.Fatal(err)
	}
	columns := map[string]map[string]cell{}
	var mutex sync.Mutex
	t.Run("days", func(t *testing.T) {
		for _, s := range states {
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				cells := dayOf(t, s.name)
				mutex.Lock()
				defer mutex.Unlock()
				columns[s.name] = cells
			})
		}
	})
	if *update {
		head := strings.TrimSuffix(string(want), legend(string(want)))
		if err := os.WriteFile(matrixFile, []byte(head+matrix(columns)), 0o644); err != nil {
			t.Fatal(err)
		}
		t.Logf("what was said:\n%s", said(columns))
		return
	}
	if changes := rig.Changes(legend(string(want)), matrix(columns)); changes != "" {
		t.Errorf("%s differs:\n%s\nwhat was said:\n%s", matrixFile, changes, said(columns))
	}
}

// dayOf plays a day on a node in a state and returns the cells by command.
func dayOf(t *testing.T, state string) map[string]cell {
	c := lab.Start(t, lab.Nodes(1), lab.Disk("a", "64M"), lab.Disk("b", "64M"))
	n := c.Node(0)
	arguments := []string{state, strings.TrimSuffix(rig.Tool(t, "o2cb_ctl"), "/o2cb_ctl")}
	for i := range 2 {
		n.MustShell("mkfs.ocfs2 -F -q -x -b 4096 -C 4K -J size=4M -N 2 --cluster-stack=o2cb --cluster-name=web " + c.Disk(i) + " </dev/null")
		v, err := volume.Open(c.DiskFile(i))
		if err != nil {
			t.Fatal(err)
		}
		arguments = append(arguments, v.UUID)
	}
	n.WriteFile("/tmp/definition", []byte(definition), 0o644)
	n.WriteFile("/etc/default/o2cb", []byte("O2CB_ENABLED=true\nO2CB_BOOTCLUSTER=web\n"), 0o644)
	rig.Configure(c)
	r := n.RunSelf("day", arguments...)
	if r.Status != 0 {
		t.Errorf("%s: status %d: %s", state, r.Status, r.Stderr)
	}
	cells := map[string]cell{}
	for in := json.NewDecoder(strings.NewReader(r.Stdout)); ; {
		var c cell
		if err := in.Decode(&c); errors.Is(err, io.EOF) {
			return cells
		} else if err != nil {
			t.Fatalf("%s: %v in %s", state, err, r.Stdout)
		}
		if at := strings.IndexFunc(c.Said, func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }); at >= 0 {
			t.Errorf("%s: %s prints a control character: %q", state, c.Command, c.Said)
		}
		cells[c.Command] = c
	}
}

// outcomes are the words for what a command that refuses says.
var outcomes = []struct{ word, said string }{
	{"in-use", "is in use"},
	{"busy", "device or resource busy"},
	{"no-room", "no space left on device"},
	{"read-only", "read-only file system"},
	{"no-note", "nothing to undo"},
	{"no-note", "cannot be taken back"},
}

func (c cell) outcome() string {
	switch c.Status {
	case 0:
		return "ok"
	case hangs:
		return "HANGS"
	}
	for _, o := range outcomes {
		if strings.Contains(c.Said, o.said) {
			return o.word
		}
	}
	return fmt.Sprint("FAILS-", c.Status)
}

// legend returns the table below the lines that explain it.
func legend(text string) string {
	for strings.HasPrefix(text, "#") {
		_, text, _ = strings.Cut(text, "\n")
	}
	return text
}

// matrix writes the table: a dot is what happens without any odd state.
func matrix(columns map[string]map[string]cell) string {
	var b strings.Builder
	row := func(name string, text func(state string) string) {
		line := fmt.Sprintf("%-58s", name)
		for _, s := range states {
			line += fmt.Sprintf(" %-*s", max(len(s.name), 9), text(s.name))
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	row("command", func(state string) string { return state })
	for _, s := range day {
		for _, command := range []string{s.run, s.beside} {
			if command == "" {
				continue
			}
			plain := columns["none"][command].outcome()
			row(command, func(state string) string {
				switch c, done := columns[state][command]; {
				case !done:
					return "-"
				case state != "none" && c.outcome() == plain:
					return "."
				default:
					return c.outcome()
				}
			})
		}
	}
	return b.String()
}

// said returns the words behind the cells that are not as without any odd state, and what
// took long.
func said(columns map[string]map[string]cell) string {
	var b strings.Builder
	for _, s := range states {
		for _, d := range day {
			for _, command := range []string{d.run, d.beside} {
				c, done := columns[s.name][command]
				if done && (s.name == "none" || c.outcome() != columns["none"][command].outcome()) {
					fmt.Fprintf(&b, "%s: %s: %s after %.1f s: %s\n", s.name, command, c.outcome(), c.Took.Seconds(), strings.TrimSpace(c.Said))
				}
			}
		}
	}
	return b.String()
}

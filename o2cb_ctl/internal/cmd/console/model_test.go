// SPDX-License-Identifier: Apache-2.0

package console

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/o2cb-go/o2cb/libo2cb/doctor"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/verdict"
)

// shown returns a console of three nodes, and the commands that it runs.
func shown(t *testing.T) (*model, *[][]string) {
	t.Helper()
	var ran [][]string
	gone := doctor.Result{Check: "network", State: doctor.Warning, Code: "node-down", Subject: "gamma", Found: "gamma has no heartbeat: it is down, offline or has nothing mounted", Fix: "o2cb_ctl doctor on gamma"}
	m := &model{root: true, execute: func(words []string) tea.Cmd { ran = append(ran, words); return nil }}
	for _, msg := range []tea.Msg{
		tea.WindowSizeMsg{Width: 80, Height: 24},
		gathered{known: true, host: "alpha", cluster: "web",
			nodes:   []line{{"alpha", "192.0.2.1:7777", "…", "this machine"}, {"beta", "192.0.2.2:7777", "…", "connected"}, {"gamma", "192.0.2.3:7777", "…", "not connected"}},
			volumes: []line{{"/srv/data", "/dev/sdb1", "500 GB, 28 % used"}},
			groups:  []line{{"db", "running", "alpha", ""}, {"web", "running", "beta", ""}},
			locks:   []line{{"jobs/nightly", "backup (4711)", "-"}}},
		judged{Verdict: verdict.Degraded, Problems: []verdict.Problem{{Result: gone}},
			Nodes: []verdict.Node{{Name: "alpha", State: "up"}, {Name: "beta", State: "up"}, {Name: "gamma", State: "no heartbeat"}}},
		examined{{Check: "kernel", State: doctor.OK, Found: "it has the drivers"}, gone},
	} {
		m.Update(msg)
	}
	return m, &ran
}

// press presses keys by name: one character, or enter and the like.
func press(m *model, keys ...string) {
	codes := map[string]rune{"enter": tea.KeyEnter, "esc": tea.KeyEscape, "up": tea.KeyUp, "down": tea.KeyDown, "backspace": tea.KeyBackspace}
	for _, k := range keys {
		if code, special := codes[k]; special {
			m.Update(tea.KeyPressMsg{Code: code})
			continue
		}
		for _, r := range k {
			m.Update(tea.KeyPressMsg{Code: r, Text: string(r)})
		}
	}
}

// TestScreens compares the screens with those in testdata, and the first one with the picture of the manual.
// UPDATE_SCREENS=1 writes them.
func TestScreens(t *testing.T) {
	for path, keys := range map[string][]string{
		"../../../../docs/pictures/console.txt": nil,
		"testdata/keys.txt":                     {"?"},
		"testdata/question.txt":                 {"down", "down", "down", "m"},
	} {
		m, _ := shown(t)
		press(m, keys...)
		got := ansi.Strip(m.text()) + "\n"
		if keys == nil {
			got = "alpha# o2cb_ctl console\n" + strings.ReplaceAll(got, "\n\n\n", "\n")
		}
		if os.Getenv("UPDATE_SCREENS") != "" {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if got != string(want) {
			t.Errorf("%s is now\n%s", path, got)
		}
	}
}

// TestFirstFrame: before its first look, the console says nothing about the cluster.
func TestFirstFrame(t *testing.T) {
	m := &model{}
	m.Update(tea.WindowSizeMsg{Width: 80, Height: 24})
	if text := m.text(); strings.Contains(text, "no cluster") || !strings.Contains(text, "q quit") {
		t.Errorf("the first frame is\n%s", text)
	}
}

// TestNoticedOrder: the problems of the verdict come before the other findings of doctor.
func TestNoticedOrder(t *testing.T) {
	m, _ := shown(t)
	m.Update(append(examined{{Check: "panic", State: doctor.Warning, Found: "it does not restart"}}, m.later.examined...))
	if lines := m.later.noticed(); len(lines) != 2 || lines[0][0] != "network" || lines[1][0] != "panic" {
		t.Errorf("%q", lines)
	}
}

// TestSizes: no line is wider than the terminal, and the selected line is always there.
func TestSizes(t *testing.T) {
	m, _ := shown(t)
	for range 4 {
		press(m, "down")
		for _, size := range [][2]int{{20, 6}, {40, 10}, {80, 24}, {200, 60}} {
			m.Update(tea.WindowSizeMsg{Width: size[0], Height: size[1]})
			lines := strings.Split(ansi.Strip(m.text()), "\n")
			if len(lines) > size[1] {
				t.Errorf("%d lines on a terminal of %d", len(lines), size[1])
			}
			for _, l := range lines {
				if ansi.StringWidth(l) > size[0] {
					t.Errorf("%d columns: %q", size[0], l)
				}
			}
			if !slices.ContainsFunc(lines, func(l string) bool { return strings.HasPrefix(l, ">"+m.at.name) }) {
				t.Errorf("%d × %d: %s is selected, and not shown", size[0], size[1], m.at.name)
			}
		}
	}
}

func TestCommands(t *testing.T) {
	for _, test := range []struct {
		keys []string
		want string
	}{
		{[]string{"down", "r", "yes", "enter"}, "o2cb_ctl node remove beta"},
		{[]string{"r", "y", "enter"}, ""},
		{[]string{"r", "yes", "esc"}, ""},
		{[]string{"a", "delta", "enter"}, "o2cb_ctl node add delta"},
		{[]string{"a", "--yes", "enter"}, ""},
		{[]string{"a", "enter"}, ""},
		{[]string{"m", "up", "enter"}, ""}, // a node is selected, no group
		{[]string{"down", "down", "down", "m", "yes", "enter"}, "clinit move db"},
		{[]string{"down", "down", "down", "enter"}, "clstat --why db"},
		{[]string{"s"}, "o2cb_ctl status"},
	} {
		m, ran := shown(t)
		press(m, test.keys...)
		var got string
		for _, words := range *ran {
			got += strings.Join(words, " ")
		}
		if got != test.want {
			t.Errorf("%q runs %q, want %q", test.keys, got, test.want)
		}
	}
}

// TestRandomKeys: nothing is changed by keys that are pressed without reading.
func TestRandomKeys(t *testing.T) {
	reads := map[string]bool{}
	for _, a := range actions() {
		reads[strings.Join(a.with("", ""), " ")] = a.reads
	}
	random := rand.New(rand.NewPCG(1, 2))
	names := []string{"enter", "esc", "up", "down", "backspace", "a", "r", "d", "D", "m", "z", "t", "c", "p", "u", "f", "h", "s", "l", "y", "e", "n", "?", "-", "ä"}
	m, ran := shown(t)
	for range 10000 {
		press(m, names[random.IntN(len(names))])
		if m.pending.asks != "" {
			press(m, "esc") // any word is a name there
		}
	}
	for _, words := range *ran {
		if words[0] != "clstat" && !reads[strings.Join(words, " ")] {
			t.Errorf("ran %q", words)
		}
	}
	if len(*ran) == 0 {
		t.Error("no key did anything")
	}
}

// TestOrdinaryUser: without the rights of root the console only shows.
func TestOrdinaryUser(t *testing.T) {
	m, ran := shown(t)
	m.root = false
	for _, a := range actions() {
		if !a.reads {
			press(m, a.key, "yes", "enter")
		}
	}
	for _, words := range *ran {
		if words[0] != "clstat" && words[1] != "status" && words[1] != "locks" {
			t.Errorf("ran %q", words)
		}
	}
}

// TestGoneWhileAsked: a question ends when its node is gone. The answer is not for the line that is selected next.
func TestGoneWhileAsked(t *testing.T) {
	m, ran := shown(t)
	press(m, "down", "down", "d", "yes")
	without := m.now
	without.nodes = without.nodes[:2]
	m.Update(gathered(without))
	if !strings.Contains(m.text(), "gamma is gone") {
		t.Errorf("the screen is\n%s", m.text())
	}
	if press(m, "enter"); len(*ran) > 0 {
		t.Errorf("ran %q", *ran)
	}
}

// TestHangingVolume: a volume that does not answer delays nothing, and is asked only once.
func TestHangingVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer, calls := make(chan struct{}), 0
		s := newSizes(func(string) string { calls++; <-answer; return "1 GB" })
		for range 3 {
			got := s.of("/srv")
			if synctest.Wait(); got != "…" || calls != 1 {
				t.Errorf("%q after %d calls", got, calls)
			}
		}
		close(answer)
		synctest.Wait()
		if got := s.of("/srv"); got != "1 GB" {
			t.Errorf("after the answer: %q", got)
		}
	})
}

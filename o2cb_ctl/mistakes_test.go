// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// mistakesTable is the table of TestMistakes.
const mistakesTable = "testdata/mistakes.txt"

// A mistake is one that people make on the way of the README and the guide.
type mistake struct {
	step    string // of the guide, or a section of the README
	what    string
	machine string // of testdata/machines
	make    string // a script that makes it, where that is another command than the one that answers
	typed   string
	fix     string // a script that does what the answer says, where it has no command and no "write …"
	then    string // what answers when the advice was followed, if that is not what was typed
}

// edit changes the cluster.conf of a mistake.
func edit(script string) string { return "sed -i '" + script + "' $ROOT/etc/ocfs2/cluster.conf" }

// setting writes the settings of a mistake.
func setting(lines string) string {
	return "mkdir -p $ROOT/etc/default; printf '" + lines + "' > $ROOT/etc/default/o2cb"
}

// mistakes are those of people who follow the README and the guide, in the order of the steps.
func mistakes() []mistake {
	const online, bare = "online", "bare"
	return []mistake{
		{"guide 1", "starts before there is a file", bare, "rm $ROOT/etc/ocfs2/cluster.conf", "o2cb_ctl online web --dry-run", "o2cb add-cluster web; o2cb add-node web alpha --ip 127.0.0.1", ""},
		{"guide 1", "looks for the verb of another tool", online, "", "o2cb_ctl list", "", "o2cb_ctl status"},
		{"guide 2", "misspells the file", bare, "", "o2cb_ctl --config /etc/ocfs2/clsuter.conf online web --dry-run", "cp $ROOT/etc/ocfs2/cluster.conf $ROOT/etc/ocfs2/clsuter.conf", ""},
		{"guide 2", "adds a node and leaves node_count", bare, edit("s/node_count = 2/node_count = 1/"), "o2cb_ctl check", "", ""},
		{"guide 2", "copies a stanza and leaves the number", bare, edit("s/number = 2/number = 1/"), "o2cb_ctl check", edit("0,/number = 1/s//number = 2/"), ""},
		{"guide 2", "copies a stanza and leaves the address", bare, edit("s/192.0.2.2/192.0.2.1/"), "o2cb_ctl check", edit("0,/192.0.2.1/s//192.0.2.3/"), ""},
		{"guide 2", "copies a stanza and leaves the name", bare, edit("s/beta/alpha/"), "o2cb_ctl check", edit("$s/alpha/beta/"), ""},
		{"guide 2", "writes a host name for the address", bare, edit("s/192.0.2.2/beta.example.org/"), "o2cb_ctl check", edit("s/beta.example.org/192.0.2.2/"), ""},
		{"guide 2", "writes an IPv6 address", bare, edit("s/192.0.2.2/2001:db8::2/"), "o2cb_ctl check", edit("s/2001:db8::2/192.0.2.2/"), ""},
		{"guide 2", "names the cluster otherwise in its nodes", bare, edit("s/cluster = web/cluster = www/"), "o2cb_ctl check", edit("s/cluster = www/cluster = web/"), ""},
		{"guide 2", "leaves an empty line inside a stanza", bare, edit("s/number = 2/&\\n/"), "o2cb_ctl check", edit("/number = 2/{n;d}"), ""},
		{"guide 2", "types a port that is none", bare, edit("0,/7777/s//77777/"), "o2cb_ctl check", "", ""},
		{"guide 2", "misspells an attribute", bare, edit("$s/name/nmae/"), "o2cb_ctl check", "", ""},
		{"guide 2", "forgets an attribute", bare, edit("$d"), "o2cb_ctl check", "printf '\\tname = beta\\n' >>$ROOT/etc/ocfs2/cluster.conf", ""},
		{"guide 2", "names a node with its domain", bare, edit("$s/beta/beta.example.org/"), "o2cb_ctl check", "", ""},
		{"guide 2", "gives no node the host's name", bare, edit("s/alpha/gamma/"), "o2cb_ctl online --dry-run", edit("s/gamma/alpha/"), ""},
		{"guide 2", "adds a node by a name that is this host for itself", bare, "", "o2cb add-node web localhost", "", "o2cb add-node web localhost --ip 192.0.2.7"},
		{"guide 2", "adds a node that is there", bare, "", "o2cb add-node web beta --ip 192.0.2.7", "o2cb_ctl -H -n beta -a ip_address=192.0.2.7", "o2cb list-nodes web"},
		{"guide 3", "gives a flag its value behind a blank", bare, "", "o2cb_ctl configure --no-start --enabled true --cluster web", "true", "o2cb_ctl configure --no-start --enabled=true --cluster web"},
		{"guide 3", "misspells the cluster", bare, "", "o2cb_ctl configure --no-start --enabled --cluster wbe", "", "o2cb_ctl check"},
		{"guide 3", "starts a cluster that is not in the file", bare, "", "o2cb_ctl online wbe --dry-run", "", "o2cb_ctl online web --dry-run"},
		{"guide 3", "misspells true", online, setting("O2CB_ENABLED=ture\\nO2CB_BOOTCLUSTER=web\\n"), "service o2cb start", "sed -i s/ture/true/ $ROOT/etc/default/o2cb", ""},
		{"guide 3", "misspells a setting", online, setting("O2CB_ENABLED=true\\nO2CB_BOOT_CLUSTER=web\\n"), "service o2cb start", "", ""},
		{"guide 3", "starts what is not enabled", online, setting("O2CB_ENABLED=false\\nO2CB_BOOTCLUSTER=web\\n"), "service o2cb start", "", ""},
		{"guide 3", "swaps the words", online, setting("O2CB_ENABLED=true\\nO2CB_BOOTCLUSTER=web\\n"), "o2cb_ctl service web start", "", ""},
		{"guide 4", "names a disk that is not there", bare, "", "o2cb_ctl volume /dev/sdz9", "mkdir -p $ROOT/sys/class/block", "o2cb_ctl volume"},
		{"guide 4", "names a disk without /dev", online, "", "o2cb_ctl heartbeat start disk7", "mkdir -p $ROOT/sys/class/block", "o2cb_ctl volume"},
		{"guide 6", "misspells a flag", online, "", "o2cb_ctl status --jsno", "", "o2cb_ctl status --json"},
		{"guide 6", "misspells a verb", online, "", "o2cb_ctl heartbeat stauts", "", ""},
		{"guide, change", "applies a file with a mistake", online, edit("s/node_count = 2/node_count = 3/"), "o2cb_ctl apply --yes", "", "o2cb_ctl apply --yes"},
		{"guide, change", "applies without a terminal", online, edit("s/192.0.2.2/192.0.2.9/"), "o2cb_ctl apply", "", "o2cb_ctl apply --dry-run"},
		{"guide, stop", "stops a cluster that is in use", online, "", "service o2cb stop", "rm -r $ROOT/proc/4711000", "o2cb_ctl offline --dry-run"},
		{"README, locks", "locks without a cluster", bare, "", "o2cb_ctl lock billing invoices -- true", "true", "o2cb_ctl online --dry-run"},
	}
}

// TestMistakes makes each mistake, has the product answer, does what the answer says, and
// types the line again: then it must succeed. The table has all of it.
func TestMistakes(t *testing.T) {
	var table strings.Builder
	table.WriteString("# What the product answers to the common mistakes on the way of README and guide. A test makes each,\n" +
		"# does what the answer says and types the line again.\n")
	for _, m := range mistakes() {
		t.Run(m.what, func(t *testing.T) {
			root := t.TempDir()
			if err := layMachine(m.machine, root); err != nil {
				t.Fatal(err)
			}
			sh := shellBelow(t, root)
			if m.typed == "o2cb_ctl check" { // which warns of the address that a dry run needs
				sh(edit("s/127.0.0.1/192.0.2.1/"))
			}
			if output, ok := sh(m.make); !ok {
				t.Fatalf("%s: %s", m.make, output)
			}
			answer, _ := sh(m.typed)
			advice := adviceIn(answer)
			if advice.text == "" {
				t.Errorf("%s: no next step in %q", m.typed, answer)
			}
			again, followed := m.then, m.fix
			if again == "" {
				again = m.typed
				if after, ok := strings.CutPrefix(advice.text, "did you mean "); ok {
					again = strings.TrimSuffix(after, "?")
				}
			}
			if followed == "" {
				followed = advice.script()
			}
			if output, ok := sh(followed); !ok {
				t.Errorf("%s: the advice %q fails: %s\n%s", m.typed, advice.text, followed, output)
			}
			output, ok := sh(again)
			if !ok || again == m.typed && output == answer {
				t.Errorf("%s: with the advice %q followed (%s), %s fails: %s", m.typed, advice.text, followed, again, output)
			}
			fmt.Fprintf(&table, "\n%s: %s\n# %s\n%snext: %s\n", m.step, m.what, m.typed, answer, advice.text)
		})
	}
	compareTable(t, mistakesTable, table.String())
}

// shellBelow returns a shell that means the machine below root, whose name it hides.
func shellBelow(t *testing.T, root string) func(script string) (output string, ok bool) {
	const names = `o2cb_ctl() { command o2cb_ctl --root "$ROOT" "$@"; }
o2cb() { command o2cb --root "$ROOT" "$@"; }
service() { o2cb_ctl service "$2"; }
`
	return func(script string) (string, bool) {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", names+script)
		cmd.Env = append(os.Environ(), "ROOT="+root)
		output, err := cmd.CombinedOutput()
		return strings.NewReplacer(" --root="+shellword.Quote(root), "", root, "").Replace(string(output)), err == nil
	}
}

// advice is the next step that an answer names.
type advice struct {
	text         string
	file         string // and the place that it is about, where there is one
	line, column int
}

var (
	// nextStep is how answers lead to it: behind a word, as a question, in parentheses, or as
	// the flag that is missing.
	nextStep = regexp.MustCompile(`(?:fix: |type: |make it with: |; (?:usage|see): )(.*?)(?: \[[-a-z0-9]+\])?$|(did you mean .*\?)|\((stop the process|umount [^()]*|o2cb_ctl [^()]*)\)$|(name the local one with .*|o2cb_ctl volume shows .*|give the address with --.*|needs --yes)$`)
	place    = regexp.MustCompile(`(?:^|: )(/\S+?):(\d+)(?::(\d+))?: `)
	written  = regexp.MustCompile(`^(?:write|use) ("[^"]*"|[^ ,;]+(?: = [^ ,;]+)?)`)
)

// adviceIn returns the first advice of an answer, that of a warning only if there is no other.
func adviceIn(answer string) advice {
	var a advice
	for line := range strings.Lines(answer) {
		line = strings.TrimSuffix(line, "\n")
		found := nextStep.FindStringSubmatch(line)
		if found == nil || a.text != "" && strings.Contains(line, ": warning: ") {
			continue
		}
		a = advice{text: strings.Join(found[1:], "")}
		if at := place.FindStringSubmatch(line); at != nil {
			a.file = at[1]
			a.line, _ = strconv.Atoi(at[2])
			a.column, _ = strconv.Atoi(at[3])
		}
		if !strings.Contains(line, ": warning: ") {
			return a
		}
	}
	return a
}

// script returns what follows the advice: a command as it stands, and for "write …" an edit
// of the place that the finding is about.
func (a advice) script() string {
	if strings.HasPrefix(a.text, "o2cb") || strings.HasPrefix(a.text, "service ") {
		return a.text
	}
	what := written.FindStringSubmatch(a.text)
	if what == nil || a.file == "" {
		return ""
	}
	text, file := strings.Trim(what[1], `"`), "$ROOT"+a.file
	switch {
	case strings.Contains(text, " = "): // an attribute
		return fmt.Sprintf(`sed -i '%ds/[^\t].*/%s/' %s`, a.line, text, file)
	case strings.Contains(text, "="): // a setting
		return fmt.Sprintf(`sed -i '%ds/.*/%s/' %s`, a.line, text, file)
	case strings.HasPrefix(text, "O2CB_"):
		return fmt.Sprintf(`sed -i '%ds/^[^=]*/%s/' %s`, a.line, text, file)
	}
	return fmt.Sprintf(`sed -i -E '%ds/^(.{%d})[^ ]*/\1%s/' %s`, a.line, a.column-1, text, file)
}

// SPDX-License-Identifier: Apache-2.0

package manual

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// programs are the names under which o2cb_ctl is installed.
var programs = strings.Fields("o2cb_ctl o2cb ocfs2_hb_ctl o2hbmonitor clinit clstat clform clhalt clbuild clnbd hanfs")

// offers has command lines for all programs, and what Tab offers at the end of each.
var offers = map[string]string{
	"o2cb_ctl stat":                     "status",
	"o2cb_ctl online --permiss":         "--permissive",
	"o2cb register-":                    "register-cluster",
	"ocfs2_hb_ctl -":                    "-I -K -P -S -d -h -n -u",
	"o2hbmonitor -":                     "-V -i -v -w",
	"clinit dra":                        "drain",
	"clinit -c /tmp/cltab web r":        "run",
	"clstat --w":                        "--watch --why",
	"clform --t":                        "--timeout",
	"clhalt --f":                        "--force",
	"clbuild --i":                       "--import",
	"hanfs mon":                         "monitor",
	"clnbd --config /tmp/clnbd.conf de": "detach",
	"clnbd -c /tmp/clnbd.conf detach ":  "data",
}

// fishOffers prints each line of /tmp/lines, a tab, and what fish offers there.
const fishOffers = `o2cb_ctl completion fish | source
for line in (cat /tmp/lines)
	printf '%s\t%s\n' $line (complete -C $line | string replace -r '\t.*' '' | string join ' ')
end`

// bashOffers does the same in bash.
const bashOffers = tabScript + `while IFS= read -r line; do printf '%s\t%s\n' "$line" "$(tab "$line" | cut -d' ' -f1 | paste -sd' ')"; done </tmp/lines`

// zshTyping is typed into zsh, with Tab and Enter.
const zshTyping = "clnbd -c /tmp/clnbd.conf che\t --js\t/tmp/clnbd.\t >/tmp/typed\n" +
	"clinit check /tmp/clta\t >>/tmp/typed\n" +
	"for p in $(</tmp/programs); do print $p ${_comps[$p]} >>/tmp/typed; done\n" +
	"exit\n"

// TestShells presses Tab in bash, fish and zsh after each program.
func TestShells(t *testing.T) {
	n := lab.Start(t, lab.Nodes(1)).Node(0)
	lines := slices.Collect(maps.Keys(offers))
	tool := rig.Tool(t, "o2cb_ctl")
	for _, name := range programs {
		n.MustRun("ln", "-sf", tool, "/usr/local/sbin/"+name)
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, name+" ") }) {
			t.Errorf("no line of %s is completed", name)
		}
	}
	n.WriteFile("/tmp/cltab", []byte("web:nginx:run,:respawn:sleep 1000\n"), 0o644)
	n.WriteFile("/tmp/clnbd.conf", []byte("client data /dev/nbd0 192.0.2.9 10809\n"), 0o644)
	n.WriteFile("/tmp/lines", []byte(strings.Join(lines, "\n")+"\n"), 0o644)
	for shell, args := range map[string][]string{"fish": {"--no-config", "-c", fishOffers}, "bash": {"--norc", "-c", bashOffers}} {
		r := n.MustRun(shell, args...)
		offered := map[string]string{}
		for answer := range strings.Lines(r.Stdout) {
			line, words, _ := strings.Cut(strings.TrimSuffix(answer, "\n"), "\t")
			offered[line] = strings.Join(slices.Sorted(strings.FieldsSeq(words)), " ")
		}
		for line, want := range offers {
			if got := offered[line]; got != want {
				t.Errorf("%s: %q offers %q, want %q\n%s", shell, line, got, want, r.Stderr)
			}
		}
	}
	testZsh(t, n)
}

// testZsh types into an interactive zsh, because only its line editor completes.
func testZsh(t *testing.T, n *lab.Node) {
	t.Helper()
	n.WriteFile("/tmp/programs", []byte(strings.Join(programs, "\n")+"\n"), 0o644)
	n.WriteFile("/tmp/zsh/.zshrc", []byte("autoload -Uz compinit; compinit -u -d /tmp/zsh/dump\n. <(o2cb_ctl completion zsh)\n"), 0o644)
	r := n.MustRunCommand(lab.Command{
		Args:  []string{"script", "-qec", "zsh -i", "/dev/null"},
		Env:   []string{"TERM=dumb", "ZDOTDIR=/tmp/zsh"},
		Stdin: strings.NewReader(zshTyping),
	})
	got := n.MustRun("cat", "/tmp/typed").Stdout
	wanted := []string{`"errors": 0`, "/tmp/cltab: ok (1 group, 1 line)\n"}
	for _, name := range programs {
		wanted = append(wanted, "\n"+name+" _o2cb_ctl\n")
	}
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("zsh: what was typed printed no %q but\n%s\non the terminal\n%s", want, got, r.Stdout)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package outside

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/outside/history"
)

// offerPatch installs version 1 of a package, and makes a folder with version 2 the only source of apt.
const offerPatch = `mkdir -p /srv/patches/example/DEBIAN && cd /srv/patches
build() {
	printf 'Package: example\nVersion: %s\nArchitecture: all\nMaintainer: root\nDescription: a patch\n' $1 >example/DEBIAN/control
	dpkg-deb -Znone -b example example.deb
}
build 1
dpkg -i example.deb
build 2
{ cat example/DEBIAN/control; echo Filename: ./example.deb; stat -c 'Size: %s' example.deb; echo SHA256: $(sha256sum <example.deb | cut -c-64); } >Packages
rm -f /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/patches ./' >/etc/apt/sources.list`

// preparePatch offers a patch to each node. It also moves the services away and back, to measure how long the clients wait.
// They move at the same time, as in a drain, because they slow each other down on a node's only processor.
func (s scene) preparePatch() {
	for _, n := range s.nodes {
		if out, err := s.try(n, 5*time.Minute, offerPatch); err != nil {
			s.t.Fatalf("offer a patch on %s: %v\n%s", n.Name(), err, out)
		}
	}
	began := s.now()
	for _, to := range []*lab.Node{s.idle, s.active} {
		s.administer(s.active, "move", "echo "+strings.Join(s.running(history.Services...), " ")+" | xargs -n 1 | xargs -P 0 -I GROUP clinit --wait move GROUP "+to.Name())
		s.awaitClients()
	}
	s.current.Allowed.Moves = s.longestWaits("the moves", began)
}

// awaitClients waits until each client has had a new answer.
func (s scene) awaitClients() {
	began := s.now()
	s.wait(history.Rejoin, func() bool { return s.answered(s.clients(), s.now()-began) })
}

// since returns the record from a time until now.
func (s scene) since(began time.Duration) *history.Case {
	c := s.newCase("")
	c.Begin, c.End = began, s.now()
	c.Events = slices.DeleteFunc(slices.Clone(s.recorded()), func(e history.Event) bool { return e.At < began })
	return c
}

// longestWaits logs and returns the longest wait of each client since a time.
func (s scene) longestWaits(during string, began time.Duration) map[string]time.Duration {
	c, waits := s.since(began), make(map[string]time.Duration)
	for _, name := range s.running(history.Ledgers...) {
		waits[name] = c.LongestWait(name).Round(100 * time.Millisecond)
	}
	s.note("the longest waits during %s: %v", during, waits)
	return waits
}

// patchLoop returns the lines of the manual's loop, for some nodes.
func (s scene) patchLoop(nodes []*lab.Node) []string {
	lines, err := guide.Section("docs/operate.md", "Patch and reboot the nodes")
	if err != nil {
		s.t.Fatal(err)
	}
	for i, line := range lines {
		lines[i] = strings.Replace(line, "alpha beta gamma", strings.Join(names(nodes), " "), 1)
	}
	return lines
}

// typeLoop types a loop on the client's machine. It must patch the given nodes, reboot each of them once, and reboot no other.
func (s scene) typeLoop(lines []string, patched []*lab.Node) (string, error) {
	began, before := s.now(), maps.Clone(s.ended)
	s.note("%s: the loop, which must reboot %v", s.client.Name(), names(patched))
	// A new shell, because that of try has the option -e.
	out, err := s.try(s.client, time.Duration(len(s.nodes))*2*afterBoot, "bash -c "+shellword.Quote(strings.Join(lines, "\n"))+" 2>&1")
	s.note("the loop has ended; its error is %v", err)
	s.awaitClients()
	s.longestWaits("the loop", began)
	for _, n := range s.nodes {
		want := 0
		if slices.Contains(patched, n) {
			want = 1
			s.administer(n, "patch", "dpkg -s example | grep -x 'Version: 2'")
		}
		if got := s.ended[n] - before[n]; got != want {
			s.commandFailed("reboots", "%s went down %d times during the loop, want %d", n.Name(), got, want)
		}
	}
	return out, err
}

// patchNodes types the manual's loop. Afterwards all services must be back on their node.
func (s scene) patchNodes(nodes []*lab.Node, home *lab.Node) {
	if out, err := s.typeLoop(s.patchLoop(nodes), nodes); err != nil {
		s.commandFailed("loop", "%v\n%s", err, out)
	}
	for _, service := range s.running(history.Services...) {
		if !s.wait(steady, func() bool { return s.owner(service) == home }) {
			s.commandFailed("back", "%s is on %s after the loop, and was on %s", service, s.owner(service).Name(), home.Name())
		}
	}
}

func (s scene) patchInTurn() { s.patchNodes(s.nodes, s.active) }

var undrainFix = regexp.MustCompile(`nowhere to go: .*?fix: (clinit undrain (\w+))`)

// forgetUndrain types the loop without its undrain, so that the last node has all services and its drain is refused.
// It then types the printed fix, and the whole loop for the nodes that are not done.
func (s scene) forgetUndrain() {
	began, last := s.now(), s.nodes[len(s.nodes)-1]
	others := slices.Clone(s.nodes[:len(s.nodes)-1])
	forgetful := slices.DeleteFunc(s.patchLoop(s.nodes), func(line string) bool { return strings.Contains(line, "clinit undrain") })
	out, err := s.typeLoop(forgetful, others)
	fix := undrainFix.FindStringSubmatch(out)
	if err == nil || fix == nil {
		s.commandFailed("refusal", "the drain of %s was not refused with a fix: %v\n%s", last.Name(), err, out)
		return
	}
	s.note("refused: %s", fix[0])
	s.sleep(steady) // leaves the product time to stop something
	for _, t := range s.since(began).Tenures() {
		if t.Node == last.Name() && t.Stopped {
			s.commandFailed("refusal", "%s has stopped %s, although its drain was refused", t.Node, t.Subject)
		}
	}
	s.administer(last, "refusal", fmt.Sprintf("dpkg -s example | grep -x 'Version: 1'; ! o2cb_ctl status | grep '^%s .*drained'", last.Name()))
	s.typeFix(last, fix[1])
	drained := slices.DeleteFunc(others, func(n *lab.Node) bool { return n.Name() == fix[2] })
	s.patchNodes(append([]*lab.Node{last}, drained...), last)
}

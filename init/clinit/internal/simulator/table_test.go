// SPDX-License-Identifier: Apache-2.0

package simulator

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

var (
	nodeNames  = numbered("node", maxNodes)
	groupNames = numbered("g", maxGroups)
)

func numbered(prefix string, count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func nodeIndex(name string) int  { return slices.Index(nodeNames, name) }
func groupIndex(name string) int { return slices.Index(groupNames, name) }

// groupLines are the lines of each group. Machine.start defines what the commands do.
const groupLines = `%[1]s:mount:run,more,:wait:mount
%[1]s:server:run,more,:respawn:%[2]s
%[1]s:more:more,:once:helper
%[1]s:test:test,:test:test
%[1]s:down:stop,:wait:umount
:::cluster:%[1]s
`

// spec is what the tables of all nodes say about a group.
type spec struct {
	local    bool          // each node runs it; only planned_test.go has such a group
	unit     bool          // its server is a unit of systemd
	address  bool          // it has an address
	interval time.Duration // of its check; 0: it has no check
	restarts int
	failures int // 0: no limit
	reset    bool
	roams    bool
	boot     bool  // it has a level at boot
	first    int   // the group that must run before it; -1: none
	conflict int   // the group that must not be on its node; -1: none
	with     int   // the group on whose node it runs; -1: none
	only     []int // the nodes that may run it; nil: all
}

// entry is the part of a group's settings that can differ between nodes.
type entry struct {
	missing  bool // the table does not have the group
	prefer   []string
	failback bool
}

// source is a table with its text.
type source struct {
	*cltab.Table
	text string
}

// chooseTables chooses the settings of all groups.
func (w *world) chooseTables() {
	for g := range w.groups {
		s := spec{unit: w.oneIn(2), address: w.oneIn(2), restarts: w.rng.IntN(6), reset: w.oneIn(4), roams: w.oneIn(3), first: -1, conflict: -1, with: -1}
		if w.kinds&checked != 0 && (g == 0 || w.oneIn(2)) {
			s.interval = []time.Duration{10 * time.Second, time.Minute}[w.rng.IntN(2)]
		}
		if w.oneIn(3) {
			s.failures = 2 + w.rng.IntN(3)
		}
		w.groups[g].spec = s
		var e entry
		if w.oneIn(2) {
			e = entry{prefer: names(w.someNodes()), failback: w.oneIn(2)}
		}
		for i := range w.nodes {
			w.nodes[i].entries[g] = e
		}
		if !w.oneIn(3) {
			w.schedule(w.between(0, 4000), func() { w.addBoot(g) })
		}
	}
	if len(w.groups) > 1 && w.oneIn(3) {
		w.groups[0].conflict, w.groups[1].conflict = 1, 0
	}
	for g := 1; g < len(w.groups); g++ {
		if w.groups[g].conflict < 0 && w.oneIn(2) {
			w.groups[g].first = g - 1
		}
		if w.groups[g].conflict < 0 && w.oneIn(3) {
			w.groups[g].with = g - 1
		}
	}
	for g := range w.groups {
		if w.oneIn(4) && !w.inColocationSet(g, func(other int) bool { return w.groups[other].only != nil }) {
			w.groups[g].only = w.someNodes()
		}
	}
	for i := range w.nodes {
		w.edit(i)
	}
}

// inColocationSet reports whether something is true of a group, or of one that the setting with keeps on its node.
func (w *world) inColocationSet(g int, is func(g int) bool) bool {
	for w.groups[g].with >= 0 {
		g--
	}
	for ; !is(g); g++ {
		if g+1 == len(w.groups) || w.groups[g+1].with < 0 {
			return false
		}
	}
	return true
}

// someNodes returns at least one node, in random order.
func (w *world) someNodes() []int { return w.rng.Perm(len(w.nodes))[:1+w.rng.IntN(len(w.nodes))] }

func names(nodes []int) []string {
	var all []string
	for _, i := range nodes {
		all = append(all, nodeNames[i])
	}
	return all
}

func (w *world) addBoot(g int) {
	w.tell("* the tables get a level at boot for g%d", g)
	w.groups[g].boot = true
	for i := range w.nodes {
		w.edit(i)
	}
}

// edit writes the table of a node, and tells its daemon to read it.
func (w *world) edit(i int) {
	n := &w.nodes[i]
	var b strings.Builder
	for g := range w.groups {
		if !n.entries[g].missing {
			w.groups[g].write(&b, g, &n.entries)
		}
	}
	table, findings := cltab.Parse("cltab", b.String())
	if len(findings.Errors()) > 0 {
		panic(fmt.Sprintf("%v in the table\n%s", findings.Errors(), &b))
	}
	n.file = source{table, b.String()}
	if n.daemon != nil {
		n.daemon.reread()
	}
}

// write writes the lines and settings of a group.
func (s *spec) write(b *strings.Builder, g int, entries *[maxGroups]entry) {
	name, server, e := groupNames[g], "server", entries[g]
	if s.unit {
		server = "unit:" + name + ".service"
	}
	fmt.Fprintf(b, groupLines, name, server)
	set := func(is bool, setting, format string, args ...any) {
		if is {
			fmt.Fprintf(b, ":::%s:%s=%s\n", setting, name, fmt.Sprintf(format, args...))
		}
	}
	has := func(other int) bool { return other >= 0 && !entries[other].missing }
	set(s.address, "address", "192.0.2.%d/24@eth0", 80+g)
	set(s.interval != 0, "check", "--interval=%.0fs answers", s.interval.Seconds())
	set(true, "restarts", "%d/10m", s.restarts)
	set(s.failures != 0, "failures", "%d/1h", s.failures)
	set(s.reset, "onstuck", "reset")
	set(s.roams, "onisolated", "move")
	set(s.boot, "boot", "run")
	set(has(s.first), "after", "g%d", s.first)
	set(has(s.with), "with", "g%d", s.with)
	set(s.only != nil, "only", "%s", strings.Join(names(s.only), ","))
	set(e.prefer != nil, "prefer", "%s", strings.Join(e.prefer, ","))
	set(e.failback, "failback", "yes")
	if has(s.conflict) && s.conflict < g {
		fmt.Fprintf(b, ":::conflicts:g%d,%s\n", s.conflict, name)
	}
}

// allows reports whether the setting only lets a node run the group.
func (s *spec) allows(i int) bool { return s.only == nil || slices.Contains(s.only, i) }

// edited reports whether the table of some node lacks a group.
func (w *world) edited(g int) bool {
	for i := range w.nodes {
		if w.nodes[i].entries[g].missing {
			return true
		}
	}
	return false
}

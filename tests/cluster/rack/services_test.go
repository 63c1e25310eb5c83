// SPDX-License-Identifier: Apache-2.0

package rack

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestServices starts clinit on all nodes at once, with two groups for each. Then the busiest node loses its power.
func TestServices(t *testing.T) {
	rig.Soak(t)
	for _, size := range []int{8, 16} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			r, groups := (&rack{size: size}).boot(t), 2*size
			r.mount("first boot", r.nodes)
			var table strings.Builder
			for i := range groups {
				fmt.Fprintf(&table, ":::service:s%d\ns%[1]d:svc::respawn:echo $$ >/tmp/service.%[1]d; exec sleep infinity\n", i)
			}
			each(t, r.nodes, func(_ int, n *lab.Node) { n.WriteFile("/etc/cltab", []byte(table.String()), 0o644) })
			rig.Together(t, r.nodes, "setsid clinit -d >/tmp/clinit.log 2>&1 </dev/null &")
			spread := awaitServices(t, "cold start", r.nodes, groups)
			if size == 8 && slices.Max(spread) > 4 {
				t.Errorf("a node has more than four groups: %v", spread)
			}
			rig.Await(t, r.nodes[0], "the cluster is healthy", "o2cb_ctl status --check", "o2cb_ctl status")
			const idle = `sent() { awk '/^Tcp: [0-9]/ { print $12 }' /proc/net/snmp; }; before=$(sent); sleep 20; echo $((($(sent) - before) / 20))`
			t.Logf("TCP segments a second from an idle node: %s", r.nodes[1].MustShell(idle).Stdout)
			busiest := slices.Index(spread, slices.Max(spread))
			r.nodes[busiest].PowerOff()
			awaitServices(t, "failover", slices.Delete(slices.Clone(r.nodes), busiest, busiest+1), groups)
		})
	}
}

// listServices starts no program: ps on each node would take a quarter of the host's processors.
const listServices = `for file in /tmp/service.*; do read -r pid <"$file" && [ -d "/proc/$pid" ] && echo "${file##*.}"; done 2>/dev/null`

// awaitServices waits until each service runs, and returns their number on each node. None may run twice.
func awaitServices(t *testing.T, title string, nodes []*lab.Node, groups int) (spread []int) {
	began, found := time.Now(), make([][]string, len(nodes))
	if !rig.Poll(5*time.Minute, 3*time.Second, func() bool {
		each(t, nodes, func(i int, n *lab.Node) {
			found[i] = strings.Fields(n.Shell(listServices).Stdout)
		})
		all := slices.Sorted(slices.Values(slices.Concat(found...)))
		if len(slices.Compact(slices.Clone(all))) < len(all) {
			t.Fatalf("%s: a service runs twice: %v", title, found)
		}
		return len(all) == groups
	}) {
		t.Fatalf("%s: only these services run: %v", title, found)
	}
	for _, services := range found {
		spread = append(spread, len(services))
	}
	t.Logf("%s: all groups run after %v; on each node: %v", title, time.Since(began).Round(time.Second), spread)
	return spread
}

// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"strings"
	"testing"
)

// TestParallelNodeChanges has eight machines register themselves on one member at once, and then leave at once.
// Half of them take the default number.
func TestParallelNodeChanges(t *testing.T) {
	t.Parallel()
	m := boot(t)
	m.MustRun(m.tool, "online")
	atOnce := func(command, wantNodes string) {
		t.Helper()
		r := m.Shell(`for i in $(seq 21 28); do number=$((i % 2)); number=${number#0}
			{ ` + m.tool + " " + command + ` || echo "n$i has failed" >&2; } &
			done; wait`)
		if r.Stderr != "" {
			t.Errorf("%s: %s", command, r.Stderr)
		}
		inKernel := m.MustShell("cd " + clusters + "/web/node; for n in *; do echo $n $(cat $n/num); done | sort").Stdout
		inFile := m.MustShell(m.tool + " -I -o -t node -a name -a number | grep -v '^#' | tr : ' ' | sort").Stdout
		count := strings.TrimSpace(m.MustShell("ls " + clusters + "/web/node | wc -l").Stdout)
		if inKernel != inFile || count != wantNodes {
			t.Errorf("%s: want %s nodes; the kernel has\n%sand the file\n%s", command, wantNodes, inKernel, inFile)
		}
	}
	atOnce("-C -i -n n$i -t node -a cluster=web -a ip_address=10.9.0.$i -a ip_port=7777 ${number:+-a number=$i}", "10")
	atOnce("-D -u -n n$i -t node", "2")
	m.whole()
}

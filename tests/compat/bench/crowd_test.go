// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// openFiles starts twenty processes with 500 open files each.
const openFiles = `mkdir -p /tmp/app/data && touch /tmp/app/data/file
for p in $(seq 20); do
	bash -c 'for i in $(seq 500); do exec {fd}</tmp/app/data/file; done; touch /tmp/app/ready$$; exec sleep 3600' >/dev/null 2>&1 &
done
until [ "$(ls /tmp/app | grep -c ready)" = 20 ]; do sleep 0.2; done`

// BenchmarkOpenFiles measures the commands that monitoring calls, on a node with 10,000 open files.
// No heartbeat runs: User Mode Linux has no debugfs, so status --details would watch the disk for two seconds.
func BenchmarkOpenFiles(b *testing.B) {
	c := lab.Start(b, lab.Nodes(1))
	n := c.Node(0)
	rig.OnlineWithDefaults(b, c)
	n.MustShell(openFiles)
	const rounds = 20
	milliseconds := func(command string) (ms float64) {
		script := fmt.Sprintf(`set -e; start=$(date +%%s%%N); for i in $(seq %d); do %s >/dev/null; done; echo $(($(date +%%s%%N) - start))`, rounds, command)
		if _, err := fmt.Sscan(n.MustShell(script).Stdout, &ms); err != nil {
			b.Fatal(err)
		}
		return ms / 1e6 / rounds
	}
	var our, their, status float64
	for b.Loop() {
		our = milliseconds(rig.Tool(b, "o2cb") + " cluster-status")
		their = milliseconds("o2cb cluster-status")
		status = milliseconds(rig.Tool(b, "o2cb_ctl") + " status --details")
	}
	b.ReportMetric(our, "cluster-status-ms")
	b.ReportMetric(our/their, "cluster-status/C")
	b.ReportMetric(status, "status-ms")
}

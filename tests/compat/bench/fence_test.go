// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// idleCost prints, for 20 idle seconds: the nanoseconds on the processor of o2cb-fence and of o2hbmonitor with its
// children, the reads of the disk, and the service's resident and private memory in KiB.
const idleCost = `fence=$(pgrep -x o2cb-fence) monitor=$(pgrep -x o2hbmonitor; pgrep -f 'read-region[s]')
used() { for p; do cat /proc/$p/task/*/schedstat; done | awk '{ ns += $1 } END { printf "%.0f", ns }'; }
reads() { awk '{ print $1 }' /sys/block/ubda/stat; }
a=$(used $fence) b=$(used $monitor) c=$(reads)
sleep 20
echo $(($(used $fence) - a)) $(($(used $monitor) - b)) $(($(reads) - c)) $(awk '/^(VmRSS|RssAnon):/ { print $2 }' /proc/$fence/status)`

// BenchmarkFenceIdle measures the service o2cb-fence next to o2hbmonitor, on a node with one mounted volume. The
// reads include those of the kernel and of o2hbmonitor.
func BenchmarkFenceIdle(b *testing.B) {
	c := lab.Start(b, lab.Nodes(1), lab.Disk("data", "64M"))
	n := c.Node(0)
	rig.Format(c)
	rig.OnlineWithDefaults(b, c)
	n.MustShell("mount " + c.Disk(0) + " /mnt && " + rig.Tool(b, "o2hbmonitor") + " && sleep 6")
	var fence, monitor, reads, resident, private float64
	for b.Loop() {
		if _, err := fmt.Sscan(n.MustShell(idleCost).Stdout, &fence, &monitor, &reads, &resident, &private); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(fence/20e6, "cpu-ms/s")
	b.ReportMetric(fence/monitor, "cpu/o2hbmonitor")
	b.ReportMetric(reads/20, "reads/s")
	b.ReportMetric(resident/1024, "resident-MiB")
	b.ReportMetric(private/1024, "private-MiB")
}

// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// notifyCost prints, for 120 idle seconds: the ticks of o2cb-fence and of its children, and its private memory in KiB.
const notifyCost = `fence=/proc/$(pgrep -x o2cb-fence)
before=$(cat $fence/stat); sleep 120
printf '%s\n' "$before" "$(cat $fence/stat)" | awk '{ own = $14 + $15 - own; children = $16 + $17 - children } END { print own, children }'
awk '/^RssAnon:/ { print $2 }' $fence/status`

// BenchmarkNotifyIdle measures o2cb-fence on two nodes with a group that has a check. Only one has O2CB_NOTIFY.
func BenchmarkNotifyIdle(b *testing.B) {
	c := lab.Start(b, lab.Nodes(2), lab.Disk("data", "128M"))
	rig.Format(c)
	rig.OnlineWithDefaults(b, c)
	for _, n := range c.Nodes() {
		rig.Equip(b, n)
		n.WriteFile("/etc/cltab", []byte("web:sleep:run,:respawn:sleep infinity\n:::boot:web=run\n:::cluster:web\n:::check:web=true\n"), 0o644)
		n.MustShell("mount -o barrier=1 " + c.Disk(0) + " /mnt || exit; setsid clinit -d >/dev/null 2>&1 </dev/null &")
	}
	rig.Await(b, c.Node(0), "the cluster is healthy", "o2cb_ctl status | grep ^healthy", "o2cb_ctl status")
	c.Node(0).MustRun("o2cb_ctl", "configure", "--notify", "/bin/true")
	rig.Await(b, c.Node(0), "the first round ends", "test -e /var/lib/clinit/told", "ps ax")
	for b.Loop() {
		script := lab.Command{Args: []string{"sh", "-c", notifyCost}, Limit: rig.Patience}
		for name, p := range map[string]*lab.Process{"with": c.Node(0).Start(script), "without": c.Node(1).Start(script)} {
			var own, children, private float64
			if _, err := fmt.Sscan(p.Wait().Stdout, &own, &children, &private); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(own/12, name+"-cpu-ms/s")
			b.ReportMetric(children/12, name+"-children-ms/s")
			b.ReportMetric(private/1024, name+"-private-MiB")
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package disks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestManyNodesJoin: a node joins in each round of the heartbeat, so the kernels of the first nodes give up. With
// --trust-disks they wait for no window. All nodes must still get a heartbeat, and share one lock.
func TestManyNodesJoin(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(10), lab.Disk("data", "64M"))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	tool := rig.Tool(t, "o2cb_ctl")
	const window = 8 // the seconds for which the first node waits
	var starts []*lab.Process
	for i, n := range c.Nodes() {
		script := fmt.Sprintf("sleep %.1f; %s heartbeat start --trust-disks %s", window+1.7*float64(i), tool, c.Disk(0))
		if i == 0 {
			script = tool + " heartbeat start " + c.Disk(0)
		}
		starts = append(starts, n.Start(lab.Command{Args: []string{"sh", "-c", script}}))
	}
	refusals := 0
	for i, n := range c.Nodes() {
		r := starts[i].Wait()
		if r.Status != 0 {
			t.Fatalf("%s: status %d: %s", n.Name(), r.Status, r.Stderr)
		}
		t.Logf("%s: %s", n.Name(), r.Stderr)
		refusals += strings.Count(rig.Console(t, n), "Unable to stabilize")
	}
	if refusals == 0 {
		t.Error("no kernel gave up, so no second attempt was tested")
	}
	c.Node(0).Start(lab.Command{Args: []string{tool, "lock", "shop", "one", "--", "sh", "-c", "echo held; sleep 999"}}).WaitLine("held")
	for _, n := range c.Nodes()[1:] {
		if r := n.Run(tool, "lock", "-n", "shop", "one", "--", "true"); r.Status != 1 {
			t.Errorf("%s asks for the first node's lock: status %d, want 1: %s", n.Name(), r.Status, r.Stderr)
		}
	}
}

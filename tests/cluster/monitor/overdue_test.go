// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestOverdue stalls the disk of one node, with the default timeouts. The other node is still connected to it,
// and must not call the cluster healthy.
func TestOverdue(t *testing.T) {
	t.Parallel()
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	rig.OnlineWithDefaults(t, c)
	stalled, other := c.Node(0), c.Node(1)
	tool := rig.Tool(t, "o2cb_ctl")
	startDisk(c, stalled)
	startHeartbeat(t, stalled)
	other.MustRun(tool, "heartbeat", "start", c.Disk(0))
	check := tool + " status --check"
	rig.Await(t, other, "healthy", check, check)

	stall(t, stalled)
	rig.Await(t, other, "a warning", check+" | grep '^WARNING: "+stalled.Name()+" has stopped writing'", check)
	resume(stalled)
	rig.Await(t, other, "healthy again", check, check)
}

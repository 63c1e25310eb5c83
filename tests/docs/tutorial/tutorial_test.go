// SPDX-License-Identifier: Apache-2.0

package tutorial

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// TestLockOfDeadNode checks that a node gets a lock after its holder has lost power.
func TestLockOfDeadNode(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	survivor, victim := c.Node(0), c.Node(1)
	rig.Install(t, survivor) // copies bin/o2cb_ctl to the node
	rig.Install(t, victim)
	rig.Online(t, c)    // the cluster "web", in which a node is dead after 8 s
	rig.Format(c)       // an OCFS2 volume on the disk
	rig.Heartbeat(t, c) // on both nodes

	job := "o2cb_ctl lock web job -c 'echo held; sleep infinity'"
	victim.Start(lab.Command{Args: []string{"sh", "-c", job}}).WaitLine("held")
	if r := survivor.Shell("o2cb_ctl lock --nonblock web job true"); r.Status != 1 {
		t.Fatalf("lock of a held resource: status %d, want 1: %s", r.Status, r.Stderr)
	}

	victim.PowerOff()
	survivor.MustShell("o2cb_ctl lock --timeout 5m web job true")
}

// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestDiskFailsRightAfterStart: the kernel reports a start one heartbeat before it arms the write timeout. A node that
// took a lock and lost its disk in those two seconds would keep the lock, beside its next holder.
func TestDiskFailsRightAfterStart(t *testing.T) {
	c := lab.Start(t, lab.Nodes(1), lab.Disk("volume", "64M"))
	n := c.Node(0)
	rig.Online(t, c)
	rig.Format(c)
	n.ExpectOff()
	n.MustShell(`set -e
		modprobe dm-mod
		size=$(blockdev --getsz ` + c.Disk(0) + `)
		dmsetup create fragile --table "0 $size linear ` + c.Disk(0) + ` 0"
		dmsetup mknodes
		dmsetup load fragile --table "0 $size error"
		` + rig.Tool(t, "o2cb_ctl") + ` heartbeat start /dev/mapper/fragile
		dmsetup resume fragile`)
	select {
	case <-n.Off():
	case <-time.After(time.Minute):
		t.Fatal("the node has lost its only heartbeat disk, and does not reset itself")
	}
	if console := rig.Console(t, n); !strings.Contains(console, "Heartbeat write timeout") {
		t.Errorf("the node went off for another reason:\n%s", console)
	}
}

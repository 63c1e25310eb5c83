// SPDX-License-Identifier: Apache-2.0

package chaos

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestCachedCopyOutlivesLoss shows why package history lets a reader find a value that another reader has found lost.
// The master of two locks dies, and each survivor has cached one of them as shared. One survivor becomes the new master
// (docs/kernel-faults.md, fault 10).
func TestCachedCopyOutlivesLoss(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(3), lab.Disk("heartbeat", "64M"))
	rig.Online(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	rig.Together(t, c.Nodes(), "mkdir /dlm/shop")
	master, survivors := c.Node(2), c.Nodes()[:2]
	master.MustShell("for lock in 0 1; do printf value 1<>/dlm/shop/$lock; done")
	read := func(n *lab.Node, lock int) string {
		script := fmt.Sprintf(`perl -MFcntl -e 'sysopen(F, "/dlm/shop/%d", O_RDONLY|O_CREAT) or die; sysread(F, $_, 5); print'`, lock)
		return strings.Trim(n.MustShell(script).Stdout, "\x00")
	}
	for i, n := range survivors {
		if got := read(n, i); got != "value" {
			t.Fatalf("%s reads %q", n.Name(), got)
		}
	}
	master.PowerOff()
	for _, n := range survivors {
		rig.Await(t, n, "the domain is recovered", "dmesg | grep 'End recovery on domain shop'", "dmesg")
	}
	var found []string
	for i, n := range survivors {
		found = append(found, fmt.Sprintf("%q then %q", read(survivors[1-i], i), read(n, i)))
	}
	if t.Log(found); !strings.Contains(fmt.Sprint(found), `"" then "value"`) {
		t.Error("this kernel keeps the value, so package history can refuse a cached copy again")
	}
}

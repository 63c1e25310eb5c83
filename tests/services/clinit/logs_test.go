// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestLogs: clinit logs finds all messages of one group in the journal, and none of another.
func TestLogs(t *testing.T) {
	rig.Soak(t)
	n := systemd(t, func(n node) {
		n.units(map[string]string{"app.service": "[Service]\nExecStart=/bin/sh -c 'echo from the unit; exec sleep 100000'\n"})
		n.table("book:app:run,:respawn:unit:app.service\nbook:job:run,:wait:echo from the command\nshop:job:run,:wait:echo from the shop\n")
	})
	n.MustRun("systemctl", "start", "clinit")
	n.tell(0, "--wait", "start", "shop")
	n.tell(0, "--wait", "start", "book")
	for _, text := range []string{"from the unit", "from the command", "Started app.service", "group book: run DONE"} {
		n.await(text, "clinit logs book | grep -F '"+text+"'")
	}
	if log := n.tell(0, "logs", "book"); strings.Contains(log, "shop") {
		t.Errorf("the log has another group:\n%s", log)
	}
}

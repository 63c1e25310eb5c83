// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"fmt"
	"strings"
	"testing"
)

// TestNoNewLock: while a node dies, the survivor requests no lock that is new to it, which would sleep for
// 12 seconds. With so many groups, the kernel forgets a lease between two readings of its group.
func TestNoNewLock(t *testing.T) {
	const groups = 30
	table := sleeperTable
	for g := range groups {
		table += fmt.Sprintf("g%d:a:run:wait:true\n:::cluster:g%[1]d\n:::boot:g%[1]d=stop\n:::prefer:g%[1]d=node0\n", g)
	}
	c := start(t, 2, table)
	victim, survivor := c.Node(0), c.Node(1)
	await(t, victim, sleeperRuns+" || { clinit --wait move web node0; false; }")
	await(t, survivor, `clstat web | grep -q "running on node0"`)
	survivor.MustRun("sleep", "13")
	victim.PowerOff()
	survivor.MustShell("until pgrep -f '^sleep 1000000'; do sleep 0.2; done; echo 'the group runs' >/dev/kmsg")
	log := survivor.MustShell("dmesg | grep 'domain clinit\\|the group runs'").Stdout
	if t.Log(log); strings.Contains(log, "Waiting on the recovery") {
		t.Error("a request has slept")
	}
}

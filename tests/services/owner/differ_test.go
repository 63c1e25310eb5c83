// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// claimLine is a line that claims the area of a group.
func claimLine(group string, number int) string {
	return fmt.Sprintf("%s:claim:run,:respawn:O2CB_LAB_ROLE=claim exec /usr/sbin/claim DISK NODE %d\n", group, number)
}

// TestTablesDiffer: a group that one node has given to the cluster, and another one has for its
// own, runs once; so does one that is taken from the cluster while it runs.
func TestTablesDiffer(t *testing.T) {
	const given = ":::cluster:web\n:::prefer:web=node0\n:::failback:web=yes\n:::boot:web=run\n"
	table := claimLine("web", 0) + claimLine("db", 1) + ":::cluster:db\n"
	c := start(t, 2, table+given)
	here, there := c.Node(0), c.Node(1)
	await(t, here, `clstat web | grep -q "^web *run *DONE"`)

	write := func(n *lab.Node, text string) {
		n.WriteFile("/etc/cltab", []byte(strings.NewReplacer("DISK", c.Disk(1), "NODE", n.Name()).Replace(text)), 0o644)
		n.MustRun("clinit")
	}
	write(there, table)
	if r := there.Run("clinit", "web", "run"); r.Status != 1 || !strings.Contains(r.Stderr, "write :::cluster:web in /etc/cltab") {
		t.Errorf("starting what the cluster has: %d, %s", r.Status, r.Stderr)
	}
	write(there, claimLine("web", 0)) // nothing here is the cluster's
	if r := there.Run("clinit", "web", "run"); r.Status != 1 || !strings.Contains(r.Stderr, "write :::cluster:web in /etc/cltab") {
		t.Errorf("starting it with no group of the cluster: %d, %s", r.Status, r.Stderr)
	}
	write(there, table+given)
	write(here, table)
	await(t, there, `clstat web | grep -q "^web *run *DONE"`)
	single(t, c, there, 0)
}

// TestLastUmount: in local mode the last umount stops the heartbeat, unless it has another user.
// The daemon is one, so its groups stay. If the heartbeat stops anyway, the node kills them.
// The test does not check how soon, because a busy machine can be late.
func TestLastUmount(t *testing.T) {
	c := lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Load(t, c)
	rig.Online(t, c)
	rig.Format(c)
	var mounts []*lab.Process
	for _, n := range c.Nodes() {
		mounts = append(mounts, n.Start(lab.Command{Args: []string{"sh", "-c", "mkdir -p /mnt/v && mount -t ocfs2 " + c.Disk(0) + " /mnt/v"}}))
	}
	for _, m := range mounts {
		if r := m.Wait(); r.Status != 0 {
			t.Fatalf("mount: %s", r.Stderr)
		}
	}
	table := claimLine("web", 0) + ":::cluster:web\n:::boot:web=run\n:::prefer:web=node0\n:::failback:web=yes\n"
	for _, n := range c.Nodes() {
		install(t, c, n, table)
	}
	here, there := c.Node(0), c.Node(1)
	await(t, here, `clstat web | grep -q "^web *run *DONE"`)
	claim := here.MustRun("pgrep", "-x", "claim").Stdout
	here.MustShell("umount /mnt/v")
	here.MustShell("ls -d /sys/kernel/config/cluster/*/heartbeat/*/dev")
	here.MustShell("kill -9 $(jq .pid /run/clinit/report.json)")
	daemon(here)
	await(t, here, `clstat web | grep -q "^web *run *DONE"`)
	if now := here.MustRun("pgrep", "-x", "claim").Stdout; now != claim {
		t.Errorf("after the last umount and a kill of the daemon the process is %s, not %s", now, claim)
	}

	// The heartbeat is removed by force, so the other node evicts this one while it still has locks.
	// Its kernel panics on purpose if it learns of that, which ends the group too.
	here.ExpectOff()
	r, err := here.Exec(t.Context(), lab.Command{Args: []string{"timeout", "60", "sh", "-ec",
		"rmdir /sys/kernel/config/cluster/*/heartbeat/*/; while pgrep -x claim >/dev/null; do sleep 0.1; done"}})
	killed := err == nil && r.Status == 0
	if !killed && !panickedAfterEviction(t, here) {
		t.Fatalf("the group was not killed: %v, status %d, %s", err, r.Status, r.Stderr)
	}
	await(t, there, `clstat web | grep -q "^web *run *DONE"`)
	if _, err := here.Exec(t.Context(), lab.Command{Args: []string{"true"}}); err != nil && !panickedAfterEviction(t, here) {
		t.Errorf("%s has gone off for another reason than its eviction: %v", here.Name(), err)
	}
}

// evictionPanic is what dlm_send_proxy_ast_msg in fs/ocfs2/dlm/dlmast.c logs just before its BUG.
const evictionPanic = "it thinks this node is dead"

func panickedAfterEviction(t *testing.T, n *lab.Node) bool {
	t.Helper()
	console, err := os.ReadFile(n.Console())
	if err != nil {
		t.Fatal(err)
	}
	// A node without a heartbeat also evicts itself, and recovers its own locks. A BUG in user_ast can follow.
	_, afterOwnRecovery, _ := strings.Cut(string(console), "Node 0 (me) is the Recovery Master for the dead node 0")
	return strings.Contains(string(console), evictionPanic) || strings.Contains(afterOwnRecovery, "requested ivmode")
}

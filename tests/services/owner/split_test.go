// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// split is a cluster of two nodes, and a third machine that is none.
type split struct {
	*lab.Cluster
	t     *testing.T
	table string
}

// join brings a node into the cluster. The witness needs about 7 s for its verdict, and gives none after the idle
// timeout. So that timeout is longer than in other tests, with room for a busy host.
func (s split) join(n *lab.Node) {
	s.t.Helper()
	tool := rig.Tool(s.t, "o2cb_ctl")
	n.WriteFile(rig.ConfigPath, []byte(rig.ConfigOf(s.Nodes()[:2], 0)), 0o644)
	n.MustRun(tool, "load")
	n.MustRun(tool, "online", rig.Name)
	rig.Hasten(n)
	n.MustShell("echo 20000 > /sys/kernel/config/cluster/" + rig.Name + "/idle_timeout_ms")
}

// cut breaks networks, and returns when a node has gone off. If it stays on, the witness's log says why.
func (s split) cut(dies *lab.Node, links ...[2]int) time.Duration {
	s.t.Helper()
	dies.ExpectOff()
	began := time.Now()
	for _, l := range links {
		s.Cut(l[0], l[1])
	}
	select {
	case <-dies.Off():
		return time.Since(began)
	case <-s.Node(1 - slices.Index(s.Nodes(), dies)).Off():
	case <-time.After(patience):
	}
	s.t.Fatalf("%s is on; its clinit says:\n%s", dies.Name(), dies.Shell("tail -n 30 /tmp/clinit.log").Stdout)
	return 0
}

// TestSplit: the network of node 0 breaks, and its disk does not. The kernel keeps that node and
// resets the healthy one. With a known connection node 0 resets itself, and the other one has its
// group. If it only loses its clients, its group moves.
func TestSplit(t *testing.T) {
	s := split{lab.Start(t, lab.Nodes(3), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience)), t, table}
	table := table + ":::onisolated:web=move\n"
	broken, healthy, router := s.Node(0), s.Node(1), s.Node(2)
	node0 := [][2]int{{0, 1}, {0, 2}}
	s.join(broken)
	s.join(healthy)
	rig.Format(s.Cluster)
	beat := []string{rig.Tool(t, "o2cb_ctl"), "heartbeat", "start", s.Disk(0)}
	first := broken.Start(lab.Command{Args: beat})
	healthy.MustRun(beat[0], beat[1:]...)
	if r := first.Wait(); r.Status != 0 {
		t.Fatal(r.Stderr)
	}
	install(t, s.Cluster, broken, table)
	await(t, broken, `clstat web | grep -q "^web *run *DONE"`)
	install(t, s.Cluster, healthy, table)
	await(t, healthy, `clstat web | grep -q "on node0"`)

	t.Logf("without a witness the kernel resets the healthy node after %v", s.cut(healthy, node0...))
	broken.MustShell("pgrep -x claim")

	settings := []byte("O2CB_KNOWN_CONNECTIONS='" + router.Addr() + " tcp:" + router.Addr() + ":9'\n")
	back := func(n *lab.Node) {
		s.Heal()
		n.Boot()
		s.join(n)
		n.MustRun(beat[0], beat[1:]...)
		n.WriteFile("/etc/default/o2cb", settings, 0o644)
		install(t, s.Cluster, n, table)
		for _, n := range []*lab.Node{broken, healthy} {
			await(t, n, "clstat --json | jq -e '[.network.known[].answers] == [true, true]'")
		}
	}
	broken.WriteFile("/etc/default/o2cb", settings, 0o644) // its daemon sees that
	back(healthy)
	await(t, healthy, `clstat web | grep -q "on node0"`)
	s.clientsLost(broken, healthy)
	t.Logf("with it the broken one resets itself after %v", s.cut(broken, node0...))
	await(t, healthy, `clstat web | grep -q "^web *run *DONE"`)
	single(t, s.Cluster, healthy, 0)
	if log := healthy.MustRun("dmesg").Stdout; !strings.Contains(log, "evicted node") {
		t.Errorf("the healthy node has not evicted the dead one: %s", log)
	}

	if !rig.Soaking() {
		return // the rest is for make soak
	}
	back(broken)
	t.Logf("when everything is silent on both sides, node 0 resets itself after %v", s.cut(broken, [2]int{0, 1}, [2]int{0, 2}, [2]int{1, 2}))
	await(t, healthy, `clstat web | grep -q "^web *run *DONE"`)
}

// clientsLost breaks only the network between the node that has the group and the known connections. The group
// moves, and no node is reset.
func (s split) clientsLost(here, there *lab.Node) {
	s.t.Helper()
	s.Cut(0, 2)
	await(s.t, there, `clstat web | grep -q "^web *run *DONE"`)
	here.MustShell("! pgrep -x claim && clstat --why web | grep 'no known connection'")
	s.Heal()
	await(s.t, here, "clstat --json | jq -e '[.network.known[].answers] == [true, true]'")
	there.MustRun("clinit", "--wait", "move", "web", here.Name())
}

// TestSplitAfterDeadGateway: the known connection has been silent for long when the standby loses its cable. The node
// with the group survives, as it would without a known connection.
func TestSplitAfterDeadGateway(t *testing.T) {
	rig.Soak(t)
	s := split{lab.Start(t, lab.Nodes(2), lab.Disk("heartbeat", "64M"), lab.Disk("claim", "1M"), lab.BootLimit(patience), lab.RunLimit(patience)), t, table}
	healthy, broken := s.Node(0), s.Node(1)
	const gateway = "10.9.0.254" // the witness cannot tell that the other node has this address
	broken.MustShell("ip address add " + gateway + "/32 dev lo")
	s.join(healthy)
	s.join(broken)
	rig.Format(s.Cluster)
	rig.Heartbeat(t, s.Cluster)
	for _, n := range s.Nodes() {
		n.WriteFile("/etc/default/o2cb", []byte("O2CB_KNOWN_CONNECTIONS="+gateway+"\n"), 0o644)
		install(t, s.Cluster, n, table+":::prefer:web=node0\n:::failback:web=yes\n")
	}
	await(t, healthy, webRuns+" && clstat --json | jq -e .network.armed")
	broken.MustShell("ip address del " + gateway + "/32 dev lo")
	rig.AwaitProblem(t, healthy, "known connection .* has not answered")
	evidenceExpires := time.After(45 * time.Second) // over two idle timeouts
	t.Log(healthy.MustShell("o2cb_ctl doctor | grep 'have stopped answering'").Stdout)
	<-evidenceExpires
	s.cut(broken, [2]int{0, 1})
	healthy.MustShell("pgrep -x claim && grep 'failed long before' /tmp/clinit.log")
}

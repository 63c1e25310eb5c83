// SPDX-License-Identifier: Apache-2.0

package guide

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const scriptingPage = "docs/scripting.md"

// A scripter types docs/scripting.md. alpha and beta have mounted the volume, and gamma has nothing installed.
type scripter struct {
	*testing.T
	cluster      *lab.Cluster
	alpha, gamma *lab.Node
	names        *strings.Replacer // from the names and addresses of the page to those of the lab
	left         []Block           // the blocks that have not been typed yet
}

// typeScripting types each block of the page in order, takes the steps that it describes in words, and checks what it promises.
// At the end, the cluster has two nodes again.
func typeScripting(t *testing.T, c *lab.Cluster, names *strings.Replacer) {
	s := &scripter{T: t, cluster: c, alpha: c.Node(0), gamma: c.Node(2), names: names, left: blocks(t, scriptingPage)}
	s.addNode()
	s.changeAddress()
	s.removeNode()
	s.importTwice()
	if len(s.left) > 0 {
		t.Errorf("%s:%d: no test types this block", scriptingPage, s.left[0].Line)
	}
}

// next types the next block, which must contain a text, and returns it.
func (s *scripter) next(text string) Block {
	s.Helper()
	if len(s.left) == 0 || !strings.Contains(s.left[0].Text, text) {
		s.Fatalf("the next block of %s should contain %q; these are left: %v", scriptingPage, text, s.left)
	}
	b := s.left[0]
	s.left = s.left[1:]
	s.typeBlock(b)
	return b
}

func (s *scripter) typeBlock(b Block) {
	s.Helper()
	run(s.T, scriptingPage, b, s.names.Replace(b.Text), places(s.cluster, b.Where))
}

// state returns alpha's file, and the nodes in its kernel.
func (s *scripter) state() string {
	return s.alpha.MustShell("cat /etc/ocfs2/cluster.conf; cd /sys/kernel/config/cluster/web/node; grep . */num */ipv4_address").Stdout
}

// changesNothing types a command on alpha. It must exit with that status, and change neither the file nor the kernel.
func (s *scripter) changesNothing(command string, status int) {
	s.Helper()
	before := s.state()
	r := s.alpha.Shell(s.names.Replace(command))
	s.Logf("alpha# %s\n%s%s", command, r.Stdout, r.Stderr)
	if r.Status != status {
		s.Errorf("%s: status %d, want %d", command, r.Status, status)
	}
	if after := s.state(); after != before {
		s.Fatalf("%s has changed\n%sto\n%s", command, before, after)
	}
}

// joined checks that the kernels of all nodes have gamma's address, and that gamma shares the volume with the others.
func (s *scripter) joined(address string) {
	s.Helper()
	s.gamma.MustShell("echo " + address + " >/srv/data/from-new-node")
	for _, n := range s.cluster.Nodes() {
		n.MustShell(s.names.Replace("set -e; mountpoint /srv/data; cmp /srv/data/from-new-node /sys/kernel/config/cluster/web/node/gamma/ipv4_address"))
	}
}

// becomeHealthy waits until alpha reports no problem. It types no status on the other nodes, because that would publish
// their configuration, which -i and -u must have done already.
func (s *scripter) becomeHealthy() {
	s.Helper()
	rig.Await(s, s.alpha, "the cluster is healthy", "o2cb_ctl status | head -n 1 | grep -q ^healthy", "o2cb_ctl status")
}

func (s *scripter) addNode() {
	const add = "o2cb_ctl -C -i -n gamma -t node -a cluster=web -a number=3 -a ip_address=192.0.2.3 -a ip_port=7777"
	s.next("tunefs.ocfs2")

	s.Log("another node has the number, the address or the name")
	s.changesNothing(strings.Replace(add, "number=3", "number=2", 1), 239)
	s.changesNothing(strings.Replace(add, "192.0.2.3", "192.0.2.2", 1), 239)
	s.changesNothing(strings.Replace(add, "gamma", "beta", 1), 239)

	s.Log("only the file has the node")
	s.alpha.MustShell(s.names.Replace(strings.Replace(add, " -i ", " ", 1)))
	s.changesNothing(add, 239)
	s.changesNothing("o2cb_ctl plan", 2)
	s.alpha.MustRun("o2cb_ctl", "apply", "--yes")
	s.changesNothing("o2cb_ctl plan", 0)

	s.Log("only the kernel has the node, so the next block adds it to alpha's file, and to the file and the kernel of beta")
	s.alpha.MustShell(s.names.Replace("o2cb_ctl -D -n gamma -t node"))
	s.changesNothing("o2cb_ctl -D -u -n gamma -t node", 254)
	s.changesNothing("o2cb_ctl plan", 2)
	s.next(add)
	s.changesNothing(add, 239)

	s.next("apt install")
	if r := s.gamma.Shell("o2cb_ctl -C -i -n other -t node -a cluster=web -a number=9 -a ip_address=192.0.2.99 -a ip_port=7777"); r.Status != 251 {
		s.Errorf("-C -i without a running cluster: status %d, want 251\n%s", r.Status, r.Stderr)
	}
	s.gamma.WriteFile("/etc/default/o2cb", s.alpha.Pull("/etc/default/o2cb"), 0o644)
	s.next("service o2cb start")
	s.joined(s.gamma.Addr())
	s.next("status --check")
	s.becomeHealthy()

	s.Log("the node and the cluster are in use")
	s.changesNothing("o2cb_ctl -D -u -n gamma -t node", 251)
	s.changesNothing("o2cb_ctl -D -u -n web -t cluster", 240)
	s.changesNothing("o2cb_ctl -H -n web -t cluster -a online=no", 240)

	s.Log("the kernel has other values than the file")
	s.alpha.MustShell(s.names.Replace("o2cb_ctl -H -n gamma -t node -a number=4"))
	s.changesNothing(strings.Replace(add, "number=3", "number=4", 1), 239)
	s.changesNothing("o2cb_ctl apply --yes", 1)
	s.alpha.MustShell(s.names.Replace("o2cb_ctl -H -n gamma -t node -a number=3"))
}

func (s *scripter) changeAddress() {
	address := s.names.Replace("192.0.2.13") // the replacer sees alpha's address, followed by a 3
	s.next("service o2cb stop")
	s.gamma.MustShell(fmt.Sprintf(`set -e
		device=$(ip -o address show to %[1]s | awk '{ print $2 }')
		ip address del %[1]s/24 dev $device
		ip address add %[2]s/24 dev $device`, s.gamma.Addr(), address))
	s.typeBlock(s.next("o2cb_ctl apply --yes"))
	s.next("service o2cb start")
	s.joined(address)
}

func (s *scripter) removeNode() {
	s.next("--enabled=false")
	s.next("o2cb_ctl -D -u")
	s.changesNothing("o2cb_ctl -D -u -n gamma -t node", 254)
	s.removed()
}

// removed checks that the two nodes have forgotten gamma, and have kept the volume.
func (s *scripter) removed() {
	s.Helper()
	for _, n := range s.cluster.Nodes()[:2] {
		n.MustShell(s.names.Replace("mountpoint /srv/data && ! grep gamma /etc/ocfs2/cluster.conf && test ! -e /sys/kernel/config/cluster/web/node/gamma"))
	}
	s.becomeHealthy()
}

// importTwice adds gamma to the lists with import and apply, and removes it with the same line.
func (s *scripter) importTwice() {
	b := s.next("o2cb_ctl import --replace")
	_, line, _ := strings.Cut(b.Text, "\nEND\n")
	line = "cd /root && " + strings.TrimSpace(line)
	for _, n := range s.cluster.Nodes()[:2] {
		n.MustShell(s.names.Replace("grep -x 192.0.2.3 /sys/kernel/config/cluster/web/node/gamma/ipv4_address"))
	}
	s.changesNothing(line, 0)
	s.alpha.MustShell("(" + line + `) | jq -es '.[0].changed == false and .[1].online and .[1].steps == null'`)

	s.Log("a new node needs only import")
	s.gamma.WriteFile("/root/nodes.json", s.alpha.Pull("/root/nodes.json"), 0o644)
	onlyImport, _, _ := strings.Cut(line, " && o2cb_ctl apply")
	s.gamma.MustShell("test ! -e /etc/ocfs2/cluster.conf && " + onlyImport + " && o2cb_ctl check && test ! -e /sys/kernel/config/cluster/web")

	for _, n := range s.cluster.Nodes()[:2] {
		n.MustShell("o2cb_ctl export --json | jq 'del(.clusters[0].nodes[2])' >/root/nodes.json && " + line)
	}
	s.removed()
}

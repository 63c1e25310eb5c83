// SPDX-License-Identifier: Apache-2.0

package booted

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// Trust lets root log in from each node to the others, without a question.
func Trust(t *testing.T, nodes []*lab.Node) {
	t.Helper()
	nodes[0].MustShell("rm -f /tmp/key /tmp/key.pub && ssh-keygen -q -t ed25519 -N '' -f /tmp/key")
	private, public := nodes[0].Pull("/tmp/key"), nodes[0].Pull("/tmp/key.pub")
	for _, n := range nodes {
		n.MustShell("mkdir -p -m 700 /root/.ssh")
		n.WriteFile("/root/.ssh/id_ed25519", private, 0o600)
		n.WriteFile("/root/.ssh/authorized_keys", public, 0o600)
		n.WriteFile("/root/.ssh/config", []byte("StrictHostKeyChecking accept-new\nLogLevel ERROR\nKexAlgorithms curve25519-sha256\n"), 0o600)
	}
}

// Install does what comes before "o2cb_ctl init": it installs our package and any others, and calls Trust.
func Install(t *testing.T, nodes []*lab.Node, packages ...string) {
	t.Helper()
	Trust(t, nodes)
	Together(t, nodes, "DEBIAN_FRONTEND=noninteractive apt install ocfs2-tools /root/o2cb_*.deb "+strings.Join(packages, " ")+" && sync")
}

// Init brings the nodes to where the guides begin: "o2cb_ctl init" has made the cluster web, with a volume on /srv/data.
func Init(t *testing.T, nodes []*lab.Node, disk string) {
	t.Helper()
	command := "o2cb_ctl init web"
	for _, n := range nodes {
		command += " " + n.Name()
	}
	Together(t, nodes[:1], command+" --yes --disk "+disk+" --erase "+disk)
}

// Answer types a command on a terminal, and answers its question. The command has to end with 0.
func Answer(t *testing.T, n *lab.Node, command, question, answer string) {
	t.Helper()
	n.WriteFile("/root/command", []byte("trap 'touch /tmp/end' EXIT\n"+command+"\n"), 0o644)
	Together(t, []*lab.Node{n}, `rm -f /tmp/end; : >/tmp/shown
		(until grep -qF `+shellword.Quote(question)+` /tmp/shown || [ -e /tmp/end ]; do sleep 0.2; done
		echo `+shellword.Quote(answer)+`; until [ -e /tmp/end ]; do sleep 0.2; done) | script -qefc 'sh /root/command' /tmp/shown`)
	t.Logf("%s# %s\n%s", n.Name(), command, n.Pull("/tmp/shown"))
}

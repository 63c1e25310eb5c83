// SPDX-License-Identifier: Apache-2.0

package ubuntu

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const withoutSudo = "type the command without sudo"

// TestVerbsOfUser types each verb that changes all nodes, through sudo and without it. Through sudo it must not
// succeed in silence, and without sudo it does all its work. The files are private.
func TestVerbsOfUser(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, 3, install)
	s.init()
	s.asAnn(s.alpha, "clinit add site --yes --unit nginx --prefer alpha --address "+siteAddress, 0)
	addGroup := func(name string) {
		s.run(s.alpha, `printf ':::boot:`+name+`=run\n`+name+`:sleeper:run,:respawn:exec sleep infinity\n' >>/etc/cltab`)
	}

	t.Log("a user who cannot use sudo on this node")
	s.run(s.beta, "echo 'ann ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ann")
	s.asAnn(s.alpha, "clbuild </dev/null 2>&1 | cat", 0, "all nodes have the same configuration")
	addGroup("first")
	for range 2 {
		s.asAnn(s.alpha, "clbuild --yes </dev/null", 1, "not done on alpha; done on beta", "type the command at a terminal")
	}
	s.run(s.beta, "rm /etc/sudoers.d/ann")

	s.run(s.alpha, "chmod 600 /etc/cltab /etc/ocfs2/cluster.conf")
	addGroup("second")
	s.asAnn(s.alpha, "sudo clbuild --yes", 1, withoutSudo)
	addGroup("third")
	s.asAnn(s.alpha, "clbuild --yes", 0, "all nodes have the same configuration")
	for _, n := range s.Nodes()[:2] {
		booted.Await(t, n, "clstat | grep -q ^third")
	}

	s.asAnn(s.alpha, "sudo clhalt --all --force", 1, "nothing was changed.*"+withoutSudo)
	s.asAnn(s.alpha, "clhalt --all", 1, "still running: site")
	s.run(s.alpha, has(siteAddress))
	s.asAnn(s.alpha, "clhalt --all --force", 0, "this node has left the cluster")
	booted.Together(t, s.Nodes()[:2], "test ! -e /sys/kernel/config/cluster/web")
	s.asAnn(s.alpha, "sudo clform --all --timeout 1s", 1, withoutSudo)
	s.asAnn(s.alpha, "clform --all", 0, "the cluster is formed: alpha, beta")
	booted.Await(t, s.alpha, healthy)

	s.asAnn(s.alpha, "sudo o2cb_ctl node add gamma --yes", 1, withoutSudo)
	s.asAnn(s.alpha, "o2cb_ctl node add gamma --yes", 0, "gamma is in the cluster web")
	booted.Await(t, s.Node(2), "clstat | grep -q ^third")
	s.asAnn(s.alpha, "sudo o2cb_ctl node remove gamma --yes", 1, withoutSudo)
	s.asAnn(s.alpha, "o2cb_ctl node remove gamma --yes", 0, "gamma is no longer in the cluster web")
	s.asAnn(s.alpha, "sudo o2cb_ctl node remove beta --dry-run", 0, withoutSudo)
}

// TestInquiriesOfUser does the same for the verbs that only read.
func TestInquiriesOfUser(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, 2, install)
	s.init()
	booted.Together(t, s.Nodes(), "chmod 600 /etc/ocfs2/cluster.conf")
	booted.Reboot(t, s.beta, "systemd")
	for _, c := range []struct{ verb, want string }{
		{"why", `(?s)beta was shut down cleanly.*\(log of alpha\)`},
		{"history", `(?s) alpha .* beta `},
		{"report --yes $(mktemp -u)", "written: "},
	} {
		s.asAnn(s.beta, "sudo o2cb_ctl "+c.verb, 0, "Not asked:\n.*"+withoutSudo)
		if out := s.asAnn(s.beta, "o2cb_ctl "+c.verb, 0, c.want); strings.Contains(out, "Not asked") {
			t.Errorf("%s has left out a node", c.verb)
		}
	}
	s.asAnn(s.alpha, "o2cb_ctl why beta", 0, `(?s)beta was shut down cleanly.*\(log of alpha\)`)
}

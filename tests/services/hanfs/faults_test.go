// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// omittedClients: a name that does not resolve, and a machine or a directory that is named twice, cost the
// other clients nothing. The monitor exports to the name once it resolves.
func omittedClients(t *testing.T, n *lab.Node, namespace string) {
	t.Helper()
	n.MustShell("mkdir -p /srv/data/backup && ln -sfn home /srv/data/link && echo 192.0.2.5 web >>/etc/hosts && echo hosts: files >/etc/nsswitch.conf")
	n.WriteFile("/etc/hanfs/nfs.conf", []byte("ADDRESS="+address+"\nSTATE=/srv/data/.hanfs\nINTERVAL=1\nNAMESPACE="+namespace+`
EXPORT="/srv/data/home 10.9.0.0/24(rw) web(rw) 192.0.2.5(ro)"
EXPORT="/srv/data/link 10.9.0.0/24(rw)"
EXPORT="/srv/data/backup old.invalid(rw)"
`), 0o644)
	said := says(t, n, "hanfs start --force nfs", "")
	for _, want := range []string{"old.invalid cannot be resolved", "web and 192.0.2.5 are one machine", "10.9.0.0/24 is listed twice"} {
		if !strings.Contains(said, want) {
			t.Errorf("no %q in: %s", want, said)
		}
	}
	m := monitor(n)
	if namespace == "yes" {
		localResolver(n, "old.invalid=192.0.2.6") // which the namespace cannot reach
	} else {
		n.MustShell("echo 192.0.2.6 old.invalid >>/etc/hosts")
	}
	m.WaitLine("renewed the exports")
	r := n.MustShell("hanfs status nfs && hanfs stop nfs")
	if !strings.Contains(r.Stdout, "/srv/data/backup") || strings.Count(r.Stdout, "10.9.0.0/24") != 1 || !strings.Contains(r.Stderr, "are one machine") {
		t.Errorf("hanfs status: %s%s", r.Stdout, r.Stderr)
	}
	if said := m.Wait().Stdout; strings.Count(said, "renewed the exports") != 1 {
		t.Errorf("the monitor says: %s", said)
	}

	// A host with less access than its network keeps its last address while its name is unknown.
	n.WriteFile("/etc/hanfs/nfs.conf", []byte("ADDRESS="+address+"\nSTATE=/srv/data/.hanfs\nNAMESPACE="+namespace+"\nEXPORT=\"/srv/data/home 192.0.2.0/24(rw) web(ro)\"\n"), 0o644)
	r = n.MustShell("hanfs start --force nfs && hanfs stop nfs && sed -i '/ web$/d' /etc/hosts && hanfs start --force nfs && hanfs status nfs && hanfs stop nfs")
	if !strings.Contains(r.Stdout, "192.0.2.5/32") || !strings.Contains(r.Stderr, "client web cannot be resolved") || strings.Contains(r.Stderr, "wider access") {
		t.Errorf("a start without the name: %s%s", r.Stdout, r.Stderr)
	}
}

// unsafeState: check refuses a STATE that is exported, but clinit can still start the package. No start follows a
// user's link, or locks a file that other nodes do not see.
func unsafeState(t *testing.T, n *lab.Node) {
	t.Helper()
	n.WriteFile("/etc/hanfs/nfs.conf", []byte(strings.NewReplacer(".hanfs", "public", "home", "public").Replace(settings)), 0o644)
	n.MustShell("mkdir -m 1777 /srv/data/public")
	refused(t, n, "hanfs check nfs", "is or contains the export")
	says(t, n, "export CLINIT_GROUP=nfs; hanfs check nfs && hanfs start nfs && hanfs stop nfs", "is or contains the export")

	n.WriteFile("/etc/hanfs/nfs.conf", []byte(strings.Replace(settings, ".hanfs", "link", 1)), 0o644)
	n.MustShell("mkdir -m 700 /root/private && ln -s /root/private /srv/data/link")
	refused(t, n, "hanfs start nfs", "/srv/data/link is not on OCFS2")
	n.MustShell("chown -h nobody /srv/data/link")
	refused(t, n, "hanfs start --force nfs", "nfs does not start")
	if r := n.MustShell("stat -c %a /srv/data/public /root/private; ls -A /root/private"); r.Stdout != "1777\n700\n" {
		t.Errorf("the modes, and the files behind the link: %s", r.Stdout)
	}
}

func TestOmittedClientsInNamespace(t *testing.T) {
	rig.Soak(t)
	omittedClients(t, alone(t, settings), "yes")
}

// TestStartWithoutAnswer: hanfs start leaves a server that does not answer to the monitor, and restarts it once
// the monitor has given up.
func TestStartWithoutAnswer(t *testing.T) {
	rig.Soak(t)
	n := alone(t, settings)
	n.MustRun("hanfs", "start", "--force", "nfs")
	const daemon = "cat /run/hanfs/nfs/rpc.mountd"
	before := n.MustShell(daemon).Stdout
	wrap(n, "rpcinfo", "[ ! -e /tmp/silent ] || exit 1")
	n.MustRun("touch", "/tmp/silent")
	refused(t, n, "hanfs start --force nfs", "does not answer, so nothing was changed")
	if n.MustShell(daemon).Stdout != before {
		t.Error("the server was restarted")
	}
	failed(t, monitor(n), "does not answer")
	if n.MustShell("hanfs start --force nfs && "+daemon).Stdout == before {
		t.Error("the failed server was not restarted")
	}
}

// TestHazardUnderClinit: a package whose STATE is its export runs and moves, and the verdict names the hazard.
func TestHazardUnderClinit(t *testing.T) {
	rig.Soak(t)
	c := start(t, 2, strings.Replace(settings, ".hanfs", "home", 1))
	for _, n := range c.Nodes() {
		n.MustShell("ln -sf o2cb_ctl /usr/sbin/clinit; o2cb_ctl hanfs sample --table >/etc/cltab; setsid clinit -d >/tmp/clinit.log 2>&1 </dev/null &")
		await(t, c.Node(0), "pgrep -f '^[^ ]*hanfs monitor'")
	}
	await(t, c.Node(0), "o2cb_ctl status | grep 'is or contains the export'")
	t.Log(c.Node(0).Shell("o2cb_ctl status").Stdout)

	t.Log("the serving node names its own unsafe files")
	for _, file := range []string{"/etc/exports", "/srv/data/home/owner"} {
		c.Node(0).MustShell("chmod 755 /srv/data/home; touch " + file + "; chown nobody " + file + "; clinit")
		await(t, c.Node(0), "o2cb_ctl status | grep 'unsafe file of an NFS package: users other than root can change "+file+",'")
		c.Node(0).MustShell("chown root " + file)
	}
	c.Node(0).PowerOff()
	await(t, c.Node(1), "hanfs status nfs")
}

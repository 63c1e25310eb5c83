// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestLint(t *testing.T) {
	rig.Soak(t)
	for _, release := range releases() {
		newController(t, release).shell(0, "cd o2cb/vendor-scripts/ansible; ansible-lint --offline --strict --profile production")
	}
}

// TestNewCluster lets the page's playbook make a cluster of two nodes with a volume. apt installs the packages,
// because the role's tasks for that take minutes in a guest. TestLifeOfACluster runs those.
func TestNewCluster(t *testing.T) {
	s := newSite(t, "bookworm", "alpha", "beta")
	booted.Together(t, s.Nodes(), installPackages)
	s.play("", 0, "make a volume")
	s.shared(s.Nodes())
}

const installPackages = "DEBIAN_FRONTEND=noninteractive apt-get -qq install ocfs2-tools o2cb >/dev/null"

// TestTwoNodes makes a cluster of one node. Then one play adds a second node, a table and a fence device.
func TestTwoNodes(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, "bookworm", "alpha", "beta")
	booted.Together(t, s.Nodes(), installPackages)
	s.play(`--limit alpha -e '{"o2cb_hosts": ["alpha"]}'`, 0, "make a volume")
	booted.Together(t, s.Nodes()[:1], startWriter)
	s.controller.shell(0, `printf '[web]\nbeta\nalpha\n' >inventory`+"\n"+strings.Split(s.blocks[tableBlock].Text, "ansible-playbook")[0])
	s.changeFiles("add beta, number 2", "kernel.panic_on_oops=1")
	s.shared(s.Nodes())
	booted.Together(t, s.Nodes()[:1], "systemctl is-active writer")
}

const startWriter = `systemd-run --unit writer sh -ec 'while :; do date >>/srv/data/$(hostname); sync /srv/data/$(hostname); sleep 1; done'`

// TestLifeOfACluster types the page. A play that installs takes minutes in a guest, so the slowest checks come last.
func TestLifeOfACluster(t *testing.T) {
	rig.Soak(t)
	for _, release := range []string{"trixie", "bookworm"} {
		t.Run(release, func(t *testing.T) {
			s := newSite(t, release, "alpha", "beta", "gamma", "delta")
			s.controller.shell(0, "echo '      o2cb_slots: 4' >>/root/cluster.yml") // the disk is too small for the usual 8
			three := s.Nodes()[:3]
			s.typeBlock(playBlock, "make a volume")
			s.shared(three)
			s.secondRun(three)
			s.addNode(three)
			s.setFiles()
			s.refuseChanges()
			s.untouched(s.Nodes(), state, func() { s.unchanged(s.run("rm host_vars/gamma.yml\n"+s.blocks[playBlock].Text, 0, nil)) })
		})
	}
}

// TestBareNodes: check mode and a refused play leave the disk alone.
func TestBareNodes(t *testing.T) {
	rig.Soak(t)
	for _, release := range []string{"trixie", "bookworm"} {
		t.Run(release, func(t *testing.T) {
			s := newSite(t, release, "alpha", "beta")
			s.checkBare(s.Nodes())
			s.refuseData()
		})
	}
}

// state prints what a play must not change unless it says so.
const state = `cat /etc/fstab /etc/default/o2cb /etc/sysconfig/o2cb /etc/sysctl.d/*o2cb* /etc/ocfs2/cluster.conf /etc/cltab 2>&1; stat -c '%n %y' /etc/fstab /etc/ocfs2/* 2>&1
	dpkg -l o2cb ocfs2-tools 2>&1; ls -d /var/tmp/o2cb* /sys/kernel/config/cluster/*/node/* 2>&1; grep ocfs2 /proc/mounts; true`

// untouched checks that do changes nothing on the nodes.
func (s *site) untouched(nodes []*lab.Node, script string, do func()) {
	s.t.Helper()
	var before []string
	for _, n := range nodes {
		before = append(before, n.MustShell(script).Stdout)
	}
	do()
	for i, n := range nodes {
		if after := n.MustShell(script).Stdout; after != before[i] {
			s.t.Errorf("%s has changed from\n%s\nto\n%s", n.Name(), before[i], after)
		}
	}
}

func (s *site) diskSum() string {
	return "dd if=" + s.Disk(0) + " bs=1M count=16 iflag=direct status=none | cksum"
}

func (s *site) checkBare(nodes []*lab.Node) {
	s.untouched(nodes, state+"\n"+s.diskSum(), func() {
		s.typeBlock(checkBlock, "join the cluster web", "make a volume for up to 3 nodes", "name = beta")
	})
}

// refuseData: neither a disk with data nor a missing node leads to a format.
func (s *site) refuseData() {
	disk := s.Disk(0)
	s.Node(0).MustShell("mkswap " + disk + " && sync " + disk)
	s.untouched(s.Nodes()[:1], s.diskSum(), func() {
		s.run(`ansible-playbook -i inventory cluster.yml -e '{"o2cb_package_file": ""}'`, 2, []string{"is not empty (it has swap)"}) // installs by name
	})
	s.Node(0).MustShell("wipefs -a " + disk + " && dd if=/dev/zero of=" + disk + " bs=1M count=1 conv=fsync")
	s.untouched(s.Nodes()[:1], s.diskSum(), func() { s.play("--limit alpha", 2, "beta: takes no part") })
}

func (s *site) secondRun(nodes []*lab.Node) {
	s.controller.shell(0, `printf '[web]\ngamma\nbeta\nalpha\n' >/root/inventory`)
	s.untouched(nodes, state, func() {
		s.unchanged(s.play("", 0))
		s.unchanged(s.play("--limit beta", 0, "took no part"))
	})
}

// addNode adds a node that sorts first, while the others write.
func (s *site) addNode(members []*lab.Node) {
	booted.Together(s.t, members, startWriter)
	s.controller.shell(0, `printf '[web]\ndelta\ngamma\nbeta\nalpha\n' >/root/inventory`)
	s.untouched(s.Nodes(), state, func() { s.typeBlock(checkBlock, "add delta, number 4", "name = delta") })
	s.typeBlock(addBlock, "add delta, number 4")
	s.shared(s.Nodes())
	booted.Together(s.t, members, "systemctl is-active writer && systemctl stop writer")
	booted.Together(s.t, s.Nodes(), `cd /sys/kernel/config/cluster/web/node && [ "$(cat alpha/num beta/num gamma/num delta/num | xargs)" = "1 2 3 4" ]`)
}

// setFiles sets the table, and then changes it together with the fence devices.
func (s *site) setFiles() {
	s.run(strings.TrimSpace(s.blocks[tableBlock].Text)+" --skip-tags o2cb_install", 0, []string{"get /etc/cltab", "+:::cluster:clock"})
	booted.Await(s.t, s.Node(0), "test -s /srv/data/clock")
	s.changeFiles()
}

// changeFiles changes the table and adds a fence device. want are further texts of that play.
func (s *site) changeFiles(want ...string) {
	const password = `se"cr#et {{ x }}`
	s.controller.shell(0, "mkdir host_vars")
	s.controller.write("host_vars/beta.yml", `o2cb_fence_device:
  agent: /usr/local/sbin/fence_test
  plug: 3
  password: !unsafe '`+password+"'\n")
	for _, n := range s.Nodes() {
		n.WriteFile("/usr/local/sbin/fence_test", []byte(agent), 0o755)
	}
	s.controller.shell(0, `sed -i 's,/srv/data/clock,/srv/data/clock2,' group_vars/web.yml
		printf 'o2cb_fence_after: never\no2cb_fence_restart: true\n' >>group_vars/web.yml
		printf '%s\n' o2cb_nfs_packages: '  spare: "ADDRESS=192.0.2.8"' >>group_vars/web.yml`)
	out := s.play("--diff -vvv", 0, "O2CB_FENCE_AFTER=never", "O2CB_FENCE_RESTART=true", "/etc/ocfs2/fence/beta")
	s.expect(out, want...)
	if strings.Contains(out, "cr#et") {
		s.t.Error("the output shows the password")
	}
	booted.Await(s.t, s.Node(0), "test -s /srv/data/clock2")
	booted.Together(s.t, s.Nodes(), `cd /etc/ocfs2/fence && [ "$(stat -c %a . beta | xargs)" = "700 600" ] && grep -F `+shellword.Quote(password)+` beta &&
		! journalctl | grep 'cr#et' && systemctl is-enabled clinit && grep ADDRESS /etc/hanfs/spare.conf`)
	s.untouched(s.Nodes(), state, func() { s.unchanged(s.play("", 0)) })
}

// agent is a fence agent without a device. It reports that the machine is on.
const agent = `#!/bin/sh
case "$* $(cat)" in *metadata*) echo '<resource-agent name="fence_test"><parameters><parameter name="action"/><parameter name="plug"/>
<parameter name="password"/></parameters><actions><action name="off"/><action name="on"/><action name="status"/></actions></resource-agent>' ;;
*action=status* | *action=monitor*) echo 'Status: ON' ;;
*) exit 1 ;;
esac
`

func (s *site) refuseChanges() {
	s.untouched(s.Nodes(), state, func() {
		s.play(`-e '{"o2cb_cltab": "clock:tick"}'`, 2, "the cltab has errors")
		s.play(`-e '{"o2cb_hosts": ["alpha"]}' --limit alpha`, 2, "o2cb_ctl node remove delta")
		s.controller.shell(0, "echo 'ansible_user: unknown' >/root/host_vars/gamma.yml") // the login fails
		s.run(`ansible-playbook -i inventory cluster.yml -e '{"o2cb_fence_after": "dry-run", "o2cb_package_file": ""}'`, 4, []string{"gamma: takes no part"})
	})
}

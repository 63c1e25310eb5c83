// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// webCluster boots two nodes that have a volume and nginx, and no service yet.
func webCluster(t *testing.T) *lab.Cluster {
	c := booted.Machines(t, "bookworm-systemd-servers", 2, rig.FewGenerators+"\napt-get install nginx >/dev/null",
		lab.Names("alpha", "beta"), lab.Disk("data", "256M"), lab.Memory("1000M"))
	booted.Install(t, c.Nodes())
	booted.Init(t, c.Nodes(), c.Disk(0))
	return c
}

// TestSameCommand: clinit add, the daemon and the standby give a command the same surroundings, and its pgrep -f
// finds none of them.
func TestSameCommand(t *testing.T) {
	rig.Soak(t)
	testSameCommand(t, webCluster(t))
}

const recordSurroundings = `#!/bin/sh
echo "$CLINIT_GROUP $CLINIT_TAG $CLINIT_LEVEL [$HOME] $PWD $(umask) $(readlink /proc/$$/fd/0) $SITE$LOGIN $PATH $LANG" >>/run/seen
`

const addShop = `cd /etc; umask 077; export LOGIN=yes HOME=/tmp PATH=/opt:$PATH
$CALLER clinit add shop --yes --command 'exec sleep 4711' --test 'record; ! pgrep -f sho[p]' \
	--stop 'pkill -9 -f shop; record' --check '</dev/tcp/127.0.0.1/22' "$@"`

func testSameCommand(t *testing.T, c *lab.Cluster) {
	alpha := c.Node(0)
	for _, n := range c.Nodes() {
		n.WriteFile("/usr/local/bin/record", []byte(recordSurroundings), 0o755)
		n.MustShell(`cp /bin/true /opt/mine; mkdir /etc/systemd/system/clinit.service.d
			printf '[Service]\nEnvironment="SITE=a b"\nUMask=027\n' >/etc/systemd/system/clinit.service.d/site.conf; systemctl daemon-reload`)
	}
	alpha.WriteFile("/root/add", []byte(addShop), 0o644)
	for command, want := range map[string]string{
		"CALLER='timeout 600' sh /root/add": "would also kill the timeout",
		"sh /root/add --check mine":         "write /opt/mine",
	} {
		if r := alpha.Shell(command); r.Status != 1 || !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%s: status %d: %s%s", command, r.Status, r.Stdout, r.Stderr)
		}
	}
	for range 2 { // first without a daemon
		alpha.MustRun("sh", "/root/add")
		alpha.MustRun("clinit", "--wait", "move", "shop")
		alpha.MustRun("clinit", "remove", "--yes", "shop")
	}
	for _, n := range c.Nodes() {
		seen := n.MustRun("sort", "-u", "/run/seen").Stdout
		if strings.Count(seen, "\n") != 2 || !strings.HasPrefix(seen, "shop stop stop [] / 0027 /dev/null a b /usr/local/sbin:") {
			t.Errorf("on %s the test and the stop command saw\n%s", n.Name(), seen)
		}
	}
}

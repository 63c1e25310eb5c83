// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// installScript puts the unpacked agents, LVM and PostgreSQL where their packages would. They are
// mounted below /opt because the user postgres may have no access to the repository.
const installScript = `set -e
rm -rf /usr/lib/ocf /usr/libexec/heartbeat /usr/lib/postgresql /usr/share/postgresql /usr/sbin/crm*
cp -r /opt/agents/usr/lib/ocf /usr/lib/ # a copy belongs to root, also if another user has unpacked the agents
for dir in libexec/heartbeat lib/postgresql share/postgresql; do ln -s /opt/agents/usr/$dir /usr/$dir; done
[ -e /usr/share/zoneinfo ] || ln -s /opt/agents/usr/share/zoneinfo /usr/share/
ln -sf /usr/lib/postgresql/*/bin/psql /usr/bin/
for root in /opt/agents /opt/managers; do
	for dir in bin sbin lib/x86_64-linux-gnu; do [ ! -d $root/usr/$dir ] || ln -sf $root/usr/$dir/* /usr/$dir/ || :; done
done
sed -i /^postgres:/d /etc/passwd /etc/group
echo postgres:x:5432:5432::/tmp:/bin/sh >>/etc/passwd
echo postgres:x:5432: >>/etc/group
mkdir -p /etc/lvm /run/lock/lvm /run/lvm /run/postgresql /srv/db
chown postgres /run/postgresql
# LVM knows no disks of User Mode Linux, and there is no udev.
cat >/etc/lvm/lvm.conf <<END
global { system_id_source = "uname" }
devices { types = ["ubd", 16] use_devicesfile = 0 }
backup { backup = 0 archive = 0 }
activation { udev_sync = 0 udev_rules = 0 monitoring = 0 }
END
modprobe dm-mod`

// install gives a node the product, the agents and the programs that they call.
func install(t *testing.T, n *lab.Node) {
	t.Helper()
	for _, name := range []string{"agents", "managers"} {
		dir, err := filepath.EvalSymlinks(repo.Path(".cache/" + name))
		if err != nil {
			t.Fatalf("%v: make packages", err)
		}
		n.MustRun("mkdir", "-p", "/opt/"+name)
		n.MustRun("mount", "--bind", dir, "/opt/"+name)
	}
	rig.Install(t, n, "clinit", "clstat")
	n.MustShell(installScript)
}

// daemon starts clinit with a table that clinit check accepts without a warning.
func daemon(t *testing.T, n *lab.Node, table string) {
	t.Helper()
	n.WriteFile("/etc/cltab", []byte(table), 0o644)
	if r := n.Run("clinit", "check"); !strings.HasPrefix(r.Stdout, "/etc/cltab: ok") {
		t.Fatalf("clinit check: %s%s", r.Stdout, r.Stderr)
	}
	n.MustShell("setsid clinit -d >>/tmp/clinit.log 2>&1 </dev/null & until clinit -v; do sleep 0.1; done")
}

const explain = "clstat --why; tail -n 60 /tmp/clinit.log"

// await waits until a script ends with 0.
func await(t *testing.T, n *lab.Node, script string) {
	t.Helper()
	rig.Await(t, n, script, script, explain)
}

// must runs a script that has to end with 0, and returns its output.
func must(t *testing.T, n *lab.Node, script string) string {
	t.Helper()
	r := n.Shell("set -e; " + script)
	if r.Status != 0 {
		t.Fatalf("%s on %s: status %d: %s%s\n%s", script, n.Name(), r.Status, r.Stdout, r.Stderr, n.Shell(explain).Stdout)
	}
	return strings.TrimSpace(r.Stdout)
}

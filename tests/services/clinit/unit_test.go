// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// active expects a state of a unit.
func (n node) active(unit, want string) {
	n.t.Helper()
	if got := strings.TrimSpace(n.Run("systemctl", "is-active", unit).Stdout); got != want {
		n.t.Errorf("%s is %s, want %s\n%s", unit, got, want, n.Run("systemctl", "status", "--no-pager", unit).Stdout)
	}
}

// slow is a database that writes down what it has before it ends.
const slow = `[Service]
ExecStart=/bin/sh -c 'trap "sleep 17; echo whole >/run/slow; exit" TERM; touch /run/slow; while :; do sleep 0.2; done'
KillMode=mixed
TimeoutStopSec=300
`

// TestNginx: Debian's nginx belongs to clinit alone, which starts, keeps and stops it.
func TestNginx(t *testing.T) {
	n := systemd(t, func(n node) {
		for _, name := range []string{"nginx-common", "nginx"} {
			n.Push(rig.DebianDeb(t, name), "/opt/"+name+".deb")
			n.dpkg("--install", "/opt/"+name+".deb")
		}
		n.MustShell("sed -i '/\\[::\\]/d' /etc/nginx/sites-available/default") // the guest may have no IPv6
		n.table("web:nginx:run:respawn:unit:nginx.service\ndb:slow:run:respawn:unit:slow.service\n" +
			"plain:nginx:run:wait:touch /tmp/waits; until test -e /tmp/go; do sleep 0.1; done; nginx\n")
		n.WriteFile("/etc/systemd/system/slow.service", []byte(slow), 0o644)
		n.WriteFile("/lib/systemd/system/o2cb-stand-in.service", []byte(standIn), 0o644)
		n.WriteFile("/etc/systemd/system/nginx.service.d/mark.conf",
			[]byte("[Service]\nExecStopPost=/bin/sh -c 'systemctl is-active o2cb-stand-in.service >/var/tmp/mark; sync'\n"), 0o644)
		n.MustRun("systemctl", "enable", "nginx", "o2cb-stand-in")
	})
	n.active("nginx", "inactive") // although it is enabled
	n.Run("systemctl", "start", "nginx")
	n.Run("service", "nginx", "start")
	n.dpkg("--install", "/opt/nginx.deb")
	n.active("nginx", "inactive")

	n.tell(0, "db", "run", "--wait")
	n.tell(0, "db", "stop")
	n.tell(0, "web", "run", "--wait")
	n.active("nginx", "active")
	main := "systemctl show -P MainPID nginx"
	before := n.MustShell(main).Stdout
	n.kill()
	n.tell(0, "web", "run", "--wait")
	if after := n.MustShell(main).Stdout; after != before {
		t.Errorf("after kill -9 of the daemon nginx is process %s, not %s", after, before)
	}
	n.MustShell("kill -9 $(" + main + ")")
	n.await("nginx is started again", "p=$("+main+"); test $p != 0 -a $p != "+strings.TrimSpace(before))
	n.tell(0, "web", "0", "--wait")
	n.active("nginx", "inactive")
	n.showsMessages()
	n.tell(0, "web", "run", "--wait")

	n.tell(0, "--wait", "db", "stop")
	if got := n.read("/run/slow"); got != "whole" {
		t.Errorf("a unit that needs 17 s for its stop was killed: %q", got)
	}

	n.MustRun("rm", "/var/tmp/mark")
	n.poweroff()
	n.Boot()
	if got := n.read("/var/tmp/mark"); got != "active" {
		t.Errorf("at poweroff nginx saw the cluster %q", got)
	}
}

// showsMessages breaks nginx's configuration. The unit shows nginx's message, and so does a command that has outlived
// its daemon. Each is repeated, because on a busy machine clinit does not wait for the journal.
func (n node) showsMessages() {
	const message = ` | grep 'line nginx.*emerg.*unknown directive "lisen"'`
	n.WriteFile("/etc/nginx/conf.d/typo.conf", []byte("lisen 80;\n"), 0o644)
	n.await("--wait shows the unit's message", "clinit --wait web 0; clinit --wait web run 2>&1"+message)
	n.tell(0, "web", "0", "--wait")
	n.tell(0, "plain", "run")
	n.await("the command runs", "test -e /tmp/waits")
	n.kill()
	n.MustRun("touch", "/tmp/go")
	n.await("the command fails", "clstat --why plain | grep -E 'line nginx (failed|ended)'")
	said := n.Run("clstat", "--why", "plain").Stdout
	if n.t.Log(said); !strings.Contains(said, `"lisen"`) && !strings.Contains(said, "see journalctl -t plain.nginx") {
		n.t.Error("clstat has no message of a line that the last daemon started")
	}
	n.await("clstat shows the command's message", "clinit --wait plain 0; clinit --wait plain run; clstat --why plain"+message)
	n.tell(0, "plain", "0", "--wait")
	n.MustRun("rm", "/etc/nginx/conf.d/typo.conf")
}

// TestPostgreSQL: the unit postgresql.service of Debian has no processes, and the one that has
// them is started by its package, its own generator and its own commands, but not past clinit.
func TestPostgreSQL(t *testing.T) {
	var server string
	n := systemd(t, func(n node) {
		order, err := os.ReadFile(repo.Path(".cache/debs/postgresql/order"))
		if err != nil {
			t.Fatalf("no packages of PostgreSQL: make packages (%v)", err)
		}
		debs, err := filepath.Glob(repo.Path(".cache/debs/postgresql/*.deb"))
		if err != nil {
			t.Fatal(err)
		}
		for _, deb := range debs {
			n.Push(deb, "/opt/postgresql/"+filepath.Base(deb))
		}
		n.MustShell("rm -f /usr/bin/pg_config*") // of a host that has PostgreSQL, where they are in the way
		n.dpkg("--unpack", "--recursive", "/opt/postgresql")
		// The packages' scripts start three programs for each page of the manual that dpkg lists.
		n.MustShell(`sed -i '\|/man/man[37]/|d' /var/lib/dpkg/info/postgresql*.list`)
		for name := range strings.FieldsSeq(string(order)) { // one by one: of several, dpkg begins with those that lack nothing
			n.dpkg("--configure", name)
		}
		version, name, made := strings.Cut(strings.TrimSpace(n.MustShell("pg_lsclusters -h | awk '{ print $1, $2 }' | tail -n 1").Stdout), " ")
		if !made {
			t.Fatalf("the packages have made no database: %s", n.Shell("df /; pg_createcluster $(ls /usr/lib/postgresql) main 2>&1").Stdout)
		}
		server = "postgresql@" + version + "-" + name + ".service"
		n.table("db:server:run:respawn:unit:" + server + "\n")
		n.MustRun("systemctl", "enable", "postgresql")
	})
	n.active("postgresql", "active")
	n.active(server, "inactive")
	n.WriteFile("/tmp/hollow", []byte("db:server:run:respawn:unit:postgresql.service\n"), 0o644)
	if r := n.Run("clinit", "check", "/tmp/hollow"); r.Status != 1 || !strings.Contains(r.Stdout, "write unit:"+server) {
		t.Errorf("check of the unit without processes: %d, %s%s", r.Status, r.Stdout, r.Stderr)
	}
	n.tell(0, "check")
	n.Run("systemctl", "start", server)
	n.Run("systemctl", "restart", "postgresql")
	n.Run("service", "postgresql", "start")
	if rig.Soaking() { // TestNginx shows the same of its package
		n.dpkg("--install", strings.TrimSpace(n.MustShell("ls /opt/postgresql/postgresql-[0-9]*").Stdout))
	}
	n.active(server, "inactive")

	query := "setpriv --reuid postgres --regid postgres --clear-groups --inh-caps=-all env HOME=/ psql -Atc 'select 6*7'"
	n.tell(0, "db", "run", "--wait")
	n.active(server, "active")
	n.await("the server answers", "test \"$("+query+")\" = 42")
	n.kill()
	n.tell(0, "db", "run", "--wait")
	n.MustShell(query)
	n.tell(0, "db", "0", "--wait")
	if r := n.Shell("pgrep -x postgres"); r.Status == 0 {
		t.Errorf("after the stop these run: %s", r.Stdout)
	}
}

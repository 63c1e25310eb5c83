// SPDX-License-Identifier: Apache-2.0

package ocf

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const address = "10.9.0.100"

// documentedTable returns the table of docs/migrate.md, with the lab's address and version of PostgreSQL. The monitors
// get more time: an agent starts hundreds of programs, and each start is slow in a guest.
func documentedTable(t *testing.T, version string) string {
	t.Helper()
	page, err := os.ReadFile(repo.Path("docs/migrate.md"))
	if err != nil {
		t.Fatal(err)
	}
	var table string
	for _, line := range regexp.MustCompile(`(?m)^    ((?:db:|:::).*\n)`).FindAllStringSubmatch(string(page), -1) {
		table += line[1]
	}
	table = regexp.MustCompile(` --timeout=\w+`).ReplaceAllString(table, " --timeout=3m")
	return strings.NewReplacer("192.0.2.10", address, "/15/", "/"+version+"/").Replace(table)
}

// sql returns a command that sends a statement to the group's address.
func sql(statement string) string {
	return "psql -qAt -h " + address + ` -U postgres -c "` + statement + `"`
}

// TestDatabase runs the Pacemaker configuration that docs/migrate.md converts: a volume group, a file
// system, an address and PostgreSQL. It starts, moves, is restarted, and survives a power cut.
func TestDatabase(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(2), lab.Names("alpha", "beta"), lab.Memory("384M"), lab.Disk("heartbeat", "64M"), lab.Disk("shop", "256M"))
	alpha, beta := c.Node(0), c.Node(1)
	began := time.Now()
	step := func(what string) { t.Logf("%3.0f s: %s", time.Since(began).Seconds(), what) }
	install(t, alpha)
	install(t, beta)
	// The volume group belongs to beta, so the agent has to take it over.
	version := must(t, beta, `vgcreate -qq shop `+c.Disk(1)+`; lvcreate -qq -y -l 100%FREE -n db shop
		mkfs.ext4 -q /dev/shop/db; mount /dev/shop/db /srv/db; install -d -o postgres /srv/db/data; cd /
		runuser -u postgres -- /usr/lib/postgresql/*/bin/initdb --no-sync --no-locale -A trust /srv/db/data >&2
		printf '%s\n' "listen_addresses = '*'" 'shared_buffers = 8MB' 'dynamic_shared_memory_type = sysv' >>/srv/db/data/postgresql.conf
		echo 'host all all 10.9.0.0/24 trust' >>/srv/db/data/pg_hba.conf
		umount /srv/db; vgchange -qq -an shop; ls /usr/lib/postgresql`)
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	rig.Heartbeat(t, c)
	step("the cluster is online")

	const done = `clstat db | grep -q "^db *run *DONE"`
	// only checks that one node has all resources and the other none.
	only := func(here, there *lab.Node) {
		t.Helper()
		const has = `grep -o ' /srv/db ' /proc/mounts; ip -o address | grep -o ' ` + address + `/'; dmsetup ls | grep -o shop-db; pgrep -ox postgres | sed 's/.*/postgres/'`
		for n, want := range map[*lab.Node]int{here: 4, there: 0} {
			if got := strings.Fields(n.Shell(has).Stdout); len(got) != want {
				t.Fatalf("%s has %q, want %d resources\n%s", n.Name(), got, want, n.Shell(explain).Stdout)
			}
		}
	}
	// ext4 replays its journal if the file system is mounted elsewhere, or was at a power cut.
	replays := func(n *lab.Node) int { return strings.Count(n.MustRun("dmesg").Stdout, "): recovery complete") }

	table := documentedTable(t, version)
	daemon(t, alpha, table)
	await(t, alpha, "mountpoint /srv/db")
	daemon(t, beta, table)
	await(t, alpha, done)
	only(alpha, beta)
	must(t, beta, sql("create table orders (n int); insert into orders select generate_series(1, 100)"))
	step("it runs on alpha")

	must(t, alpha, "clinit --wait move db")
	only(beta, alpha)
	must(t, alpha, sql("insert into orders select generate_series(101, 200)"))
	step("it has moved to beta")

	killed := must(t, beta, "head -n 1 /srv/db/data/postmaster.pid")
	must(t, beta, "kill -9 "+killed)
	await(t, beta, `pid=$(head -n 1 /srv/db/data/postmaster.pid) && [ "$pid" != `+killed+` ] && `+done)
	only(beta, alpha)
	must(t, beta, `clstat --why db | grep 'monitor:server failed.*heartbeat:pgsql monitor: the resource is not running'`)
	must(t, alpha, sql("insert into orders select generate_series(201, 300)"))
	step("the killed database was restarted")
	if n := replays(alpha) + replays(beta); n != 0 {
		t.Errorf("the file system was mounted %d times while it was in use", n)
	}

	beta.PowerOff()
	await(t, alpha, "mountpoint /srv/db && "+done)
	if got := must(t, alpha, sql("select count(distinct n) from orders")); got != "300" {
		t.Errorf("%s of 300 committed rows are left after the power cut", got)
	}
	if n := replays(alpha); n != 1 {
		t.Errorf("the journal was replayed %d times after the power cut", n)
	}
	step("alpha has taken over after a power cut")

	must(t, alpha, "clinit --wait db stop; vgchange -qq -ay shop; e2fsck -fn /dev/shop/db")

	// A misspelt agent fails, and does not leave its group STUCK: it starts when the line is corrected.
	must(t, alpha, `printf '%s\n' new:a:run,:ocf:heartbeat:Dumy :::cluster:new >>/etc/cltab; clinit; clinit new run`)
	await(t, alpha, "grep 'heartbeat:Dumy start: .*not installed' /tmp/clinit.log")
	must(t, alpha, "sed -i s/Dumy/Dummy/ /etc/cltab; clinit")
	await(t, alpha, `clstat new | grep -q "^new *run *DONE" || { clinit clear new; false; }`)
	if r := alpha.Run("grep", "STUCK", "/tmp/clinit.log"); r.Status == 0 {
		t.Errorf("a group was stuck: %s", r.Stdout)
	}
}

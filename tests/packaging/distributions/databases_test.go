// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// preparePostgreSQL also masks the root's other servers.
const preparePostgreSQL = `
systemctl -q mask nfs-server nbd-server open-iscsi iscsid rpcbind rpcbind.socket nfs-client.target nfs-blkmap
pg_conftool 15 main set recovery_init_sync_method syncfs
pg_conftool 15 main set data_directory /srv/data/postgresql`

// prepareDatabases adds MariaDB and Redis. The kernel of the guests lacks some of Redis's protections.
const prepareDatabases = preparePostgreSQL + `
systemctl -q disable mariadb mariadb.socket # as on Debian 13; the socket would start a server that its package has left stopped
mkdir /etc/systemd/system/redis-server.service.d
printf '[Service]\nPrivateUsers=no\n' >/etc/systemd/system/redis-server.service.d/lab.conf
printf '[server]\ndatadir=/srv/data/mysql\n' >/etc/mysql/mariadb.conf.d/90-cluster.cnf`

// TestDatabases: with a plain clinit add, MariaDB and Redis survive an upgrade of their packages on both nodes,
// and PostgreSQL completes a long recovery after a failover.
func TestDatabases(t *testing.T) {
	rig.Soak(t)
	c := booted.Machines(t, "bookworm-systemd-installed-databases", 2, rig.FewGenerators+prepareDatabases,
		lab.Disk("data", "1G"), lab.Memory("1G"), lab.KeepRoot("2G"))
	booted.Install(t, c.Nodes())
	booted.Init(t, c.Nodes(), c.Disk(0))
	owner, standby := c.Node(0), c.Node(1)
	testDatabaseUpgrades(t, owner, standby)
	testLongRecovery(t, owner, standby)

	// start.conf still says "auto", so postgresql.service wants the server at each boot.
	standby.MustShell("dpkg --remove o2cb && systemctl restart postgresql && systemctl start postgresql@15-main && ! pgrep -x postgres")
}

func testDatabaseUpgrades(t *testing.T, owner, standby *lab.Node) {
	owner.MustShell(`set -e; cp -a /var/lib/mysql /srv/data/mysql
		clinit add mariadb --unit mariadb --check 'mariadb-admin ping' --prefer $(hostname)
		clinit add redis --unit redis-server --disposable /var/lib/redis --prefer $(hostname)
		mariadb -e "create database d; create table d.t select 'still here' as x"; redis-cli set x 'still here'`)
	for _, n := range []*lab.Node{standby, owner} {
		const pid = "pgrep -x mariadbd"
		before := owner.MustShell(pid).Stdout
		n.MustShell("cd /var/cache/apt/archives && DEBIAN_FRONTEND=noninteractive dpkg -i mariadb-server_*.deb redis-server_*.deb")
		owner.MustShell("mariadb -e 'select x from d.t' | grep still && redis-cli get x | grep still && systemctl is-active redis.service")
		if restarted := owner.MustShell(pid).Stdout != before; restarted != (n == owner) {
			t.Errorf("after the upgrade on %s, MariaDB was restarted: %v", n.Name(), restarted)
		}
		standby.MustShell("! pgrep -x 'mariadbd|redis-server'")
		booted.Await(t, n, "o2cb_ctl status --check")
	}
	t.Log(owner.MustShell("journalctl --no-pager -u clinit -p warning").Stdout)
	owner.MustShell("clinit --wait mariadb stop && clinit --wait redis stop")
}

const (
	psql    = "runuser -u postgres -- psql -At "
	fillLog = psql + "-c checkpoint -c 'create table t as select generate_series(1, 330000)'"
)

func testLongRecovery(t *testing.T, owner, standby *lab.Node) {
	owner.MustShell("cp -a /var/lib/postgresql/15/main /srv/data/postgresql && " +
		"clinit add db --unit postgresql@15-main --address 10.9.0.81 --check 'pg_isready -q' --prefer " + owner.Name())
	installRole(t, standby, "slow-recovery")
	standby.MustShell("systemd-run /opt/slow-recovery")
	owner.MustShell(fillLog)
	owner.PowerOff()
	awaitLongRecovery(t, standby)
}

// awaitLongRecovery wants PostgreSQL to replay the log of fillLog slowly, and without a restart.
func awaitLongRecovery(t *testing.T, n *lab.Node) {
	const log = " /var/log/postgresql/postgresql-15-main.log"
	booted.Await(t, n, "grep 'redo starts'"+log)
	began := time.Now()
	r := n.Shell("o2cb_ctl status --check")
	if t.Log(r.Stdout); r.Status == 0 {
		t.Error("the verdict is healthy during the recovery")
	}
	booted.Together(t, []*lab.Node{n}, "until [ $(grep -cE 'redo (starts|done)'"+log+") -gt 1 ]; do sleep 3; done")
	took, redo := time.Since(began), n.MustShell("grep -E 'redo (starts|done)'"+log).Stdout
	if t.Log(redo); strings.Count(redo, "redo starts") != 1 || took < recoveryTime {
		t.Fatalf("the recovery has ended or begun again after %v:\n%s", took, n.Shell("journalctl --no-pager -u clinit").Stdout)
	}
	booted.Await(t, n, psql+"-c 'select count(*) from t' | grep -x 330000 && clstat db | grep 'run *DONE'")
}

// slowRecovery limits how fast PostgreSQL reads its log, as with a large database on a slow disk.
func slowRecovery([]string) int {
	const (
		bytesPerSecond = 64000
		processes      = "/sys/fs/cgroup/system.slice/system-postgresql.slice/postgresql@15-main.service/cgroup.procs"
	)
	read := func(path string) string {
		text, _ := os.ReadFile(path) // the process may have ended
		return string(text)
	}
	for ; ; time.Sleep(50 * time.Millisecond) {
		for number := range strings.FieldsSeq(read(processes)) {
			pid, _ := strconv.Atoi(number)
			for began := time.Now(); strings.Contains(read("/proc/"+number+"/cmdline"), "startup"); {
				var bytes float64
				_, _ = fmt.Sscanf(read("/proc/"+number+"/io"), "rchar: %g", &bytes)
				signal, pause := syscall.SIGCONT, 5*time.Millisecond
				if bytes > bytesPerSecond*time.Since(began).Seconds() {
					signal, pause = syscall.SIGSTOP, 500*time.Millisecond
				}
				_ = syscall.Kill(pid, signal)
				time.Sleep(pause)
			}
		}
	}
}

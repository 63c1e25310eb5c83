// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const (
	commitRounds    = 15
	commitsPerRound = 300
)

// commitVolumes are equal parts of one disk.
var commitVolumes = []struct{ name, format, mount string }{
	{"barrier=1", "mkfs.ocfs2 -q -x -N 2 --cluster-stack=o2cb --cluster-name=" + rig.Name, "-t ocfs2 -o barrier=1"},
	{"barrier=0", "mkfs.ocfs2 -q -x -N 2 --cluster-stack=o2cb --cluster-name=" + rig.Name, "-t ocfs2 -o barrier=0"},
	{"ext4", "mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0", "-t ext4"},
}

// installPostgreSQL uses the packages that are unpacked in the folder $1, and makes an empty database.
const installPostgreSQL = `mkdir -p /opt/agents /run/postgresql
mount --bind "$1" /opt/agents
rm -rf /usr/lib/postgresql /usr/share/postgresql
for dir in lib/postgresql share/postgresql; do ln -s /opt/agents/usr/$dir /usr/$dir; done
[ -e /usr/share/zoneinfo ] || ln -s /opt/agents/usr/share/zoneinfo /usr/share/
ln -s /opt/agents/usr/lib/*-linux-gnu/* /usr/lib/*-linux-gnu/ 2>/dev/null || :
ln -sf /usr/lib/postgresql/*/bin/* /usr/bin/
sed -i /^postgres:/d /etc/passwd /etc/group
echo postgres:x:5432:5432::/tmp:/bin/sh >>/etc/passwd
echo postgres:x:5432: >>/etc/group
chown postgres /run/postgresql
runuser -u postgres -- initdb --no-sync --no-locale -A trust /tmp/empty
printf '%s\n' 'shared_buffers = 16MB' 'autovacuum = off' "listen_addresses = ''" >>/tmp/empty/postgresql.conf
echo 'insert into ledger values (1);' >/tmp/insert.sql`

// BenchmarkBarrier measures a commit of PostgreSQL on OCFS2 with and without barrier=1, and on ext4. The lab's disk
// flushes at once, so the number of flushes says what a real disk adds.
func BenchmarkBarrier(b *testing.B) {
	const sectors = 400 << 20 / 512
	c := lab.Start(b, lab.ExactTimers(), lab.Nodes(1), lab.Memory("768M"), lab.Disk("data", "1200M"))
	n := c.Node(0)
	rig.OnlineWithDefaults(b, c)
	packages, err := filepath.EvalSymlinks(repo.Path(".cache/agents"))
	if err != nil {
		b.Fatalf("%v: make packages", err)
	}
	n.MustRun("sh", "-ec", installPostgreSQL, "sh", packages)

	var names []string
	for i, v := range commitVolumes {
		n.MustShell(fmt.Sprintf(`set -e
			addpart %[1]s %[2]d %[3]d %[4]d
			%[5]s %[1]s%[2]d
			mkdir /mnt/%[2]d
			mount %[6]s %[1]s%[2]d /mnt/%[2]d
			cp -a /tmp/empty /mnt/%[2]d/db
			runuser -u postgres -- pg_ctl -t 300 -D /mnt/%[2]d/db -o '-p 500%[2]d' -l /tmp/%[2]d.log start </dev/null
			psql -U postgres -p 500%[2]d -c 'create table ledger (number bigint)' -c checkpoint
			sync`, c.Disk(0), i+1, i*sectors, sectors, v.format, v.mount))
		names = append(names, v.name)
	}

	var all times
	flushes := make([][]float64, len(names))
	for b.Loop() {
		for round := range commitRounds {
			row := make([]time.Duration, len(names))
			for step := range names {
				i := inTurn(round, step, len(names))
				var count float64
				row[i], count = commit(b, n, c.Disk(0), 5001+i)
				flushes[i] = append(flushes[i], count)
			}
			all = append(all, row)
		}
	}
	report(b, all, 1, names...)
	for i, name := range names {
		_, median, _ := quartiles(flushes[i])
		b.ReportMetric(median, name+"-flushes/commit")
	}
}

// commit runs one round on the server with that port. It returns the time and the disk's flushes for one commit.
func commit(b *testing.B, n *lab.Node, disk string, port int) (time.Duration, float64) {
	out := n.MustShell(fmt.Sprintf(`set -e
		flushes() { awk '{ print $16 }' /sys/block/%s/stat; }
		before=$(flushes)
		pgbench -n -U postgres -p %d -t %d -f /tmp/insert.sql postgres >/tmp/result
		echo $(($(flushes) - before)) $(awk '$1 == "tps" { print $3 }' /tmp/result)`, filepath.Base(disk), port, commitsPerRound)).Stdout
	var flushes, rate float64
	if _, err := fmt.Sscan(out, &flushes, &rate); err != nil {
		b.Fatalf("the flushes and the rate are %q: %v", out, err)
	}
	return time.Duration(float64(time.Second) / rate), flushes / commitsPerRound
}

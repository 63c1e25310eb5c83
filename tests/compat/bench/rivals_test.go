// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"text/tabwriter"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

var rivalRounds = flag.Int("rounds", 15, "the rounds of each row of BenchmarkRivals")

// serverPaths lets a script in a guest find the unpacked servers.
const serverPaths = `set -e
export LD_LIBRARY_PATH=$(echo /opt/rivals/usr/lib/*-linux-gnu) LC_ALL=C
PATH=/opt/rivals/usr/bin:$(echo /opt/rivals/usr/lib/postgresql/*/bin):$PATH
`

// servers have their fastest setup: one process without replicas, and data in /tmp, which is memory.
// Each script gets the node's address as $1.
var servers = []struct{ name, version, script, ready string }{
	{"etcd", "etcd --version", `exec etcd --data-dir /tmp/etcd --quota-backend-bytes 200000000 \
		--listen-client-urls http://$1:2379 --advertise-client-urls http://$1:2379`, "serving"},
	{"redis", "redis-server --version", `exec redis-server --bind $1 --protected-mode no --save ''`, "Ready to accept"},
	{"postgresql", "postgres --version", `install -d -o nobody /tmp/postgresql
		unprivileged="setpriv --reuid nobody --regid nogroup --clear-groups"
		$unprivileged initdb --no-sync --auth trust --username postgres /tmp/postgresql
		echo 'host all all samenet trust' >>/tmp/postgresql/pg_hba.conf
		exec $unprivileged postgres -D /tmp/postgresql -h $1 -k /tmp/postgresql`, "ready to accept"},
}

// BenchmarkRivals compares Domain.Lock with the locks of etcd, Redis and PostgreSQL. The servers
// run on the second node. It prints a table of ratios.
func BenchmarkRivals(b *testing.B) {
	unpacked, err := filepath.EvalSymlinks(repo.Path(".cache/rivals"))
	if err != nil {
		b.Fatalf("the servers are missing: %v; type make bench-rivals", err)
	}
	dlm, rivals := buildWorker(b, "dlmworker"), buildWorker(b, "rivals")
	c := startPair(b)
	push(c, dlm)
	push(c, rivals)
	startServers(c.Node(1), unpacked)

	names := []string{"Domain.Lock", "ExclusiveOnly"}
	for _, s := range servers {
		names = append(names, s.name)
	}
	commands := func(domain string) [][]string {
		all := [][]string{{dlm, domain}, {dlm, "-exclusive-only", domain + "-only"}}
		for _, s := range servers {
			all = append(all, []string{rivals, s.name, c.Node(1).Addr()})
		}
		return all
	}

	lost, made := lostIncrements(b, c, []string{dlm, "one"}, []string{dlm, "another"})
	if lost == 0 {
		b.Fatalf("the check of exclusion does not work: with a separate lock on each node, none of %d increments was lost", made)
	}
	fmt.Printf("a separate lock on each node does not exclude: %d of %d increments were lost\n", lost, made)
	for i, command := range commands("exclusion") {
		checkExclusion(b, c, names[i], command)
	}

	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintf(table, "\nMedians of %d rounds. A ratio below 1 means that libo2dlm is faster. The brackets hold the middle half.\n", *rivalRounds)
	for i, row := range []struct {
		title string
		scenario
	}{
		{"the same name again and again", sameName(100, 1)},
		{"a new name", newNames(40, otherNode)},
		{"hand-over between nodes", handOver(20, otherNode)},
		{"1,000 names, 8 goroutines, last used on this node", manyNames(1000, 200, 8)},
		{"1,000 names, 8 goroutines, last used on the other node", usedElsewhere(1000, 200, 8)},
	} {
		if !wanted(b, row.title) {
			continue
		}
		contest := contest{scenario: row.scenario, pause: cacheExpiry, nodes: [2]*lab.Node(c.Nodes()), commands: commands("row" + strconv.Itoa(i))}
		contest.run(b, *rivalRounds, 0)
		fmt.Fprintf(table, "\n%s\n\t\ttime\t%s / this\t%s / this\n", row.title, names[0], names[1])
		for column, name := range names {
			fmt.Fprintf(table, "\t%s\t%s", name, contest.times.perOperation(column, row.operations))
			for own := range 2 {
				low, median, high := quartiles(contest.times.ratiosOf(own, column))
				fmt.Fprintf(table, "\t%.3g (%.3g–%.3g)", median, low, high)
			}
			fmt.Fprintln(table)
		}
	}
	b.ReportMetric(0, "ns/op")
}

// startServers starts the servers that are unpacked in a directory of this machine, and prints their versions.
func startServers(n *lab.Node, unpacked string) {
	n.MustRun("mkdir", "-p", "/opt/rivals")
	n.MustRun("mount", "--bind", unpacked, "/opt/rivals")
	for _, s := range servers {
		fmt.Print(n.MustShell(serverPaths + s.version + " | head -n 1").Stdout)
		n.Start(lab.Command{Args: []string{"sh", "-c", "exec 2>&1\n" + serverPaths + s.script, "sh", n.Addr()}}).WaitLine(s.ready)
	}
}

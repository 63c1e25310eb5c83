// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"fmt"
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestServiceCost measures a planned move of nginx, and an idle node with 1, 10 and 100 checked units.
func TestServiceCost(t *testing.T) {
	rig.Soak(t)
	c := webCluster(t)
	c.Node(0).MustShell("clinit add site --yes --unit nginx --prefer alpha --address 10.9.0.80 --check http://10.9.0.80/ && clinit --wait move site alpha")
	t.Run("move", func(t *testing.T) { measureMoves(t, c.Node(0), c.Node(1)) })
	t.Run("idle", func(t *testing.T) { measureIdle(t, c) })
}

// scan reads the numbers that a script prints.
func scan(t *testing.T, n *lab.Node, script string, numbers ...any) {
	t.Helper()
	text := n.MustRun("bash", "-ec", script).Stdout
	if _, err := fmt.Sscan(text, numbers...); err != nil {
		t.Fatalf("%s prints %q: %v", script, text, err)
	}
}

// lastJob prints when the last job of a type has begun and ended for nginx. All nodes have the host's clock.
const lastJob = "journalctl --sync; journalctl -q -n 2 -o short-unix UNIT=nginx.service JOB_TYPE=%s | cut -d ' ' -f 1"

func measureMoves(t *testing.T, from, to *lab.Node) {
	const moves = 6
	names := []string{"until the stop begins", "nginx stops", "between the stop and the start", "nginx starts", "until the command ends"}
	phases := make([][]float64, len(names))
	for range moves {
		var at [6]float64
		scan(t, from, "echo $EPOCHREALTIME; clinit --wait move site "+to.Name()+" >&2; echo $EPOCHREALTIME", &at[0], &at[5])
		scan(t, from, fmt.Sprintf(lastJob, "stop"), &at[1], &at[2])
		scan(t, to, fmt.Sprintf(lastJob, "start"), &at[3], &at[4])
		if !slices.IsSorted(at[:]) {
			t.Errorf("the phases overlap: %.2f", at)
		}
		for i := range phases {
			phases[i] = append(phases[i], at[i+1]-at[i])
		}
		from, to = to, from
	}
	for i, seconds := range phases {
		slices.Sort(seconds)
		t.Logf("%s: median %.2f s of %.2f", names[i], (seconds[moves/2-1]+seconds[moves/2])/2, seconds)
	}
}

// idleCost prints what is used in a minute. The cgroups also count the processes that have ended.
const idleCost = `cd /sys/fs/cgroup
used() {
	for cgroups in 'system.slice/clinit*.service system.slice/o2*.service' init.scope; do
		for c in $cgroups; do cat $c/cpu.stat; done | awk '/^usage_usec/ { sum += $2 } END { print sum / 1e6 }'
	done
	awk '/^processes/ { print $2 }' /proc/stat; wc -l </var/log/nginx/access.log
}
sleep 20; used; sleep 60; used
for p in /proc/[0-9]*; do [ ! $p/exe -ef /usr/sbin/clinit ] || cat $p/smaps_rollup; done | awk '/^Pss:/ { n++; sum += $2 } END { print n, sum / 1024 }'`

// addUnits adds the services from one number to another.
const addUnits = `for g in $(seq -f g%%g %d %d); do
	printf '[Service]\nExecStart=/bin/sleep infinity\n' >/etc/systemd/system/$g.service
	printf ":::service:$g\n$g:$g::respawn:unit:$g.service\n:::check:$g=http://10.9.0.80/\n:::only:$g=alpha\n" >>/etc/cltab
done; systemctl daemon-reload; clinit`

func measureIdle(t *testing.T, c *lab.Cluster) {
	n, had := c.Node(0), 1
	for _, units := range []int{1, 10, 100} {
		booted.Together(t, c.Nodes(), fmt.Sprintf(addUnits, had+1, units))
		booted.Await(t, n, fmt.Sprintf("sleep 5; test $(grep -c 'run DONE' /run/clinit/clstat) = %d", units))
		var from, to struct{ ours, systemd, tasks, checks float64 }
		var processes, memory float64
		scan(t, n, idleCost, &from.ours, &from.systemd, &from.tasks, &from.checks, &to.ours, &to.systemd, &to.tasks, &to.checks, &processes, &memory)
		const percent = 100.0 / 60
		tasks, checks := to.tasks-from.tasks, to.checks-from.checks
		t.Logf("%d units: our %.0f processes use %.1f %% and %.0f MiB, systemd %.1f %%; %.0f checks and %.0f new tasks in a minute",
			units, processes, (to.ours-from.ours)*percent, memory, (to.systemd-from.systemd)*percent, checks, tasks)
		if checks < float64(units) || units == 100 && tasks >= checks {
			t.Error("the checks do not run, or each starts a process")
		}
		had = units
	}
}

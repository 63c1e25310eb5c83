// SPDX-License-Identifier: Apache-2.0

package owner

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// breakableTable has a service that ends at once while /tmp/broken exists.
const breakableTable = "web:a:run,:respawn:test ! -e /tmp/broken && exec sleep 1000000\n:::cluster:web\n:::boot:web=run\n:::prefer:web=node0\n"

// awaitVerdict waits until status, status --check and the metrics of each node give a verdict.
func awaitVerdict(t *testing.T, word string, check int, nodes ...*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		rig.Await(t, n, "the verdict "+word, fmt.Sprintf(`test "$(o2cb_ctl status | head -n 1)" = '%s' && { o2cb_ctl status --check; test $? = %d; } &&
			o2cb_ctl metrics | grep -x 'o2cb_verdict{verdict="%[1]s"} 1'`, word, check), "o2cb_ctl status; clstat --why; tail -n 30 /tmp/clinit.log")
		t.Logf("%s:\n%s", n.Name(), n.Run("o2cb_ctl", "status").Stdout)
	}
}

// TestVerdict provokes faults that the kernel does not see. Every node must report those of the groups.
func TestVerdict(t *testing.T) {
	c := bootPair(t, func(*lab.Node) {})
	active, standby := c.Node(0), c.Node(1)
	for _, n := range c.Nodes() {
		install(t, c, n, breakableTable)
	}
	await(t, active, "pgrep -f '^sleep 1000000' || { clinit --wait move web node0; false; }")
	awaitVerdict(t, "healthy", 0, active, standby)
	for _, n := range c.Nodes() {
		await(t, n, `o2cb_ctl status | grep -E '^web +running +node0 +node1 +-$'`)
	}

	standby.MustShell("clinit -k --wait")
	awaitVerdict(t, "degraded", 1, active, standby)
	there, here := rig.AwaitProblem(t, active, "node1"), rig.AwaitProblem(t, standby, "clinit does not run")
	if there != "wait if it is booting; otherwise, on node1, type: "+here {
		t.Errorf("the active node advises %q, and the standby %q", there, here)
	}
	if r := active.Run("o2cb_ctl", "doctor"); r.Status != 0 || !strings.Contains(r.Stdout, there) {
		t.Errorf("a missing standby must be a warning of doctor: %d\n%s", r.Status, r.Stdout)
	}
	rig.TypeFix(t, standby, "clinit does not run")
	awaitVerdict(t, "healthy", 0, active, standby)

	active.MustShell("echo O2CB_FENCE_METHOD=panic >/etc/default/o2cb")
	if fix := rig.AwaitProblem(t, active, "differs from the files"); fix != "o2cb_ctl plan, then o2cb_ctl apply" {
		t.Errorf("the fix is %q", fix)
	}
	active.MustShell("o2cb_ctl plan; o2cb_ctl apply --yes")
	rig.AwaitRepair(t, active, "differs from the files")
	active.MustShell("echo reset >/sys/kernel/config/cluster/web/fence_method && rm /etc/default/o2cb")

	for _, n := range []*lab.Node{standby, active} {
		n.MustShell("touch /tmp/broken; pkill -f '^sleep 1000000'; true")
	}
	awaitVerdict(t, "down", 2, active, standby)
	for _, n := range c.Nodes() {
		rig.Await(t, n, "an error of doctor", `! o2cb_ctl doctor >/tmp/doctor && grep -E '^error +groups .*web' /tmp/doctor && grep -x 'status: down' /tmp/doctor`, "cat /tmp/doctor")
	}
}

// TestStatusOfManyGroups: status answers while the volume blocks, first because a disk stalls and then because
// a node is dead but not yet declared so. It logs the times.
func TestStatusOfManyGroups(t *testing.T) {
	rig.Soak(t)
	const groups = 200
	c := lab.Start(t, lab.Nodes(3), lab.Disk("data", "128M"), lab.Disk("claim", "1M"), lab.Memory("600M"), lab.BootLimit(patience), lab.RunLimit(patience))
	rig.Load(t, c)
	rig.OnlineWithDefaults(t, c)
	rig.Format(c)
	n := c.Node(0)
	var mounts []*lab.Process
	for _, node := range c.Nodes() {
		// The blocks must outlast a slow machine: a node is dead after an hour.
		mounts = append(mounts, node.Start(lab.Command{Args: []string{"sh", "-ec", fmt.Sprintf(`cd /sys/kernel/config/cluster/web
			echo 1801 >heartbeat/dead_threshold; echo 3600000 >idle_timeout_ms
			modprobe dm-mod; dmsetup create data --noudevsync --table "0 $(blockdev --getsz %[1]s) linear %[1]s 0"; dmsetup mknodes
			mkdir -p /srv/data; mount -t ocfs2 -o barrier=1 /dev/dm-0 /srv/data`, c.Disk(0))}}))
	}
	for _, p := range mounts {
		if r := p.Wait(); r.Status != 0 {
			t.Fatal(r.Stderr)
		}
	}
	for _, node := range c.Nodes() {
		install(t, c, node, groupTable(1, false))
	}
	runGroups(t, c, groups, false)
	rig.Await(t, n, "all is well", "o2cb_ctl status --check", "o2cb_ctl status")
	text := timeStatus(t, n, "healthy")
	if strings.Count(text, " running ") != groups || strings.Count(text, " /srv/data ") != 3 {
		t.Errorf("status lacks a group or a volume:\n%s", text)
	}

	// whileBlocked waits for a problem, and checks that a write which began before it has still not ended.
	whileBlocked := func(file, problem, verdict string) {
		t.Helper()
		n.MustShell(fmt.Sprintf(`setsid sh -c 'echo x >/srv/data/%[1]s && sync /srv/data/%[1]s; touch /tmp/%[1]s' </dev/null >/dev/null 2>&1 &`, file))
		rig.Await(t, n, file, "o2cb_ctl status | grep -E '"+problem+"'", "o2cb_ctl status")
		t.Logf("%s:\n%.900s", file, timeStatus(t, n, verdict))
		n.MustShell("test ! -e /tmp/" + file)
	}
	n.MustRun("dmsetup", "suspend", "--nolockfs", "data")
	whileBlocked("stalled", "^in danger", "in danger")
	n.MustRun("dmsetup", "resume", "data", "--noudevsync")
	await(t, n, "test -e /tmp/stalled")

	c.Node(2).MustShell("echo x >/srv/data/dead") // it keeps the file's lock
	c.Node(2).PowerOff()
	whileBlocked("dead", "^node2 +(late|unreachable|suspected)", "degraded|down|in danger") // down if it has a group
}

// timeStatus logs how long status takes, checks its verdict, and returns its output.
func timeStatus(t *testing.T, n *lab.Node, verdict string) (text string) {
	t.Helper()
	var times []time.Duration
	for range 3 {
		r := n.MustShell("begin=$(date +%s%N); o2cb_ctl status; echo $(($(date +%s%N) - begin)) >&2")
		ns, err := strconv.ParseInt(strings.TrimSpace(r.Stderr), 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		if text, times = r.Stdout, append(times, time.Duration(ns).Round(time.Millisecond)); regexp.MustCompile("^(" + verdict + ")\n").MatchString(text) {
			verdict = ""
		}
	}
	slices.Sort(times)
	t.Logf("status takes %v", times)
	if verdict != "" { // a busy machine can spoil one look
		t.Errorf("the verdict is not %s:\n%s", verdict, text)
	}
	return text
}

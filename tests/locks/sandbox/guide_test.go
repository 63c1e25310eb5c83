// SPDX-License-Identifier: Apache-2.0

package sandbox

import (
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// block returns the first block of the guide that has the language and contains a text.
func block(t *testing.T, language, text string) string {
	t.Helper()
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(readFile(t, "docs/locks.md"), -1) {
		if strings.Contains(m[1], text) {
			return m[1]
		}
	}
	t.Fatalf("the guide has no block of %s with %q", language, text)
	return ""
}

// installGuide installs the guide's leader in the container on one node, and in the hardened unit on the other.
func installGuide(t *testing.T, c *lab.Cluster) (inContainer, inUnit *lab.Node) {
	t.Helper()
	const file = "/etc/systemd/system/mailer.service"
	program := buildText(t, block(t, "go", `Lease("mailer"`))
	for _, n := range c.Nodes() {
		n.Push(program, "/usr/local/bin/mailer")
	}
	inContainer, inUnit = c.Node(0), c.Node(1)
	inContainer.MustShell(`tar -C /usr/local/bin -cf /tmp/image.tar mailer && podman import --change 'CMD ["/mailer"]' /tmp/image.tar localhost/mailer`)
	inContainer.WriteFile(file, []byte(block(t, "ini", "podman run")), 0o644)
	inUnit.WriteFile(file, []byte(block(t, "ini", "DynamicUser")), 0o644)
	return inContainer, inUnit
}

// awaitLeader waits until the current run of the unit leads.
func awaitLeader(t *testing.T, n *lab.Node) {
	t.Helper()
	booted.Await(t, n, `journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID mailer) | grep -q 'sends the mail'`)
}

// testGuide kills the leader together with its agent, in the container and in the unit. The other node takes over each time.
func testGuide(t *testing.T, c *lab.Cluster) {
	inContainer, inUnit := installGuide(t, c)
	for _, n := range c.Nodes() { // a restarted leader could win again
		n.WriteFile("/run/systemd/system/mailer.service.d/once.conf", []byte("[Service]\nRestart=no\n"), 0o644)
	}
	inContainer.MustShell("systemctl start mailer")
	awaitLeader(t, inContainer)
	inUnit.MustShell("systemctl start mailer")

	// Join needs both to wait for the node's first heartbeat.
	inContainer.MustShell(`root=/proc/$(pgrep -x mailer)/root
		test $root/run/o2cb/starting -ef /run/o2cb/starting && test -d $root/sys/kernel/config/cluster/` + rig.Name)
	if r := inContainer.MustShell("o2cb_ctl locks --pass-on shop && o2cb_ctl locks shop"); strings.Contains(r.Stdout, "lease") {
		t.Errorf("a live leader counts as ended:\n%s", r.Stdout)
	}

	inContainer.MustShell("leader=$(pgrep -x mailer); kill -STOP $(pgrep -P $leader) && kill -KILL $leader")
	awaitLeader(t, inUnit)
	if r := inUnit.Shell("setpriv --bounding-set -sys_ptrace o2cb_ctl locks shop"); r.Status != 0 || strings.Contains(r.Stdout, "lease") {
		t.Errorf("for a root that cannot see the leader: %+v", r)
	}
	inContainer.MustShell("systemctl start mailer")
	inUnit.MustShell("all=$(cat /sys/fs/cgroup/system.slice/mailer.service/cgroup.procs); kill -STOP $all; kill -KILL $all")
	awaitLeader(t, inContainer)
	inContainer.MustShell("systemctl stop mailer")
}

// The guide's units lead again after a reboot. A reboot is also the fix for stuck requests.
func TestReboot(t *testing.T) {
	rig.Soak(t)
	c := bootCluster(t, 2)
	inContainer, inUnit := installGuide(t, c)
	inContainer.MustShell("systemctl enable --now mailer")
	awaitLeader(t, inContainer)
	inUnit.MustShell("systemctl enable --now mailer")

	booted.Reboot(t, inContainer, "systemd")
	awaitLeader(t, inUnit)
	booted.Reboot(t, inUnit, "systemd")
	awaitLeader(t, inContainer)

	hang(t, c, "try", "unlink")
	booted.Reboot(t, inContainer, "systemd")
	awaitLeader(t, inUnit)
	booted.Await(t, inContainer, locker+" drop unlink 0s")
}

// A job does not run again after all nodes were off together. TestCopyAfterReboot in internal/dlmfs covers this in CI.
func TestOnceAcrossReboot(t *testing.T) {
	rig.Soak(t)
	c := bootCluster(t, 2)
	paths := regexp.MustCompile("ReadWritePaths=.*").FindString(block(t, "ini", "DynamicUser"))
	const lock = "o2cb_ctl lock --once=87600h shop "
	ask := func(n *lab.Node, want string) {
		t.Helper()
		scripts := []string{
			lock + "root echo root",
			"setpriv --reuid=4712 --regid=4712 --groups=4711 " + lock + "member echo member",
			unit(paths)(n, "once shop unit"),
			container(withRun, "/dlm", "/run/o2cb/dlm", "/var/lib/o2cb/once")(n, "once shop container"),
		}
		got := ""
		for _, script := range scripts {
			got += n.MustShell(script).Stdout
		}
		if got != want {
			t.Errorf("the jobs on %s print %q, want %q", n.Name(), got, want)
		}
	}
	const skipped = "false\nfalse\n"
	ask(c.Node(0), "root\nmember\ntrue\ntrue\n")
	ask(c.Node(1), skipped)

	booted.ShutDown(t, c.Node(0), "systemd")
	c.Node(1).PowerOff()
	for _, n := range c.Nodes() {
		booted.PowerOn(t, n, "systemd")
	}
	booted.Together(t, c.Nodes(), rig.SystemdBooted+"; systemctl is-active o2cb-cluster")
	ask(c.Node(1), skipped)
	ask(c.Node(0), skipped)
}

// The example of libo2cb, and the guide's command for the C tools, each give a node a heartbeat for locks.
func TestHeartbeatExamples(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(2), lab.Disk("data", "64M"))
	rig.Format(c)
	rig.Configure(c)
	asProgram := strings.NewReplacer("package libo2cb_test", "package main", "func Example()", "func main()", "/dev/sdb1", c.Disk(0))
	rig.Install(t, c.Node(0))
	c.Node(0).Push(buildText(t, asProgram.Replace(readFile(t, "libo2cb/example_test.go"))), "/tmp/example")
	c.Node(0).LeavesHeartbeats("the example starts one through the library")
	c.Node(0).MustShell("/tmp/example && o2cb_ctl status --json | jq -e .fencing.running")

	advice := regexp.MustCompile("ocfs2_hb_ctl -S[^`]*").FindString(readFile(t, "docs/locks.md"))
	rig.Install(t, c.Node(1))
	c.Node(1).MustShell("o2cb_ctl online && " + strings.Replace(advice, "DEVICE", c.Disk(0), 1))
	rig.Together(t, c.Nodes(), "o2cb_ctl lock shop test true")
}

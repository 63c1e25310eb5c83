// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

const addSite = "clinit add site --unit site --address 10.9.0.80 --check 'test -e /srv/data/up' --disposable /var/lib/site"

// siteUnit is outside the directories of systemd, so "systemctl disable" would remove it.
const siteUnit = "/opt/site.service"

// siteService keeps its data as Debian's Redis does.
const siteService = "User=site\nStateDirectory=site\nWorkingDirectory=/var/lib/site\nReadOnlyPaths=/srv"

// installUnit starts a unit now and at each boot, as Debian's packages do. more has further lines of its service.
func installUnit(n *lab.Node, path, more string) {
	n.MustShell("mkdir -p /usr/local/lib/systemd/system /opt")
	n.WriteFile(path,
		[]byte("[Service]\nExecStart=/bin/sleep infinity\n"+more+"\n[Install]\nWantedBy=multi-user.target\n"), 0o644)
	n.MustShell("systemctl daemon-reload && systemctl -q enable --now " + path)
}

// killer is a program for --ssh. It kills the command that has called it when that reaches a step on the other node.
const killer = `#!/bin/sh
case "$*" in *"init-step $STEP"*) kill -KILL 0 ;; esac
exec ssh "$@"
`

// TestAddService: clinit add refuses what would not work, survives a kill at each step, and remove leaves nothing
// that would start on all nodes.
func TestAddService(t *testing.T) {
	rig.Soak(t)
	c := lab.Start(t, lab.Nodes(2), lab.Names("alpha", "beta"), lab.Disk("data", "256M"), lab.Disk("spare", "16M"),
		lab.KeepRoot("256M"), lab.BootLimit(patience), lab.RunLimit(patience))
	alpha, beta := c.Node(0), c.Node(1)
	inParallel(c.Nodes(), func(n *lab.Node) {
		prepare(t, n)
		n.MustRun("rm", "/etc/default/o2cb")
		install(t, n, rig.Deb(t))
		n.MustShell(rig.FewGenerators + "\nsync")
		n.PowerOff()
		bootUp(t, systemd, n)
		rig.RemoteShell(n)
	})
	rig.Trust(alpha, beta)
	rig.Trust(beta, alpha)
	refuses(t, alpha, addSite, "o2cb_ctl init")
	alpha.MustShell("o2cb_ctl init web alpha beta --disk " + c.Disk(0) + " --erase " + c.Disk(0) + " && touch /srv/data/up")
	alpha.WriteFile("/usr/local/bin/killer", []byte(killer), 0o755)

	testAddRefusals(t, alpha, beta, c.Disk(1))
	testAddKilled(t, alpha, beta)
	testSecondService(t, alpha, beta)
	testStuckService(t, alpha, beta)
	testRemoveService(t, alpha, beta)
	testStateDirectory(t, alpha, beta)
}

// testStateDirectory follows cltab(5) for a unit that keeps no file open, and has no setting for its folder.
func testStateDirectory(t *testing.T, alpha, beta *lab.Node) {
	shown, err := guide.Section("docs/man/cltab.5.md", "LOCAL DATA")
	if err != nil || len(shown) != 3 {
		t.Fatalf("cltab(5) shows %q, want a drop-in and a confirmation: %v", shown, err)
	}
	const add = "clinit add web --unit web --prefer alpha,beta"
	for _, n := range []*lab.Node{alpha, beta} {
		installUnit(n, "/usr/local/lib/systemd/system/web.service", "StateDirectory=web\nExecStartPre=/bin/sh -c 'hostname >>/var/lib/web/starts'")
	}
	says(t, alpha, add, 1, "web keeps data in /var/lib/web")

	alpha.MustShell("systemctl stop web && cp -a /var/lib/web /srv/data/")
	for _, n := range []*lab.Node{alpha, beta} {
		n.MustShell("mkdir /etc/systemd/system/web.service.d")
		n.WriteFile("/etc/systemd/system/web.service.d/volume.conf", []byte(strings.Join(shown[:2], "\n")+"\n"), 0o644)
		n.MustShell("systemctl daemon-reload && systemctl stop web")
	}
	says(t, alpha, add, 0, "web runs on alpha, and beta can take it over")
	says(t, alpha, "clinit --wait move web beta", 0)
	prints(t, beta, "cat /srv/data/web/starts", "alpha\nalpha\nbeta\n")
}

// says runs a command that has to end with a status and to print some texts.
func says(t *testing.T, n *lab.Node, command string, status int, wants ...string) {
	t.Helper()
	began := time.Now()
	r := n.Shell(command)
	t.Logf("%s# %s\n%s%s(%v)", n.Name(), command, r.Stdout, r.Stderr, time.Since(began).Round(time.Second))
	if r.Status != status {
		t.Fatalf("status %d, want %d\n%s", r.Status, status, n.Shell("clstat --why; journalctl --no-pager -n 40 -u clinit").Stdout)
	}
	for _, want := range wants {
		if !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%s does not print %q", command, want)
		}
	}
}

// runsOn returns the nodes on which a unit is active.
func runsOn(unit string, nodes ...*lab.Node) (found []*lab.Node) {
	for _, n := range nodes {
		if n.Run("systemctl", "-q", "is-active", unit).Status == 0 {
			found = append(found, n)
		}
	}
	return found
}

func testAddRefusals(t *testing.T, alpha, beta *lab.Node, spare string) {
	installUnit(alpha, siteUnit, siteService)
	says(t, alpha, addSite, 1, "beta: there is no unit site.service")
	installUnit(beta, siteUnit, siteService)

	alpha.MustShell("useradd -u 901 site && mkdir /srv/data/www && chown site /srv/data/www && systemctl restart site")
	beta.MustShell("useradd -u 902 site && ip address add 10.9.0.80/24 dev vec0")
	says(t, alpha, addSite+" --test 'test -e /etc/site.conf'", 1, "alpha: 10.9.0.80 answers on vec0", "beta: it has 10.9.0.80 already",
		"beta: the user site has the number 902 there, and 901 on alpha", "alpha, beta: the test fails: test -e")
	beta.MustShell("usermod -u 901 site && systemctl restart site && ip address del 10.9.0.80/24 dev vec0")

	beta.MustShell("mkfs.ext4 -q -b 4096 " + spare + " && mount " + spare + " /mnt")
	says(t, alpha, "clinit add db --agent 'Filesystem device="+spare+" directory=/srv/db fstype=ext4'", 1, "beta: the resource of heartbeat:Filesystem is in use")
	beta.MustShell("umount /mnt")

	beta.MustShell("echo data >/var/lib/site/dump")
	says(t, alpha, "clinit add site --unit site", 1, "beta: site keeps data in /var/lib/site", "--disposable /var/lib/site")

	says(t, alpha, addSite+" --only bta", 1, "did you mean beta?")
	says(t, alpha, addSite+" --ssh 'ssh -p 1'", 1, "beta: ssh cannot log in")
	beta.MustShell("echo 'other:x:run,:respawn:sleep 1000' >/etc/cltab")
	says(t, alpha, addSite, 1, "beta: its /etc/cltab differs from the one on alpha")
	beta.MustShell("echo '# A comment of beta' >/etc/cltab")

	says(t, alpha, addSite+" --dry-run", 0, "alpha, beta: stop site.service", "\n      :::service:site\n", "10.9.0.80/24 on vec0")
	prints(t, alpha, "ls /etc/cltab; systemctl is-enabled site", "enabled\n")
	if len(runsOn("site", alpha, beta)) != 2 {
		t.Error("a refusal or the dry run has stopped the unit")
	}
}

// killAt kills a command at a step, and waits until the changes that it has begun are complete.
func killAt(t *testing.T, n *lab.Node, step, command string) {
	t.Helper()
	says(t, n, "STEP="+step+" setsid -w sh -c \""+command+" --ssh killer\"; test $? != 0 && echo {} | o2cb_ctl init-step settle", 0, "Plan:")
}

// differs waits until the verdict of a node with the new table shows that the work is not complete.
func differs(t *testing.T, n *lab.Node) {
	t.Helper()
	rig.Await(t, n, "a verdict that names the table or clinit", "! o2cb_ctl status --check >/tmp/verdict && grep -E 'cltab|clinit' /tmp/verdict", "o2cb_ctl status")
}

func testAddKilled(t *testing.T, alpha, beta *lab.Node) {
	killAt(t, alpha, "disable-units", addSite)
	prints(t, alpha, "ls /etc/cltab", "") // beta's unit still runs, so no table may start another
	for _, step := range []string{"edit-table", "use-table"} {
		killAt(t, alpha, step, addSite)
		if on := runsOn("site", alpha, beta); len(on) > 1 {
			t.Fatalf("killed at %s, the unit runs on both nodes", step)
		}
		differs(t, alpha)
	}
	// The check fails, so the command is still waiting when it is killed.
	says(t, alpha, "rm /srv/data/up; setsid "+addSite+` >/tmp/out 2>&1 &
		until pgrep -g $! -f 'init-step set-leve[l]' >/dev/null; do sleep 0.2; done; kill -KILL -$!; touch /srv/data/up`, 0)
	says(t, beta, addSite, 0, "can take it over", "site cannot write to a shared volume")
	on := runsOn("site", alpha, beta)
	if len(on) != 1 {
		t.Fatalf("the unit runs on %d nodes", len(on))
	}
	for _, n := range []*lab.Node{alpha, beta} {
		state := "linked"
		if n == on[0] {
			state = "enabled-runtime"
		}
		prints(t, n, "systemctl is-enabled site clinit; grep -c service:site /etc/cltab; stat -c %a /etc/cltab", state+"\nenabled\n1\n600\n")
		rig.Await(t, n, "the verdict", "o2cb_ctl status --check", "o2cb_ctl status")
	}
	prints(t, beta, "head -n 1 /etc/cltab", "# A comment of beta\n")

	const pid = "systemctl show -p MainPID site"
	before := on[0].MustShell(pid).Stdout
	if out := alpha.MustShell(addSite).Stdout; strings.Contains(out, "Plan") {
		t.Errorf("the same command once more has a plan:\n%s", out)
	}
	prints(t, on[0], pid, before)
	says(t, alpha, "clinit add site --command 'sleep 1000'", 1, "site exists already")
	says(t, alpha, "clinit add copy --unit site", 1, "group site has site.service already")
}

// testSecondService: while one service runs, another one is added to one table only, fails, is repaired, and is removed.
func testSecondService(t *testing.T, alpha, beta *lab.Node) {
	const add = "clinit add job --unit job --after site"
	for _, n := range []*lab.Node{alpha, beta} {
		n.MustShell("touch /srv/data/job")
		installUnit(n, "/usr/local/lib/systemd/system/job.service", "ExecStartPre=/usr/bin/test -e /srv/data/job")
		// Like a database of Debian, it starts with another unit.
		n.MustShell("systemctl -q add-wants sysinit.target job --runtime")
	}
	alpha.MustShell("rm /srv/data/job")
	killAt(t, alpha, "edit-table", add)
	differs(t, alpha)
	says(t, beta, "clinit add third --command 'sleep 1000'", 1, "differs from the one on beta")
	says(t, alpha, add, 4, "group job", "job.service", "type the same command again")
	alpha.MustShell("touch /srv/data/job")
	says(t, alpha, add, 0, "job runs on", "can take it over")

	// It fails on its node, and recovers on the other one before the command is typed again.
	failing := runsOn("job", alpha, beta)[0]
	failing.MustShell(`mkdir -p /run/systemd/system/job.service.d
		printf '[Service]\nExecStartPre=/usr/bin/false\n' >/run/systemd/system/job.service.d/fails.conf
		systemctl daemon-reload; systemctl kill -s KILL job`)
	rig.Await(t, failing, "the failover", "o2cb_ctl status | grep 'clinit clear job' && clinit start job --wait", "clstat --why")
	failing.MustShell("rm /run/systemd/system/job.service.d/fails.conf; systemctl daemon-reload")
	prints(t, failing, "systemctl is-active job", "failed\n")
	says(t, alpha, add, 0, "forget that job has failed", "can take it over")
	says(t, alpha, "clinit remove site", 1, "group job needs group site")

	killAt(t, alpha, "edit-table", "clinit remove job")
	says(t, beta, "clinit remove job", 0, "systemctl unmask job.service")
	for _, n := range []*lab.Node{alpha, beta} {
		prints(t, n, "systemctl is-enabled job; systemctl is-active job; grep -c job /etc/cltab", "masked\ninactive\n0\n")
	}
}

func testRemoveService(t *testing.T, alpha, beta *lab.Node) {
	says(t, alpha, "clinit remove stie", 1, "did you mean site?")
	says(t, alpha, "clinit remove site", 0)
	for _, n := range []*lab.Node{alpha, beta} {
		prints(t, n, "systemctl is-enabled site; systemctl is-active site; grep -vc '^#' /etc/cltab; ip address | grep 10.9.0.80",
			"linked\ninactive\n0\n")
		rig.Await(t, n, "the verdict", "o2cb_ctl status --check", "o2cb_ctl status")
	}
	prints(t, beta, "cat /etc/cltab", "# A comment of beta\n")

	// The cluster remembers that the group was stopped.
	says(t, alpha, "clinit add site --command 'PASSWORD=secret sleep 1000' --only beta", 0, "site runs on beta")
	prints(t, alpha, "stat -c %a /etc/cltab", "600\n")
}

// testStuckService: a wrong stop command never gets into a table. One that fails later is repeated by the next remove.
func testStuckService(t *testing.T, alpha, beta *lab.Node) {
	const add = "clinit add box --start true --stop 'test -e /srv/data/stops'"
	says(t, alpha, add, 1, "also when the service does not run")
	prints(t, alpha, "grep -c box /etc/cltab", "0\n")
	says(t, alpha, "touch /srv/data/stops && "+add, 0)
	says(t, alpha, add+" --check false", 4, "check:false has not passed")
	says(t, alpha, "rm /srv/data/stops && clinit remove box", 4, "If a stop line is wrong")
	says(t, beta, "touch /srv/data/stops && clinit remove box", 0)
}

// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// These tests follow "Files that root trusts" in docs/security.md.

// trustFix finds the commands in the advice for a violation.
var trustFix = regexp.MustCompile(`(?:chown root|chmod go-w) /[\w./-]+(?: && chmod go-w /[\w./-]+)?`)

// configuration returns the files that init and the add commands write, and the mounted volumes.
func configuration(c *lab.Cluster) (text string) {
	for _, n := range c.Nodes() {
		text += n.Shell("grep -rs '' /etc/ocfs2 /etc/cltab /etc/fstab /etc/default/o2cb /etc/sysconfig/o2cb; grep ' ocfs2 ' /proc/mounts").Stdout
	}
	return text
}

// refusesUntrusted expects a command on the first node to name a cause and to change nothing. It returns the fix.
func refusesUntrusted(t *testing.T, c *lab.Cluster, command, cause string) (fix string) {
	t.Helper()
	before := configuration(c)
	r := c.Node(0).Shell(command)
	t.Logf("%s\n%s%s", command, r.Stdout, r.Stderr)
	_, advice, _ := strings.Cut(r.Stdout+r.Stderr, cause)
	if fix = trustFix.FindString(advice); r.Status != 1 || fix == "" {
		t.Fatalf("%s: status %d, want 1 and a fix for %q", command, r.Status, cause)
	}
	if changes := rig.Changes(before, configuration(c)); changes != "" {
		t.Fatalf("%s has changed:\n%s", command, changes)
	}
	return fix
}

// testUntrustedInit: init refuses a violation on another node, and leaves the disk empty.
func testUntrustedInit(t *testing.T, c *lab.Cluster, command string) {
	beta := c.Node(1)
	beta.MustShell("chown nobody /etc/ocfs2")
	beta.MustShell(refusesUntrusted(t, c, command, "beta: users other than root can change /etc/ocfs2, because it belongs to user 65534"))
	beta.MustShell("! blkid -p " + c.Disk(0))
}

// serviceScript is a program for a group. It records each start.
const serviceScript = "#!/bin/sh\nhostname >>/tmp/starts\nexec sleep 1000000\n"

const addService = "clinit add web --command /opt/shop/serve"

// testUntrustedService: clinit add refuses a program in a user's folder on another node.
func testUntrustedService(t *testing.T, c *lab.Cluster) {
	for _, n := range c.Nodes() {
		n.WriteFile("/opt/shop/serve", []byte(serviceScript), 0o755)
	}
	beta := c.Node(1)
	beta.MustShell("chown nobody /opt/shop")
	beta.MustShell(refusesUntrusted(t, c, addService, "/opt/shop/serve, because /opt/shop belongs to user 65534"))
}

// testUntrustedGuest: clinit add refuses a definition on a volume that was given to QEMU's user.
func testUntrustedGuest(t *testing.T, c *lab.Cluster) {
	alpha := c.Node(0)
	const command = "clinit add vm1 --guest " + mountAt + "/vm1.xml"
	alpha.WriteFile(mountAt+"/vm1.xml", []byte(`<domain type='qemu'><name>vm1</name><uuid>0b0e7a0c-6a4c-4d0e-9d53-6d1f0f6c1a01</uuid><devices>
		<disk type='file' device='disk'><source file='`+mountAt+`/vm1.img'/><target dev='vda'/></disk></devices></domain>`), 0o600)
	alpha.MustShell("umask 077; truncate -s 1M " + mountAt + "/vm1.img; chown -R nobody " + mountAt)
	for _, place := range []string{mountAt, "it"} {
		alpha.MustShell(refusesUntrusted(t, c, command, "vm1.xml, because "+place+" belongs to user 65534"))
	}
	if r := alpha.Shell(command + " --dry-run"); strings.Contains(r.Stdout+r.Stderr, "other than root") {
		t.Errorf("after the fixes: %s%s", r.Stdout, r.Stderr)
	}
}

// expectDegraded waits until each command names a cause once, and calls the node degraded.
func expectDegraded(t *testing.T, n *lab.Node, cause string, commands ...string) {
	t.Helper()
	for _, command := range commands {
		rig.Await(t, n, command+" names it", command+" | grep '"+cause+"'", command)
		out := n.Shell(command).Stdout
		t.Logf("%s: %s\n%s", n.Name(), command, out)
		if strings.Count(out, cause) != 1 || !strings.Contains(out, "degraded") {
			t.Errorf("%s: want %q once, and degraded", command, cause)
		}
	}
}

func awaitHealthy(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		rig.Await(t, n, "it is healthy", "o2cb_ctl status --check && clstat", "o2cb_ctl status; clstat")
	}
}

// TestTrust: the commands that add something refuse a violation. A start, a fence and a failover only warn.
func TestTrust(t *testing.T) {
	rig.Soak(t)
	c := start(t, "alpha", "beta", "gamma")
	alpha, beta, gamma := c.Node(0), c.Node(1), c.Node(2)
	rig.Trust(alpha, gamma)
	command := fmt.Sprintf("o2cb_ctl init web alpha beta --disk %s --erase %[1]s --mount %s --slots 3", c.Disk(0), mountAt)
	testUntrustedInit(t, c, command)
	alpha.MustShell(command)

	gamma.MustShell("chmod 777 /usr/local/bin")
	gamma.MustShell(refusesUntrusted(t, c, "o2cb_ctl node add gamma", "gamma: users other than root can change /usr/local/bin, because it has mode 0777"))
	alpha.MustShell("o2cb_ctl node add gamma")

	testUntrustedGuest(t, c)
	testUntrustedService(t, c)
	alpha.MustShell(addService + " && clinit --wait move web beta")
	awaitHealthy(t, c.Nodes()...)

	t.Log("the table")
	alpha.MustShell("chmod 666 /etc/cltab")
	expectDegraded(t, alpha, "/etc/cltab, because it has mode 0666", "o2cb_ctl status", "o2cb_ctl doctor")
	rig.TypeFix(t, alpha, "/etc/cltab, because")
	awaitHealthy(t, alpha)

	t.Log("a fence agent in a user's folder")
	power := device.New(t, c.Nodes()...)
	for _, n := range c.Nodes() {
		power.Install(n)
		n.MustShell("mkdir /opt/tools; mv /usr/sbin/fence_lab /opt/tools; sed -i 's|^agent=|&/opt/tools/|' /etc/ocfs2/fence/*; chown nobody /opt/tools")
	}
	const agent = "/opt/tools/fence_lab, because /opt/tools belongs to user 65534"
	fixAgent := refusesUntrusted(t, c, "o2cb_ctl fence --test beta", agent)
	for _, n := range c.Nodes() {
		n.MustShell("chown nobody /opt/shop; o2cb_ctl fence --start")
	}
	if r := alpha.MustShell("o2cb_ctl online"); !strings.Contains(r.Stderr, agent) {
		t.Errorf("online does not warn: %s%s", r.Stdout, r.Stderr)
	}
	expectDegraded(t, alpha, agent, "o2cb_ctl status", "o2cb_ctl doctor")

	t.Log("a fence and a failover")
	alpha.MustShell("clinit --wait drain gamma; rm -f /tmp/starts")
	if r := alpha.MustShell("o2cb_ctl fence --yes beta"); !strings.Contains(r.Stdout+r.Stderr, agent) || device.IsOn(beta) {
		t.Errorf("the fence does not warn, or has left beta on: %s%s", r.Stdout, r.Stderr)
	}
	rig.Await(t, alpha, "the group starts", "test -e /tmp/starts", "clstat")
	const program = "/opt/shop/serve, because /opt/shop belongs to user 65534"
	expectDegraded(t, alpha, program, "clstat", "o2cb_ctl status", "o2cb_ctl doctor")

	t.Log("the fixes")
	alpha.MustShell("clinit undrain gamma")
	advice := alpha.Shell(rig.AwaitProblem(t, alpha, program)).Stdout
	t.Log(advice)
	for _, n := range []*lab.Node{alpha, gamma} {
		n.MustShell(fixAgent + " && " + trustFix.FindString(advice))
	}
	alpha.MustShell("o2cb_ctl fence --test gamma && o2cb_ctl node remove beta")
	awaitHealthy(t, alpha, gamma)
}

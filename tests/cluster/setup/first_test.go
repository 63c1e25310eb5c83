// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestNewMachine: each hint on a new machine leads to init. After init the nodes compare their configurations and
// their fencing, and the advice for each difference removes it.
func TestNewMachine(t *testing.T) {
	c := start(t, "alpha", "beta")
	alpha, beta := c.Node(0), c.Node(1)
	says := func(n *lab.Node, command, want string) string {
		t.Helper()
		out := n.Shell("exec 2>&1; " + command).Stdout
		if !strings.Contains(out, want) {
			t.Errorf("%s: %s does not say %q:\n%s", n.Name(), command, want, out)
		}
		return out
	}
	for _, n := range c.Nodes() {
		n.MustShell("cd /usr/sbin; ln -sf o2cb_ctl ocfs2_hb_ctl; mv mount.ocfs2 mount.ocfs2.ocfs2-tools; ln -s o2cb_ctl mount.ocfs2")
	}
	alpha.MustShell("mkfs.ocfs2 -q -x -N 2 -J size=4M " + c.Disk(1))
	for _, command := range []string{
		"o2cb_ctl --help | head", "o2cb_ctl status", "o2cb_ctl status --check", "o2cb_ctl doctor", "o2cb_ctl online", "o2cb_ctl check",
		"o2cb_ctl apply", "o2cb_ctl lock jobs a true", "o2cb_ctl fence --start", "o2cb_ctl heartbeat start " + c.Disk(1),
		"o2cb_ctl service start", "mount -t ocfs2 " + c.Disk(1) + " /mnt", "clinit", "clstat", "clform", "clform --all", "clbuild",
	} {
		if out := says(alpha, command, "o2cb_ctl init"); strings.Contains(out, "o2cb_ctl online") || strings.Contains(out, "add-cluster") || strings.Contains(out, "service enable") {
			t.Errorf("%s also gives other advice:\n%s", command, out)
		}
	}

	command := fmt.Sprintf("o2cb_ctl init web alpha beta --disk %s --erase %[1]s --mount %s --slots 2", c.Disk(0), mountAt)
	testUntrustedInit(t, c, command)
	alpha.MustShell("echo O2CB_LOCK_GROUP=nogroup >>/etc/default/o2cb")
	beforePlan, _, _ := strings.Cut(alpha.MustShell(command).Stdout, "Plan:")
	hasFault := strings.Contains(alpha.Shell("o2cb_ctl doctor --no-peers").Stdout, "removes or replaces a file")
	if strings.Contains(beforePlan, "Warning: the kernel of alpha, beta has a fault") != hasFault {
		t.Errorf("doctor finds the kernel's fault: %t, but init says:\n%s", hasFault, beforePlan)
	}
	beta.MustShell("stat -c %G /dlm | grep -x nogroup")
	testUntrustedService(t, c)
	beta.MustShell("test -d /dlm/o2cb-peers")
	doctor := rig.Doctor{TB: t, Node: alpha, Command: "o2cb_ctl doctor --json"}
	rig.Await(t, alpha, "the nodes are the same", "o2cb_ctl doctor | grep 'the same configuration runs on beta'", "o2cb_ctl doctor")

	const nobody = "setpriv --reuid=65534 --regid=65534 --clear-groups "
	const lacks = "/etc/ocfs2/fence/alpha is missing there and present here"
	alpha.MustShell("umask 077; mkdir /etc/ocfs2/fence; printf 'agent=fence_none\\nplug=alpha\\n' >/etc/ocfs2/fence/alpha")
	beta.MustShell("o2cb_ctl configure --fence-after never")
	copyFiles := doctor.Advice("O2CB_FENCE_AFTER is never there and 3 here; "+lacks, `^type (clbuild) on the node whose files are right`)
	for _, command := range []string{nobody + "o2cb_ctl status --check", nobody + "o2cb_ctl status", "o2cb_ctl status --check"} {
		rig.Await(t, alpha, "it names the file", command+" | grep '"+lacks+"'", command)
	}
	beta.MustShell("o2cb_ctl configure --fence-after 3")
	rig.Await(t, alpha, "the check notices the repair", "o2cb_ctl status --check | grep 'different configuration: "+lacks+"'", "o2cb_ctl status --check")
	alpha.MustShell(copyFiles + " --force")
	rig.Await(t, alpha, "the nodes are the same again", "o2cb_ctl doctor | grep 'the same configuration runs on beta'", "o2cb_ctl doctor")
	alpha.MustShell("! " + nobody + "o2cb_ctl status | grep 'different configuration'")

	// An edit by hand shows on the other node without any command.
	beta.MustShell("sed -i /^O2CB_LOCK_GROUP=/d /etc/sysconfig/o2cb")
	const noGroup = "O2CB_LOCK_GROUP is not set there and nogroup here"
	rig.Await(t, alpha, "it names the setting", "o2cb_ctl status | grep '"+noGroup+"'", "o2cb_ctl status")
	says(alpha, "clbuild --yes", noGroup)
	load := doctor.Advice(noGroup, `^write the same O2CB_LOCK_GROUP .* then type (.+) on each$`)
	// The advice also works if the service misses the edit.
	beta.MustShell("pkill -STOP -x o2cb-fence && echo O2CB_LOCK_GROUP=nogroup >>/etc/sysconfig/o2cb && " + load)
	rig.Await(t, alpha, "the groups are the same", "o2cb_ctl doctor | grep 'the same configuration runs on beta'", "o2cb_ctl doctor")
	beta.MustShell("pkill -CONT -x o2cb-fence")

	const recipient = "/bin/true"
	alpha.MustShell("o2cb_ctl configure --notify " + recipient)
	alpha.MustShell(doctor.Advice("O2CB_NOTIFY is missing there and present here", `^type (clbuild) on the node whose files are right`) + " --force")
	doctor.Gone("different configuration")

	beta.MustShell("echo 1500 >/sys/kernel/config/cluster/web/reconnect_delay_ms; o2cb_ctl doctor >/dev/null; true")
	variable := doctor.Advice("reconnect_delay_ms is 1500 there", `^write the same (\S+) into the settings file of every node, then type o2cb_ctl apply`)
	for _, n := range c.Nodes() {
		n.MustShell("echo " + variable + "=2500 >>/etc/sysconfig/o2cb; o2cb_ctl apply --yes")
	}
	doctor.Gone("different configuration")

	const together = "on all nodes together"
	for _, n := range c.Nodes() {
		n.MustShell("o2cb_ctl configure --no-start --heartbeat-threshold 41")
	}
	says(alpha, "o2cb_ctl plan", together)
	says(alpha, "o2cb_ctl apply --yes", together+": o2cb_ctl offline web on each, then o2cb_ctl online on each")
	for _, script := range []string{"umount " + mountAt + " && o2cb_ctl offline web", "o2cb_ctl online"} {
		for _, n := range c.Nodes() {
			n.MustShell(script)
		}
	}
	beta.MustShell("grep -x 41 /sys/kernel/config/cluster/web/heartbeat/dead_threshold")
	doctor.Gone("differs from the files")
}

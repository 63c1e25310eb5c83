// SPDX-License-Identifier: Apache-2.0

package users

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// leakyTable has a password in a variable, in the output of a line and a check, and in a line with a mistake.
const leakyTable = `web:a:run,:respawn:PASSWORD=SECRET sleep 1000000; true
:::boot:web=run
:::check:web=--interval=1s --retries=1000 --start-period=1s test ! -e /tmp/sick || { echo check with SECRET; exit 3; }
job:a:run,:wait:echo line with SECRET; exit 3
:::boot:job=run
:::log:/root/lines
:::chekc -pSECRET:web
`

// TestSecrets: with the default modes of files, no user finds a password. Root still sees why a line has failed.
func TestSecrets(t *testing.T) {
	c := lab.Start(t, lab.Nodes(1), lab.BootLimit(rig.Patience), lab.RunLimit(rig.Patience))
	n := c.Node(0)
	rig.Configure(c)
	rig.Install(t, n, "clinit", "clstat")
	write := func(path, text string) {
		n.WriteFile(path, []byte(strings.ReplaceAll(text, "SECRET", secret)), 0o644)
		n.MustRun("chmod", "644", path)
	}
	expectHidden := func(when string) {
		t.Helper()
		seen := asNobody(n, `exec 2>&1; clstat; clstat --json; o2cb_ctl status --json; o2cb_ctl doctor --no-peers; o2cb_ctl metrics
			find `+ourFiles+` /etc/vms /tmp/clinit.log -type f -exec cat {} +; cat /proc/[0-9]*/cmdline`).Stdout
		if at := strings.Index(seen, secret); at >= 0 {
			t.Errorf("%s, a user reads %q", when, seen[max(0, at-200):at+len(secret)])
		}
	}

	write("/etc/cltab", leakyTable+":::guest:vm1=/etc/vms/vm1.xml\n")
	write("/etc/vms/vm1.xml", "<domain><name>vm1</name><uuid>0b0a4e8e-4f4b-4a55-9d0e-3c1f6f0f7a11</uuid>"+
		"<devices><graphics type='vnc' passwd='SECRET'/></devices></domain>")
	write("/etc/default/o2cb", "O2CB_NOTIFY=http://127.0.0.1:1/SECRET\n")
	n.MustShell(": >/etc/fstab; o2cb_ctl after-install && grep " + secret + " /etc/ocfs2/webhook")
	expectHidden("after an upgrade")

	n.MustShell("o2cb_ctl configure --notify http://127.0.0.1:1/new/" + secret + " && o2cb_ctl online web")
	if said := asNobody(n, "o2cb_ctl status --json").Stdout; !strings.Contains(said, `"daemon-stopped"`) {
		t.Errorf("a user is not told that clinit is stopped: %s", said)
	}
	write("/etc/cltab", leakyTable)
	n.MustShell(startClinit)
	awaitGroup(t, n)
	n.MustShell("touch /tmp/sick; chmod 600 /root/lines")
	for _, output := range []string{"line with ", "check with "} {
		rig.Await(t, n, "root sees the output", "clstat | grep '"+output+secret+"'", "clstat; cat /tmp/clinit.log")
	}
	n.MustShell("echo Kernel command line: rd.iscsi.password=" + secret + " >/dev/kmsg; sysctl kernel.dmesg_restrict=1")
	expectHidden("while clinit runs")
	for _, command := range []string{"clstat", "o2cb_ctl status"} {
		if said := asNobody(n, command).Stdout; !strings.Contains(said, "/run/clinit/private/job.line") {
			t.Errorf("%s does not show a user the failure: %s", command, said)
		}
	}
	report := n.MustShell("o2cb_ctl report --yes /root/report.tgz && tar -xzOf /root/report.tgz; o2cb_ctl history --verbose; true").Stdout
	if at := strings.Index(report, secret); at >= 0 {
		t.Errorf("the report has %q", report[max(0, at-200):at+len(secret)])
	}
	if !strings.Contains(report, "rd.iscsi.password=") {
		t.Error("the report lacks the kernel's log")
	}
}

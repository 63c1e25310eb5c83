// SPDX-License-Identifier: Apache-2.0

package notify

import (
	"io"
	"mime/quotedprintable"
	"net/mail"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// prepareMail makes Exim on beta the mail server of example.org, and has alpha send its mail there.
const prepareMail = rig.FewGenerators + `
kind=smarthost domains=
if [ "$(hostname)" = beta ]; then kind=local domains=example.org; fi
cat >>/etc/exim4/update-exim4.conf.conf <<END
dc_eximconfig_configtype=$kind dc_other_hostnames=$domains dc_local_interfaces=0.0.0.0 dc_smarthost=10.9.0.2 dc_minimaldns=true
END
echo "$(hostname).test" >/etc/mailname
echo "REMOTE_SMTP_SMARTHOST_HOSTS_AVOID_TLS = *" >/etc/exim4/exim4.conf.localmacros
update-exim4.conf
useradd -m ops`

// TestMailAndWebhook types "Be told" of docs/operate.md on machines with systemd and the default timeouts.
func TestMailAndWebhook(t *testing.T) {
	rig.Soak(t)
	if os.Getuid() != 0 {
		t.Skip("a clean Debian needs root")
	}
	c := booted.Machines(t, "trixie-systemd-mail", 2, prepareMail, lab.Names("alpha", "beta"), lab.Disk("data", "192M"))
	alpha, beta, both := c.Node(0), c.Node(1), c.Nodes()
	booted.Together(t, both, "DEBIAN_FRONTEND=noninteractive apt-get -qq install /root/o2cb_*.deb")
	for _, n := range both {
		n.WriteFile(rig.ConfigPath, []byte(rig.Config(c)), 0o644)
		n.WriteFile("/etc/cltab", []byte(table), 0o644)
	}
	booted.Together(t, both, `set -e; mkdir -p /etc/sysconfig /srv/data
		o2cb_ctl configure --enabled --cluster web; systemctl enable o2cb-cluster o2cb-volumes; systemctl start o2cb-cluster`)
	rig.Format(c)
	booted.Together(t, both, "set -e; echo '"+c.Disk(0)+" /srv/data ocfs2 _netdev,nofail 0 0' >>/etc/fstab\n"+
		"systemctl daemon-reload; mount /srv/data; systemctl enable --now clinit")
	awaitHealthy(t, both)

	testRelay(t, both)

	lines, err := guide.Section("docs/operate.md", "Be told")
	if err != nil || len(lines) < 4 { // the example of a message follows
		t.Fatalf("got %q and %v, want a command for mail and three for a webhook", lines, err)
	}
	booted.Together(t, both, strings.TrimSuffix(lines[0], " --notify-test")) // a node that lacks the setting is a problem
	url, hookInbox := startWebhook(t, beta)
	for _, recipient := range []struct {
		commands string
		inbox    func() []string
	}{
		{lines[0], func() []string { return mailbox(t, beta) }},
		{strings.Replace(strings.Join(lines[1:4], "\n"), "https://chat.example.org", url, 1), hookInbox},
	} {
		r := reader{T: t, inbox: recipient.inbox}
		for _, n := range both {
			n.MustShell("set -e\n" + recipient.commands)
			r.expect([]*lab.Node{n}, "healthy", "test message of o2cb from "+n.Name())
		}
		alpha.MustShell(moveToAlpha + " && sync")
		booted.Await(t, beta, `clstat --json | grep -q '"node": *"alpha"'`)
		alpha.PowerOff()
		if !r.expectFailover(both[1:], "cluster web is degraded", "group web has moved from alpha to beta", "fix: ") {
			t.Error("the outage was not reported while it lasted")
		}
		booted.Boot(t, alpha, "systemd")
		awaitHealthy(t, both)
		r.expect(both, "healthy", "cluster web is healthy again")
	}
	t.Log(beta.Shell("journalctl --no-pager -b | grep -i 'notify\\|message about'").Stdout)
	if r := beta.Shell("systemctl --failed --no-legend; ls /run | grep ^notify-"); strings.Contains(r.Stdout, "run-") || strings.Contains(r.Stdout, "notify-") {
		t.Errorf("the deliveries have left something behind:\n%s", r.Stdout)
	}
}

// mailbox returns the texts of the mails of the user ops.
func mailbox(t *testing.T, n *lab.Node) (texts []string) {
	box := n.MustShell("cd /var/mail; if [ -e ops ]; then exim_lock -q -fcntl /var/mail/ops 'cat /var/mail/ops'; fi").Stdout
	for _, text := range regexp.MustCompile(`(?m)^From .*\n`).Split(box, -1)[1:] {
		m, err := mail.ReadMessage(strings.NewReader(text))
		if err != nil {
			t.Fatalf("%v:\n%s", err, text)
		}
		body, _ := io.ReadAll(quotedprintable.NewReader(m.Body))
		texts = append(texts, "Subject: "+m.Header.Get("Subject")+"\n"+string(body))
	}
	return texts
}

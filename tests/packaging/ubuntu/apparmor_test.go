// SPDX-License-Identifier: Apache-2.0

package ubuntu

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// lsblkWorks has one node allocate space, so that lsblk on the other has to ask for a lock.
func (s *site) lsblkWorks(writer, reader *lab.Node) {
	s.t.Helper()
	s.run(writer, "head -c 30M /dev/zero >/srv/data/large; sync; rm /srv/data/large; sync")
	s.run(reader, `grep -x 'lsblk (enforce)' /sys/kernel/security/apparmor/profiles
		lsblk -f | grep '% /srv/data'
		if dmesg | grep 'sendmsg returned'; then exit 1; fi`)
}

// denial returns the warning of doctor about AppArmor, and the command in its fix. Both are "" if it does not warn.
func (s *site) denial(n *lab.Node) (found, command string) {
	s.t.Helper()
	var report struct {
		Results []struct{ Code, Found, Fix string }
	}
	if err := json.Unmarshal([]byte(n.Shell("o2cb_ctl doctor --no-peers --json").Stdout), &report); err != nil || len(report.Results) == 0 {
		s.t.Fatalf("doctor has no results: %v", err)
	}
	for _, r := range report.Results {
		if r.Code == "apparmor-denies-tcp" {
			s.t.Log(r.Found, r.Fix)
			_, command, _ = strings.Cut(r.Fix, "type as root: ")
			return r.Found, command
		}
	}
	return "", ""
}

func (s *site) wantNoDenial(n *lab.Node) {
	s.t.Helper()
	if found, _ := s.denial(n); found != "" {
		s.t.Errorf("doctor on %s says: %s", n.Name(), found)
	}
}

// wantDenial returns the command with which doctor would cure a profile.
func (s *site) wantDenial(n *lab.Node, profile string) (command string) {
	s.t.Helper()
	found, command := s.denial(n)
	if !strings.Contains(found, profile) {
		s.t.Fatalf("doctor on %s does not name the profile %s: %q", n.Name(), profile, found)
	}
	return command
}

const (
	ruleFile = "/etc/apparmor.d/abstractions/base.d/o2cb"

	// changeAppArmor runs the triggers that an upgrade of AppArmor, or a package with a profile, would run.
	changeAppArmor = "dpkg-trigger --by-package apparmor /etc/apparmor.d; dpkg --triggers-only --pending\n"
)

// TestAppArmorRule follows the warnings and docs/security.md, with a parser that accepts the narrow rule.
func TestAppArmorRule(t *testing.T) {
	rig.Soak(t)
	const (
		local = "/etc/apparmor.d/local/lsblk"
		load  = "apparmor_parser -r /etc/apparmor.d/lsblk"
	)
	s := newSite(t, 2, "")

	t.Log("the profile does not load on beta")
	if out := s.run(s.alpha, "dpkg -i /root/o2cb_*.deb"); strings.Contains(out, "AppArmor") {
		t.Errorf("the installation warns:\n%s", out)
	}
	out := s.run(s.beta, "printf nonsense >"+local+"; dpkg -i /root/o2cb_*.deb; test ! -e "+ruleFile)
	if !strings.Contains(out, "the rule for AppArmor was not added") || !strings.Contains(out, s.wantDenial(s.beta, "lsblk")) {
		t.Errorf("the installation does not warn as doctor does:\n%s", out)
	}
	s.init("beta: Warning: .*AppArmor profile denies TCP: lsblk")
	booted.Await(t, s.beta, healthy)
	s.wantNoDenial(s.alpha)
	s.lsblkWorks(s.beta, s.alpha)

	t.Log("the rule is in its file, but the kernel has not loaded it")
	s.run(s.beta, "if "+s.wantDenial(s.beta, "lsblk")+"; then exit 1; fi; test -s "+ruleFile+"; rm "+local)
	s.run(s.beta, s.wantDenial(s.beta, "lsblk"))
	s.wantNoDenial(s.beta)
	s.lsblkWorks(s.alpha, s.beta)

	t.Log("the rule allows no connection")
	s.run(s.beta, `systemctl start nginx; curl -sfo /dev/null http://127.0.0.1/
		if aa-exec -p lsblk curl -sfo /dev/null http://127.0.0.1/; then exit 1; fi`)

	t.Log("a change of AppArmor renews the rule")
	s.run(s.beta, "rm "+ruleFile+"; systemctl reload apparmor")
	s.wantDenial(s.beta, "lsblk")
	s.run(s.beta, changeAppArmor)
	s.wantNoDenial(s.beta)

	t.Log("a profile that denies the network, and one without the abstraction")
	s.run(s.beta, "echo 'deny network,' >"+local+"; "+load)
	s.wantDenial(s.beta, "lsblk")
	s.run(s.beta, "rm "+local+"; sed -i /abstractions/d /etc/apparmor.d/lsblk; "+load)
	s.wantDenial(s.beta, "lsblk")
	s.run(s.beta, "echo 'network (send) inet stream,' >> "+local+"; "+load)
	s.wantNoDenial(s.beta)
	s.lsblkWorks(s.alpha, s.beta)

	t.Log("only a purge removes the rule")
	s.run(s.alpha, "dpkg -r o2cb; test -s "+ruleFile+"; dpkg -P o2cb; test ! -e "+ruleFile+"; systemctl reload apparmor")
}

// TestOlderParser: the parser of Debian 12 refuses the narrow rule. Only man and its filters get the wide one without a question.
func TestOlderParser(t *testing.T) {
	rig.Soak(t)
	c := booted.Machines(t, "bookworm-systemd-man", 2, "", lab.Names("alpha", "beta"), lab.Disk("data", "256M"), lab.AppArmor())
	s := &site{Cluster: c, t: t, alpha: c.Node(0), beta: c.Node(1)}
	booted.Trust(t, c.Nodes())
	booted.Together(t, c.Nodes(), "rm -f /var/lib/man-db/auto-update; echo '# mine' >/etc/apparmor.d/local/usr.bin.man; "+install+"test ! -e "+ruleFile)
	out := s.run(s.alpha, "o2cb_ctl init web alpha beta --yes --disk "+c.Disk(0)+" --erase "+c.Disk(0))
	offer := s.wantDenial(s.beta, "lsb_release")
	if !strings.Contains(out, offer) || strings.Contains(out, "/usr/bin/man") || strings.Contains(out, "man_") {
		t.Errorf("init does not offer the rule for the other profiles:\n%s", out)
	}

	// A page that beta has never read needs a lock. So does the access time that a filter sets.
	const page = `printf '.TH TOOL 1\n.SH NAME\ntool\n'`
	s.run(s.alpha, page+" >/srv/data/plain.1; "+page+" | xz >/srv/data/packed.1.xz; touch -a -d 2020-01-01 /srv/data/packed.1.xz")
	const noDenial = " | grep TOOL; if dmesg | grep 'sendmsg returned'; then exit 1; fi"
	s.run(s.beta, "cd /srv/data; man -l plain.1"+noDenial)
	s.run(s.beta, "cd /srv/data; man -l packed.1.xz"+noDenial)

	s.run(s.beta, offer+"\n"+changeAppArmor)
	s.wantNoDenial(s.beta)

	s.run(s.beta, `dpkg -P o2cb; test ! -e `+ruleFile+`; test ! -e /etc/apparmor.d/abstractions/consoles.d/o2cb
		test "$(cat /etc/apparmor.d/local/usr.bin.man)" = '# mine'; systemctl reload apparmor`)
}

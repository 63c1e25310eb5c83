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

// lsblkFix returns the command that doctor prints for the profile of lsblk, or "" if it does not warn.
func (s *site) lsblkFix(n *lab.Node) string {
	s.t.Helper()
	var report struct{ Results []struct{ Code, Fix string } }
	if err := json.Unmarshal([]byte(n.Shell("o2cb_ctl doctor --no-peers --json").Stdout), &report); err != nil || len(report.Results) == 0 {
		s.t.Fatalf("doctor has no results: %v", err)
	}
	for _, r := range report.Results {
		if r.Code == "apparmor-lsblk" {
			return strings.TrimPrefix(r.Fix, "type as root: ")
		}
	}
	return ""
}

// followFix types the fix of doctor on beta, which has to contain a rule.
func (s *site) followFix(rule string) {
	s.t.Helper()
	fix := s.lsblkFix(s.beta)
	s.t.Log(fix)
	if !strings.Contains(fix, rule) {
		s.t.Fatalf("the fix of doctor lacks %s", rule)
	}
	s.run(s.beta, fix)
	if fix := s.lsblkFix(s.beta); fix != "" {
		s.t.Errorf("doctor still says: %s", fix)
	}
	s.lsblkWorks(s.alpha, s.beta)
}

// TestLsblkAdvice follows the warnings and docs/security.md.
func TestLsblkAdvice(t *testing.T) {
	rig.Soak(t)
	const (
		narrow = "network (send) inet stream,"
		local  = "/etc/apparmor.d/local/lsblk"
		load   = "apparmor_parser -r /etc/apparmor.d/lsblk"
	)
	s := newSite(t, 3, "")
	for _, n := range s.Nodes() {
		out := s.run(n, "dpkg -i /root/o2cb_*.deb; test ! -s "+local)
		if !strings.Contains(out, "lsblk -f can crash") || !strings.Contains(out, s.lsblkFix(n)) {
			t.Errorf("the installation does not warn as doctor does:\n%s", out)
		}
	}

	t.Log("the profile does not load on beta")
	s.run(s.beta, "printf 'nonsense' >"+local)
	s.init("beta: Warning: the AppArmor profile of lsblk.* was not added")
	s.run(s.beta, `test "$(cat `+local+`)" = nonsense; printf '# no line break' >`+local)
	booted.Await(t, s.beta, healthy)
	s.followFix(narrow)

	t.Log("the rule allows no connection")
	s.run(s.beta, `systemctl start nginx; curl -sfo /dev/null http://127.0.0.1/
		if aa-exec -p lsblk curl -sfo /dev/null http://127.0.0.1/; then exit 1; fi`)

	t.Log("the removal, and base.d")
	s.run(s.beta, `sed -i '/^network (send) inet stream,/d' `+local+"; "+load)
	if s.lsblkFix(s.beta) == "" {
		t.Error("doctor does not warn after the removal")
	}
	s.run(s.beta, `mkdir -p /etc/apparmor.d/abstractions/base.d
		echo '`+narrow+`' > /etc/apparmor.d/abstractions/base.d/ocfs2
		systemctl reload apparmor`)
	if fix := s.lsblkFix(s.beta); fix != "" {
		t.Errorf("with the rule in base.d, doctor says: %s", fix)
	}
	s.lsblkWorks(s.alpha, s.beta)

	t.Log("a profile without the include")
	s.run(s.beta, "rm /etc/apparmor.d/abstractions/base.d/ocfs2; sed -i /local/d /etc/apparmor.d/lsblk; "+load)
	s.followFix(narrow)

	t.Log("a new node, and its next boot")
	gamma := s.Node(2)
	s.asAnn(s.alpha, "o2cb_ctl node add gamma --yes", 0, `(?m)^  gamma: add "network \(send\)`)
	s.lsblkWorks(s.alpha, gamma)
	booted.Reboot(t, gamma, "systemd")
	booted.Await(t, gamma, "grep -q ' ocfs2 ' /proc/mounts")
	s.lsblkWorks(s.alpha, gamma)
}

// TestOlderParser: the parser of Debian 12 refuses the narrow rule. init does not add the wide one, but doctor prints it.
func TestOlderParser(t *testing.T) {
	rig.Soak(t)
	c := booted.Machines(t, "bookworm-systemd-confined", 2, lsblkProfile+install, lab.Names("alpha", "beta"), lab.Disk("data", "256M"), lab.AppArmor())
	s := &site{Cluster: c, t: t, alpha: c.Node(0), beta: c.Node(1)}
	booted.Trust(t, c.Nodes())
	out := s.run(s.alpha, "o2cb_ctl init web alpha beta --yes --disk "+c.Disk(0)+" --erase "+c.Disk(0)+"; test ! -s /etc/apparmor.d/local/lsblk")
	if !strings.Contains(out, "beta: Warning: the AppArmor profile of lsblk") {
		t.Errorf("init does not warn:\n%s", out)
	}
	s.followFix("network inet stream,")
}

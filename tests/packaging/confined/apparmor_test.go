// SPDX-License-Identifier: Apache-2.0

package confined

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestAppArmor follows docs/security.md with a profile of its own, on Debian's stock kernel. It then removes the rule again,
// and lets why explain the kernel's messages.
func TestAppArmor(t *testing.T) {
	rig.Soak(t)
	s := start(t, debianRoot(t), install+configure, lab.QEMU())
	s.run(s.alpha, "mkfs.ocfs2 -q -x -N 2 $DISK")
	s.runOnBoth("mount -t ocfs2 $DISK /srv/data")
	s.run(s.alpha, "echo text | tee /srv/data/first /srv/data/second")

	const results = "o2cb_ctl doctor --json | grep -E '\"(errors|warnings)\"'; o2cb_ctl status | head -n 1"
	before := s.run(s.beta, results)
	s.run(s.beta, `echo 'profile lab { file,
			include if exists <local/lab>
		}' >/etc/apparmor.d/lab
		echo 'network inet stream,' >>/etc/apparmor.d/local/lab; apparmor_parser -r /etc/apparmor.d/lab`)
	if after := s.run(s.beta, results); after != before {
		t.Errorf("a profile has changed the results from %q to %q", before, after)
	}
	s.want(s.beta, "aa-exec -p lab cat /srv/data/first", 0, "^text\n$")

	s.run(s.beta, "rm /etc/apparmor.d/local/lab; apparmor_parser -r /etc/apparmor.d/lab; sysctl kernel.panic_on_oops=1")
	s.run(s.beta, "o2cb_ctl doctor | grep 'profile denies TCP: lab'")
	s.beta.ExpectOff()
	if r, err := s.beta.Exec(t.Context(), lab.Command{Args: []string{"aa-exec", "-p", "lab", "cat", "/srv/data/second"}}); err == nil {
		t.Fatalf("this kernel survives, so fault 22 in docs/kernel-faults.md is outdated: %+v", r)
	}
	s.alpha.WriteFile("/root/console", []byte(rig.Console(t, s.beta)), 0o644)
	s.run(s.alpha, "o2cb_ctl why --log /root/console | tee /root/why; grep -q 'fault 22' /root/why")
}

// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/docs/guide"
	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestOrdinaryUser types "o2cb_ctl init" as a user who may use sudo with a password, and whose shell greets on the
// other machine. The password is asked for once.
func TestOrdinaryUser(t *testing.T) {
	rig.Soak(t)
	each(t, func(t *testing.T, root string) {
		c := booted.Machines(t, root, 2, `apt-get install openssh-server openssh-client sudo ocfs2-tools /root/o2cb_*.deb >/dev/null
			useradd -m -s /bin/bash ann && echo ann:secret | chpasswd && adduser ann sudo
			sed -i '1i echo Welcome' /home/ann/.bashrc
			runuser -u ann -- sh -c 'mkdir -m 700 ~/.ssh; printf "StrictHostKeyChecking accept-new\n" >~/.ssh/config; ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519'`,
			lab.Disk("data", "256M"))
		alpha, beta := c.Node(0), c.Node(1)
		beta.MustRun("rm", "-f", "/run/nologin") // whose service these machines lack
		key := alpha.MustRun("cat", "/home/ann/.ssh/id_ed25519.pub").Stdout
		beta.WriteFile("/home/ann/.ssh/authorized_keys", []byte(key), 0o644)
		names := []string{"alpha", alpha.Name(), "beta", beta.Name(), "/dev/sdb1", c.Disk(0)}
		command, err := guide.Shown("docs/guide.md", "o2cb_ctl init", names...)
		if err != nil {
			t.Fatal(err)
		}
		typeAsAnn(t, alpha, strings.Join(command, " ")+" --erase "+c.Disk(0), 0, "secret")
		alpha.MustShell("echo hello >/srv/data/greeting")
		beta.MustShell("grep hello /srv/data/greeting")

		// One wrong password stops clbuild, on either node, and does not lock the account.
		alpha.WriteFile("/etc/pam.d/sudo", []byte(faillock), 0o644)
		alpha.WriteFile("/etc/cltab", []byte("web:job:run,:once:true\n"), 0o644)
		beta.MustShell("echo ann:other | chpasswd")
		for _, passwords := range [][]string{{"mistyped"}, {"secret", "mistyped"}} {
			if out := typeAsAnn(t, alpha, "clbuild --yes", 1, passwords...); !strings.Contains(out, "nothing was changed") {
				t.Errorf("clbuild has continued after the passwords %q", passwords)
			}
			beta.MustShell("! grep -s web:job /etc/cltab")
		}
		typeAsAnn(t, alpha, "clbuild --yes", 0, "secret", "other")
		beta.MustShell("grep web:job /etc/cltab")
	})
}

// faillock makes sudo lock an account after three failures.
const faillock = `auth required pam_faillock.so preauth
auth sufficient pam_unix.so
auth [default=die] pam_faillock.so authfail
account required pam_faillock.so
session required pam_permit.so
`

// typeAsAnn types a command at a terminal, and answers its questions with the passwords. It returns the output.
func typeAsAnn(t *testing.T, n *lab.Node, command string, status int, passwords ...string) string {
	t.Helper()
	n.MustShell("rm -rf /tmp/end /run/sudo/ts/*")
	n.WriteFile("/home/ann/command", []byte("/usr/sbin/"+command+"\nstatus=$?\ntouch /tmp/end\nexit $status\n"), 0o644)
	n.WriteFile("/home/ann/type", []byte(`
		: >/tmp/shown
		(
			answered=0
			until [ -e /tmp/end ]; do
				if [ "$(grep -c 'Password of sudo' /tmp/shown)" -gt $answered ]; then
					echo "$1"
					shift
					answered=$((answered + 1))
				fi
				sleep 0.2
			done
		) | script -qefc "sh /home/ann/command" /tmp/shown
	`), 0o644)
	typist := "bash /home/ann/type " + strings.Join(passwords, " ")
	r := n.RunCommand(lab.Command{Args: []string{"runuser", "-l", "ann", "-c", typist}, Limit: booted.Patience})
	t.Log(r.Stdout)
	if r.Status != status || strings.Count(r.Stdout, "Password of sudo") != len(passwords) {
		t.Errorf("%s: status %d: %s%s", command, r.Status, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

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
		alpha.WriteFile("/home/ann/init", []byte("/usr/sbin/"+strings.Join(command, " ")+" --erase "+c.Disk(0)+"\nstatus=$?\ntouch /tmp/end\nexit $status\n"), 0o644)
		alpha.WriteFile("/home/ann/type", []byte(`
			: >/tmp/shown
			(until grep -q 'Password of sudo' /tmp/shown; do sleep 0.2; done; echo secret; until [ -e /tmp/end ]; do sleep 0.2; done) |
				script -qefc "sh /home/ann/init" /tmp/shown
		`), 0o644)
		r := alpha.RunCommand(lab.Command{Args: []string{"runuser", "-l", "ann", "-c", "bash /home/ann/type"}, Limit: booted.Patience})
		if r.Status != 0 || strings.Count(r.Stdout, "Password of sudo") != 1 {
			t.Errorf("status %d: %s%s", r.Status, r.Stdout, r.Stderr)
		}
		t.Log(r.Stdout)
		alpha.MustShell("echo hello >/srv/data/greeting")
		beta.MustShell("grep hello /srv/data/greeting")
	})
}

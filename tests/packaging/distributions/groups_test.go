// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestGroups types "Without add" of docs/clinit.md: clinit runs Debian's nginx, and PostgreSQL beside it, from "apt
// install" on and over a restart of the machine. Nothing else starts them.
func TestGroups(t *testing.T) {
	rig.Soak(t)
	table, commands := groupsGuide(t)
	each(t, func(t *testing.T, root string) {
		n := booted.Machines(t, root, 1, "").Node(0)
		n.MustShell(`set -e
			export DEBIAN_FRONTEND=noninteractive
			apt install nginx postgresql curl /root/o2cb_*.deb
			systemctl disable --now nginx postgresql
			mkdir -p /srv/data
			echo '/srv/data /srv/data none bind 0 0' >>/etc/fstab # the table asks for a mount
			mount /srv/data`)
		version := strings.TrimSpace(n.MustRun("ls", "/etc/postgresql").Stdout)
		n.WriteFile("/etc/cltab", []byte(table+"db:postgres:run:respawn:unit:postgresql@"+version+"-main.service\n:::boot:db=run\n"), 0o644)
		n.MustShell(commands + "\nclinit --wait web run && clinit --wait db run") // clstat ends with 1 while a group starts
		serves := func(when string) {
			t.Helper()
			booted.Await(t, n, "curl -fs http://127.0.0.1/ && runuser -u postgres -- psql -c 'select 1' && clstat")
			t.Log(when + ": " + n.Run("clstat").Stdout)
		}
		serves("after the first start")
		n.MustShell("pkill -KILL -x nginx; pkill -KILL -x postgres; true")
		serves("after kill -9")
		n.MustShell("clinit --wait web stop && clinit --wait db stop")
		if r := n.Shell("pgrep -x 'nginx|postgres'"); r.Status == 0 {
			t.Errorf("after a stop there is %s", r.Stdout)
		}
		n.MustShell("sync")
		booted.Reboot(t, n, "systemd")
		serves("after a restart of the machine")
	})
}

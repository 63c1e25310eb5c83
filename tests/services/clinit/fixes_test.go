// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"regexp"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestFixesOfUnits follows the fixes of clinit check that need systemd. The last one is of o2cb_ctl check, and
// needs a machine's own addresses.
func TestFixesOfUnits(t *testing.T) {
	rig.Soak(t)
	n := systemd(t, func(n node) {
		n.table("idle:a:run,:once:true\n")
		n.units(map[string]string{
			"plain.service":    sleeper,
			"hollow.service":   "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n",
			"server.service":   "[Unit]\nPartOf=hollow.service\n" + sleeper + "[Install]\nWantedBy=multi-user.target\n",
			"refuses.service":  "[Unit]\nRefuseManualStop=yes\n" + sleeper,
			"follower.service": "[Unit]\nAfter=clinit.service\n" + sleeper,
			"cyclic.service":   "[Unit]\nAfter=follower.service\n" + sleeper,
			"absent.service":   "[Service]\nExecStart=/opt/server\n",
			"shop.target":      "[Unit]\nWants=server.service\n",
		})
		n.WriteFile("/lib/systemd/system/masked.service", []byte(sleeper), 0o644)
		n.MustShell("systemctl enable server && systemctl mask masked")
	})
	follow := func(check, fix, script string) {
		t.Helper()
		out := n.Shell(check).Stdout
		words := regexp.MustCompile("fix: " + fix).FindStringSubmatch(out)
		if words == nil {
			t.Fatalf("no fix %q in: %s", fix, out)
		}
		n.MustRun("sh", append([]string{"-ec", script}, words...)...)
		if out := n.MustShell(check).Stdout; regexp.MustCompile(`fix: `).MatchString(out) {
			t.Errorf("after %s: %s", words[0], out)
		}
	}
	// systemctl edit wants a terminal, and its editor gets the path of the drop-in.
	const edit = `printf '[Unit]\n%s\n' "$1" >/tmp/drop-in; SYSTEMD_EDITOR='cp /tmp/drop-in' script -qec "$2" /dev/null`
	for _, c := range []struct{ unit, fix, script string }{
		{"plane.service", `install it, or write its name as (.*) prints it`, `listed=$($1 --no-legend 'pla?n.*'); sed -i "s/plane.service/${listed%% *}/" /tmp/cltab`},
		{"hollow.service", `write (\S+) as the command`, `sed -i "s/unit:.*/$1/" /tmp/cltab`},
		{"masked.service", `type (.*) \[`, `$1`},
		{"absent.service", `install what the unit`, `cp /bin/true /opt/server`},
		{"refuses.service", `add (\S+) to its section \[Unit\] with (systemctl edit \S+)`, edit},
		{"shop.target", `if it belongs to the group, add (\S+) to its section \[Unit\] with (systemctl edit \S+)`, edit},
		{"cyclic.service", `take (\S+) out of After= in the file of (\S+),`, `sed -i "/^After=/s/$1//" /etc/systemd/system/$2; systemctl daemon-reload`},
		{"plain.service\nother:u:run,:respawn:unit:plain.service", `remove one of the two lines`, `sed -i 2d /tmp/cltab`},
	} {
		n.WriteFile("/tmp/cltab", []byte("g:u:run,:respawn:unit:"+c.unit+"\n"), 0o644)
		follow("clinit check /tmp/cltab", c.fix, c.script)
	}

	n.WriteFile("/tmp/cluster.conf", []byte("cluster:\n\tname = web\n\tnode_count = 1\n\nnode:\n\tcluster = web\n\tnumber = 1\n\tip_port = 7777\n"+
		"\tip_address = 192.0.2.1\n\tname = "+n.read("/proc/sys/kernel/hostname")+"\n"), 0o644)
	follow(rig.Tool(t, "o2cb_ctl")+" --config /tmp/cluster.conf check", `correct ip_address`, "sed -i s/192.0.2.1/127.0.0.1/ /tmp/cluster.conf")
}

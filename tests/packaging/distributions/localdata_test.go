// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// testLocalData: clinit add stops a service that writes to a local disk. In a soak run, the service is started anyway.
// It then lowers the verdict on both nodes, and refuses planned moves, until the advice is followed.
func testLocalData(t *testing.T, alpha, beta *lab.Node) {
	add := "clinit add notes --prefer " + alpha.Name() + " --command 'mkdir -p /opt/notes; exec 3<>/opt/notes/db; echo a >&3; exec sleep 4712'"
	r := alpha.Shell(add)
	if r.Status != 4 || !strings.Contains(r.Stderr, "--disposable /opt/notes") {
		t.Fatalf("status %d, want 4 and the folder:\n%s%s", r.Status, r.Stdout, r.Stderr)
	}
	for _, n := range []*lab.Node{alpha, beta} {
		n.MustShell("! pgrep -f '^sleep 4712'")
	}
	if rig.Soaking() {
		alpha.MustShell("clinit --wait start notes")
		for _, n := range []*lab.Node{alpha, beta} {
			booted.Await(t, n, "! o2cb_ctl status --check >/tmp/verdict && grep 'it keeps data in /opt/notes' /tmp/verdict")
		}
		owner, other := alpha, beta
		if alpha.Shell("pgrep -f '^sleep 4712'").Status != 0 {
			owner, other = beta, alpha
		}
		wantStay := func(owner *lab.Node) {
			t.Helper()
			for _, command := range []string{"move notes", "drain " + owner.Name(), "drain --safe " + owner.Name()} {
				for _, n := range []*lab.Node{alpha, beta} {
					if r := n.Shell("clinit " + command); r.Status != 1 || !strings.Contains(r.Stderr, "notes:disposable:run,:off:/opt/notes") {
						t.Fatalf("clinit %s on %s: status %d: %s%s", command, n.Name(), r.Status, r.Stdout, r.Stderr)
					}
				}
			}
		}
		wantStay(owner)
		// A shutdown fails over, and the group may then return.
		owner.MustShell("systemctl stop clinit")
		booted.Await(t, other, "o2cb_ctl status | grep 'running on "+other.Name()+": it keeps data in /opt/notes'")
		owner.MustShell("systemctl start clinit && clinit --wait move notes " + owner.Name())
		other.MustShell("! clinit move notes")

		const pid = "pgrep -f '^sleep 4712'"
		before := owner.MustShell(pid).Stdout
		advice := regexp.MustCompile(`notes:disposable\S+`).FindString(alpha.Shell("o2cb_ctl status").Stdout)
		alpha.MustShell("echo " + advice + " >>/etc/cltab && clbuild --yes")
		booted.Await(t, alpha, "o2cb_ctl status --check")
		alpha.MustShell(add + " --disposable /opt/notes")
		if owner.MustShell(pid).Stdout != before {
			t.Error("the confirmation has restarted the service")
		}
		alpha.MustShell("clinit --wait move notes")
	}
	alpha.MustShell("clinit remove notes && ! grep notes /etc/cltab")
}

// testDockerVolume: a container with data in a volume of Docker lowers the verdict. n runs the group shop.
func testDockerVolume(t *testing.T, n *lab.Node) {
	t.Helper()
	n.MustShell(`set -e; cd /srv/data/shop; cp compose.yml /root/compose.yml
		sed -i 's|volumes: \[|&"carts:/carts", |' compose.yml; echo 'volumes: {carts: {}}' >>compose.yml
		docker volume create shop_carts; echo full >/var/lib/docker/volumes/shop_carts/_data/cart
		clinit --wait restart shop`)
	booted.Await(t, n, "o2cb_ctl status | grep 'keeps data in /var/lib/docker/volumes/shop_carts'")
	n.MustShell("cp /root/compose.yml /srv/data/shop/compose.yml && clinit --wait restart shop")
	booted.Await(t, n, "o2cb_ctl status --check")
}

// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestFullRunWithUnit: nginx answers each request while /run is full and the daemon is killed and restarted. A
// message can be sent, and a drain moves the service.
func TestFullRunWithUnit(t *testing.T) {
	rig.Soak(t)
	const address = "10.9.0.80"
	const request = "curl --noproxy '*' -fsS -m 20 http://" + address + "/"
	a, b := systemdPair(t, func(n node) {
		n.Push(rig.DebianDeb(t, "nginx"), "/opt/nginx.deb")
		n.MustShell(`dpkg -x /opt/nginx.deb /opt/nginx && mkdir -p /var/lib/nginx /var/log/nginx &&
			echo 'daemon off; pid /tmp/nginx.pid; events {} http { server { return 200 "$hostname $pid\\n"; } }' >/opt/nginx.conf`)
		n.units(map[string]string{"web.service": "[Service]\nExecStart=/opt/nginx/usr/sbin/nginx -c /opt/nginx.conf\n"})
	})
	for _, n := range []node{a, b} {
		n.table("web:nginx:run,:respawn:unit:web.service\n:::cluster:web\n:::boot:web=run\n:::prefer:web=node0\n" +
			":::check:web=--interval=1s test -e /tmp/nginx.pid\n:::address:web=" + address + "\n")
		n.MustShell("systemctl daemon-reload && systemctl start clinit")
	}
	a.WriteFile("/usr/sbin/recipient", []byte("#!/bin/sh\ncat >/tmp/message && echo sent\n"), 0o755)
	a.MustShell("echo O2CB_NOTIFY=/usr/sbin/recipient >>/etc/default/o2cb")
	a.await("the group runs here", "clinit --wait move web node0")

	for _, shortage := range []rig.Shortage{rig.NoBytes, rig.NoInodes} {
		first := b.MustShell(request).Stdout
		makeRoom := rig.FillRun(a.Node, shortage)
		client := b.Start(lab.Command{Args: []string{"bash", "-c",
			"until ((SECONDS > 60)) && rm /tmp/done; do " + request + " 2>&1; sleep 0.3; done"}})
		a.kill()
		a.MustShell("systemctl restart clinit")
		rig.AwaitProblem(t, a.Node, "/run is full")
		a.MustShell("o2cb_ctl configure --notify-test && rm /tmp/message")
		b.MustShell("touch /tmp/done")
		answers := client.Wait().Stdout
		if answers == "" || strings.ReplaceAll(answers, first, "") != "" {
			t.Errorf("not each answer is %q:\n%s", first, answers)
		}
		t.Logf("%d requests\n%s", strings.Count(answers, first), a.Shell("df /run; df -i /run; du -s /run/clinit; o2cb_ctl status").Stdout)

		a.tell(0, "--wait", "drain", "--safe")
		a.active("web", "inactive")
		a.await("the other node answers", request+" | grep node1")
		a.MustShell("systemctl stop clinit && systemctl start clinit")
		a.await("the group returns", "clinit --wait undrain && clinit --wait move web node0")
		b.await("the full node answers", request+" | grep node0")
		makeRoom()
	}
}

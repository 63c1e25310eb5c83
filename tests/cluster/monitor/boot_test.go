// SPDX-License-Identifier: Apache-2.0

package monitor

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestNextBootAndContainers compares the verdict with a real start, on the host and in other namespaces.
func TestNextBootAndContainers(t *testing.T) {
	t.Parallel()
	const (
		container = "unshare --pid --fork --mount-proc "
		user      = "setpriv --reuid=65534 --regid=65534 --clear-groups "
	)
	c := lab.Start(t, lab.Nodes(1), lab.Disk("data", "64M"))
	n := c.Node(0)
	rig.Configure(c)
	rig.Format(c)
	n.MustShell(`set -e; cp --remove-destination ` + rig.Tool(t, "o2cb_ctl") + ` /usr/sbin/o2cb_ctl; ln -sf o2cb_ctl /usr/sbin/clinit
		o2cb_ctl configure --enabled --cluster ` + rig.Name)
	expect := func(text string, prefixes ...string) {
		t.Helper()
		for _, prefix := range prefixes {
			if r := n.Shell(prefix + "o2cb_ctl status"); !strings.Contains(r.Stdout, text) {
				t.Errorf("%so2cb_ctl status does not say %q:\n%s%s", prefix, text, r.Stdout, r.Stderr)
			}
		}
	}
	expect("healthy\n", "", "unshare --net ", `unshare --uts sh -c 'hostname pod; exec "$@"' - `)

	address := n.Addr() + "/24 dev " + c.Interface()
	n.MustShell("ip address del " + address)
	expect("next boot: this machine does not have "+n.Addr(), "", user)
	n.MustShell("ip address add " + address + " && hostname ip-10-9-0-77")
	expect(`next boot: the host name "ip-10-9-0-77"`, "", user, container)
	for _, private := range []string{rig.ConfigPath, "/etc/systemd/system/o2cb.service.d/a.conf"} {
		n.MustShell("f=" + private + "; mkdir -p ${f%/*} && touch $f && chmod 600 $f")
		expect("healthy\n", user)
		n.MustRun("chmod", "644", private)
	}
	n.MustShell("o2cb_ctl service offline && ! o2cb_ctl service start && o2cb_ctl service start --local-node " + n.Name())
	rig.TypeFix(t, n, "next boot")
	n.MustShell("o2cb_ctl service offline && o2cb_ctl service start && mount -t ocfs2 -o barrier=1 " + c.Disk(0) + " /srv")

	n.MustShell(": >/etc/cltab; setsid -f clinit -d >/tmp/clinit.log 2>&1 </dev/null")
	rig.Await(t, n, "clinit reports", "test -e /run/clinit/report.json && o2cb_ctl status --check", "o2cb_ctl status")
	expect("healthy\n", container, container+user)
	n.MustShell(container + rig.Tool(t, "clstat") + " --json | jq -e '.pid > 1'")
	n.MustShell(container + "o2cb_ctl fence --start")
	n.MustShell("rm -f /usr/sbin/policy-rc.d") // the guest has a copy if the tests run in a container
	n.MustShell("unshare --pid --fork sh " + repo.Path("vendor-scripts/fence-service") + " stop 2>&1 | grep 'another PID namespace'")

	n.MustShell("sh " + repo.Path("vendor-scripts/fence-service") + " stop")
	expect("o2cb-fence does not run", "", container)
	pod := n.Start(lab.Command{Args: strings.Fields(container + "--kill-child o2cb_ctl fence --serve")})
	rig.AwaitRepair(t, n, "o2cb-fence does not run")
	n.MustShell("kill -KILL $(pgrep -x -P $(pgrep -x unshare) o2cb-fence)")
	pod.Wait()
	expect("o2cb-fence does not run", "", container) // its PID was 1, which exists everywhere

	script := "sh " + repo.Path("init/sysv/clnbd")
	n.MustShell("ln -sf o2cb_ctl /usr/sbin/clnbd && : >/etc/clnbd.conf && " + script + " start")
	for _, prefix := range []string{container, "unshare --pid --fork "} {
		n.MustShell(prefix + script + " stop 2>&1 | grep 'another PID namespace'")
	}
	n.MustShell(script + " status && " + script + " stop")
	rig.Await(t, n, "the supervisor exits", "clnbd status; test $? = 3", "clnbd status")
}

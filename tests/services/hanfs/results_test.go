// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"strings"
	"testing"
)

// TestResults: start and stop look at the exports and the port, whatever status the programs end with.
func TestResults(t *testing.T) {
	n := alone(t, strings.Replace(settings, "*(", "2001:DB8::/32(rw) 2001:db8:0::5 192.0.2.0/255.255.255.0 192.0.2.7 localhost *(", 1))
	wrap(n, "exportfs", `[ ! -e "/tmp/ignore$1" ] || exit 0
if [ -e /tmp/skip ] && [ "$1" = -r ]; then $real -r && $real -u 192.0.2.0/255.255.255.0:/srv/data/home; exit; fi`)
	start := func(warning string, want int) {
		t.Helper()
		r := n.MustShell("hanfs start --force nfs 2>&1")
		if strings.Count(r.Stdout, warning) != want || strings.Contains(r.Stdout, "cannot connect") {
			t.Errorf("want %q %d times: %s%s", warning, want, r.Stdout, n.Shell("exportfs -s").Stdout)
		}
	}
	start("has skipped", 0)
	n.MustRun("touch", "/tmp/ignore-ua")
	refused(t, n, "hanfs stop nfs", "/srv/data/home is still exported")
	n.MustShell("rm /tmp/ignore-ua && hanfs stop nfs")
	nothingLeft(t, n, "nfs")

	n.MustShell("touch /tmp/skip && sed -i 's/2001:db8:0::5//' /etc/hanfs/nfs.conf")
	start("is not exported to 192.0.2.0/255.255.255.0", 1)
	n.MustShell("rm /tmp/skip && hanfs stop nfs && echo NAMESPACE=yes >>/etc/hanfs/nfs.conf")
	start("has skipped", 0)
	n.MustShell("hanfs stop nfs && sed -i /NAMESPACE/d /etc/hanfs/nfs.conf")

	omittedClients(t, n, "no")

	n.MustShell(`printf '[nfsd]\nport=2050\n' >>/etc/nfs.conf`)
	refused(t, n, "hanfs check nfs", "with port=2050 the server does not listen")
	refused(t, n, "hanfs start --force nfs", "does not listen on port 2049")
	nothingLeft(t, n, "nfs")
}

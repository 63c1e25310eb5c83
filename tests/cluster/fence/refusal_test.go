// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestDiskRefusesFence: while a disk cannot remove the key of a dead node, only the groups on that disk wait. The advice of
// clstat ends the wait.
func TestDiskRefusesFence(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"), lab.Disk("other", "64M"))
	s.keyFile = "/var/lib/clnbd/data.reservation"
	s.startClnbd(s.serverLine(), s.server)
	s.protectNBD(s.server.Addr())
	s.run(s.a, makeVolume+s.lab.Disk(1))
	s.each(s.both, "mkdir -p /other; mount "+s.lab.Disk(1)+" /other")
	s.each(s.both, `ln -s o2cb_ctl /usr/sbin/clinit; ln -s o2cb_ctl /usr/sbin/clstat
		printf '%s\n' :::service:web,db :::prefer:web=node1 :::prefer:db=node1 \
			'web:disk:test,:test:mountpoint -q /srv' 'web:server::respawn:exec sleep 7001' \
			'db:disk:test,:test:mountpoint -q /other' 'db:server::respawn:exec sleep 7002' > /etc/cltab
		setsid clinit -d > /tmp/clinit.log 2>&1 < /dev/null &`)
	rig.Await(s, s.b, "the groups run on node1", "clinit --wait move web node1 && clinit --wait move db node1", explain)
	const webRuns, dbRuns = "pgrep -fx 'sleep 7001'", "pgrep -fx 'sleep 7002'"

	s.step("the server cannot store its keys, and the owner loses its power")
	s.run(s.server, "mount --bind /var/lib/clnbd /var/lib/clnbd; mount -o remount,bind,ro /var/lib/clnbd")
	s.b.PowerOff()
	rig.Await(s, s.a, "db runs on node0", dbRuns, explain)
	s.expect(s.a, 0, "clstat --why web || true", "waits until no dead node can write", "the server cannot store the keys")
	const advice = "o2cb_ctl fence --confirm-off node1"
	rig.Await(s, s.a, "clstat names the failure", "clstat --why web | grep '"+advice+"'", explain)
	s.expect(s.a, 2, "clstat", "WAITING", "is not fenced")
	s.expect(s.a, 4, "clinit --wait web run", "is not fenced")

	s.step("the next daemon waits too")
	s.run(s.a, `pid=$(pgrep -fx 'clinit -d'); kill -KILL $pid; while [ -e /proc/$pid/exe ]; do sleep 0.1; done
		setsid clinit -d > /tmp/clinit2.log 2>&1 < /dev/null &`)
	rig.Await(s, s.a, "the fence fails again", "grep 'web cannot start' /tmp/clinit2.log", explain)
	s.expect(s.a, 0, "clstat --why web || true", advice)
	s.expect(s.a, 1, webRuns)

	s.step("the administrator confirms")
	s.expect(s.a, 0, advice+" --yes", "node1 keeps its key", "confirmed that it is off")
	rig.Await(s, s.a, "web runs on node0", webRuns, explain)
	s.step("taken over")
}

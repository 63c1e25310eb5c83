// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestStandbyWithFullRun: a node without room in /run reconnects its disk, fences the dead owner, and takes its group over.
func TestStandbyWithFullRun(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	s.keyFile = "/var/lib/clnbd/data.reservation"
	s.startClnbd(s.serverLine(), s.server)
	s.protectNBD(s.server.Addr())
	s.each(s.both, `ln -s o2cb_ctl /usr/sbin/clinit; ln -s o2cb_ctl /usr/sbin/clstat
		printf '%s\n' 'web:mark:run,:wait:hostname >/srv/owner' 'web:server:run,:respawn:exec sleep 1000000' \
			:::cluster:web :::boot:web=run :::prefer:web=node1 :::address:web=10.9.0.80 > /etc/cltab
		setsid clinit -d > /tmp/clinit.log 2>&1 < /dev/null &`)
	rig.Await(s, s.b, "the group runs on node1", "clinit --wait move web node1", explain)

	s.step("the disk's server and o2cb-fence restart")
	rig.FillRun(s.a, rig.NoBytesOrInodes)
	s.run(s.server, "clnbd stop server data; clnbd start server data")
	s.run(s.a, "echo x > /srv/file; sync /srv/file")
	s.killService(s.a)
	s.run(s.a, "o2cb_ctl fence --start")
	s.awaitReport(s.a, nbdDisk, protectedForBoth)
	s.expect(s.a, 0, "o2cb_ctl status || true", "/run is full")

	s.step("power cut of the owner")
	writer := s.startWriter(s.b, "/srv/ledger", "victim")
	s.b.PowerOff()
	s.awaitFenceBeforeReplay(nbdDisk, "reserved [0]")
	rig.Await(s, s.a, "the group runs on node0", `clstat web | grep "^web *run *DONE" && grep node0 /srv/owner`, explain)
	s.step("taken over")
	s.awaitReport(s.a, nbdDisk, "protected keys=node0 missing=node1 losses=0 problem=.")
	s.expectRecords(s.a, writer)
}

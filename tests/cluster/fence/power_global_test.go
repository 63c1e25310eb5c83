// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// globalHeartbeat has two regions, and a volume on a third disk. The node that fences has not mounted it.
func globalHeartbeat(t *testing.T) {
	c := lab.Start(t, lab.Nodes(3), lab.Disk("one", "64M"), lab.Disk("two", "64M"), lab.Disk("data", "64M"))
	r := withDevice(&site{T: t, lab: c, a: c.Node(0), b: c.Node(1), both: c.Nodes(), began: time.Now(), usualTimeouts: true})
	third, data := c.Node(2), c.Disk(2)
	r.install(r.both...)
	for disk := range 3 {
		r.run(r.a, makeVolume+"--global-heartbeat "+c.Disk(disk))
	}
	r.each(r.both, "o2cb add-heartbeat "+rig.Name+" "+c.Disk(0)+"; o2cb add-heartbeat "+rig.Name+" "+c.Disk(1)+"; o2cb heartbeat-mode "+rig.Name+" global")
	r.online(false, r.both...)
	r.each([]*lab.Node{r.b, third}, "mount -t ocfs2 "+data+" /srv")
	r.awaitReady(r.both...)

	r.step("the cut")
	r.run(r.b, "echo kept | dd of=/srv/file conv=fsync status=none")
	r.b.PowerOff()
	cut := time.Now()
	if took := r.awaitReplay(cut, 1, 1, third); took > deadTime-10*time.Second {
		t.Errorf("recovered after %v", took)
	}
	for disk := range 2 {
		if b := r.block(disk, 1); b.Generation != 0 || b.Fence.Cause != volume.Silence {
			t.Errorf("disk %d: %+v", disk, b)
		}
	}
	r.expect(third, 0, "cat /srv/file", "kept")

	r.step("a node that goes offline is not fenced")
	calls := len(r.device.Calls("off"))
	r.run(third, "umount /srv")
	rig.Undamaged(r, third, data)
	r.run(third, "o2cb_ctl offline "+rig.Name)
	r.expect(third, 124, "timeout 5 o2cb_ctl fence --on node1 || exit 124", "waiting ", "the dead time") // the service may still know the rest
	third.PowerOff()
	time.Sleep(8 * time.Second)
	r.expectCalls("off", calls)
}

// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/power/device"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// TestPauseWithFenceDevice shows that a fence device switches a paused host off before its guest starts elsewhere.
func TestPauseWithFenceDevice(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	h := virt.Start(t, virt.Debian12, 2)
	d := device.New(t, h.Nodes()...)
	for _, n := range h.Nodes() {
		d.Install(n)
	}
	p := newPair(t, h, h.Disk(0))
	booted.Await(t, p.there, "o2cb_ctl fence | grep '"+p.here.Name()+".*ready'")
	p.failOver("pause", (*lab.Node).Pause)
	if device.IsOn(p.there) {
		t.Error("the guest has restarted, and the paused host is still on")
	}
	p.verify()
	p.unmount()
	rig.Undamaged(t, p.here, p.disk)
}

// TestPauseWithoutFencing resumes a host whose guest runs elsewhere. The host must reset itself. Whether it damages
// anything before that is a race, so the test only logs the damage.
func TestPauseWithoutFencing(t *testing.T) {
	rig.Soak(t)
	t.Parallel()
	h := virt.Start(t, virt.Debian12, 2)
	p := newPair(t, h, h.Disk(0))
	var thaw func()
	p.failOver("pause", func(n *lab.Node) { thaw = n.Freeze() })
	p.resume(thaw)
	p.here.Run("clinit", "--wait", "vm1", "stop")
	t.Logf("%+v", p.guest.Inspect(t, p.here))
	p.unmount()
	t.Logf("damage: %q", rig.Damage(p.here, p.disk))
}

// SPDX-License-Identifier: Apache-2.0

package vms

import (
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/tests/harness/booted"
	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
	"github.com/o2cb-go/o2cb/tests/harness/virt"
)

// onBothReleases runs a test of make soak on Debian 12 and 13.
func onBothReleases(t *testing.T, test func(t *testing.T, release string)) {
	rig.Soak(t)
	for _, release := range []string{virt.Debian12, virt.Debian13} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, release)
		})
	}
}

// A pair is two hosts with the default timeouts, on which clinit runs a guest.
type pair struct {
	*testing.T
	both        []*lab.Node
	disk        string
	here, there *lab.Node // here has the guest
	guest       *virt.Guest
	boots       int
}

func newPair(t *testing.T, h *virt.Hosts, disk string, edits ...string) *pair {
	p := &pair{T: t, both: h.Nodes()[:2], disk: disk, here: h.Node(0), there: h.Node(1),
		guest: h.NewGuest(t, "vm1", edits...)}
	explainFailure(t, p.both)
	booted.Together(t, p.both, `set -e
		echo :::guest:vm1=`+p.guest.XML+` >/etc/cltab
		systemctl enable --now clinit
		sync`)
	p.start()
	return p
}

// start runs the guest on p.here.
func (p *pair) start() {
	p.Helper()
	p.boots++
	p.here.MustShell("clinit --wait vm1 run")
	if p.guest.Runs(p.there) {
		p.here, p.there = p.there, p.here
	}
	p.guest.AwaitWrites(p.T, p.here)
	p.guest.WantBoots(p.T, p.boots)
}

// failOver applies a fault to the guest's host, and waits until the guest writes on the other one.
func (p *pair) failOver(name string, fault func(*lab.Node)) {
	p.Helper()
	before := p.guest.Writes(p.there)
	p.here.ExpectOff()
	began := time.Now()
	fault(p.here)
	booted.Await(p.T, p.there, "test -e /run/libvirt/qemu/vm1.pid")
	started := time.Since(began)
	rig.Until(p.T, "the guest writes", func() bool { return p.guest.Writes(p.there) > before })
	p.Logf("%s: QEMU starts after %.0f s, and the guest writes after %.0f s", name, started.Seconds(), time.Since(began).Seconds())
	p.boots++
	p.here, p.there = p.there, p.here
}

// resume continues the paused host, and waits for its reset.
func (p *pair) resume(thaw func()) {
	p.Helper()
	writes, began := p.guest.Writes(p.there), time.Now()
	thaw()
	select {
	case <-p.there.Off():
	case <-time.After(rig.Patience):
		p.Fatal("the resumed host does not reset")
	}
	p.Logf("the resumed host is off after %v; its guest has reported %d more writes",
		time.Since(began).Round(time.Millisecond), p.guest.Writes(p.there)-writes)
}

// verify shuts the guest down, and checks its image.
func (p *pair) verify() {
	p.Helper()
	p.guest.AwaitWrites(p.T, p.here)
	p.here.MustRun("clinit", "--wait", "vm1", "stop")
	p.guest.WantBoots(p.T, p.boots)
	p.guest.Verify(p.T, p.here)
	if r := p.here.MustRun("systemctl", "show", "--value", "-p", "NRestarts", "clinit"); r.Stdout != "0\n" {
		p.Errorf("clinit has failed on the surviving host, and systemd has restarted it: NRestarts=%s", r.Stdout)
	}
}

// unmount frees the volume for a check. The other host must be off.
func (p *pair) unmount() {
	p.Helper()
	p.here.MustShell("systemctl stop clinit && umount " + virt.Volume)
}

// TestHostFailures cuts the power of the guest's host, and then pauses it past the dead time. The disk comes
// from clnbd on a third machine, and storage fencing is on. O2CB_SOAK is the number of cuts, up to five.
func TestHostFailures(t *testing.T) {
	onBothReleases(t, func(t *testing.T, release string) {
		const disk, protected = "/dev/nbd0", "o2cb_ctl fence | grep 'protected  *alpha, beta'"
		h := virt.Machines(t, release, 3)
		both, server := h.Nodes()[:2], h.Node(2)
		server.MustShell("echo server data 10809 " + h.Disk(0) + " --allow " + both[0].Addr() + "," + both[1].Addr() + " >/etc/clnbd.conf && systemctl start clnbd")
		booted.Together(t, both, "echo client data "+disk+" "+server.Addr()+" 10809 >/etc/clnbd.conf && systemctl enable --now clnbd")
		virt.Form(t, both, disk)
		booted.Together(t, both, "o2cb_ctl configure --storage-fencing")
		booted.Await(t, both[0], protected)

		p := newPair(t, h, disk)
		for range min(rig.Soak(t), 5) {
			p.failOver("power cut", (*lab.Node).PowerOff)
			p.verify()
			virt.PowerOn(t, p.there)
			booted.Await(t, p.there, protected)
			p.start()
		}
		var thaw func()
		p.failOver("pause", func(n *lab.Node) { thaw = n.Freeze() })
		p.resume(thaw)
		p.verify()
		p.unmount()
		rig.Undamaged(t, p.here, p.disk)
	})
}

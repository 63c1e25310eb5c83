// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestStockISCSI pauses a node with Debian's stock kernel and the usual timeouts.
func TestStockISCSI(t *testing.T) {
	rig.Soak(t)
	s := newSite(t, lab.QEMU(), lab.Disk("data", "64M"))
	s.serveISCSI(1)
	s.login(0, 0, plainDisk, s.both...)
	s.pauseStock(plainDisk, func() { s.bootWithDisk(s.b) })
}

// TestStockNVMe is TestStockISCSI on NVMe over TCP. It needs Linux 6.19: see readKeys.
func TestStockNVMe(t *testing.T) {
	rig.Soak(t)
	const device = "/dev/nvme0n1"
	s := newSite(t, lab.QEMU(), lab.Disk("data", "64M"))
	s.run(s.server, `modprobe -a configfs nvmet-tcp
		mountpoint -q /sys/kernel/config || mount -t configfs none /sys/kernel/config
		cd /sys/kernel/config/nvmet; subsystem=$PWD/subsystems/nqn.2026-01.test.lab:data
		mkdir -p $subsystem/namespaces/1 ports/1; echo 1 > $subsystem/attr_allow_any_host
		(cd $subsystem/namespaces/1; echo `+s.lab.Disk(0)+` > device_path; echo 1 > resv_enable; echo 1 > enable)
		cd ports/1; echo tcp > addr_trtype; echo ipv4 > addr_adrfam; echo `+s.server.Addr()+` > addr_traddr; echo 4420 > addr_trsvcid
		ln -s $subsystem subsystems/data`)
	// The connection outlasts the pause, so the thawed node's writes reach the disk at once.
	connect := `modprobe nvme-tcp; id=11111111-2222-3333-4444-55555555555$(hostname | tr -dc 0-9)
		echo transport=tcp,traddr=` + s.server.Addr() + `,trsvcid=4420,nqn=nqn.2026-01.test.lab:data,keep_alive_tmo=600,hostid=$id,hostnqn=nqn.2014-08.org.nvmexpress:uuid:$id > /dev/nvme-fabrics
		until dd if=` + device + ` of=/dev/null count=1 2>/dev/null; do sleep 0.2; done`
	s.each(s.both, connect)
	s.pauseStock(device, func() {
		s.reboot(s.b)
		s.run(s.b, connect)
	})
}

// pauseStock needs a function that boots node b and attaches the device.
func (s *site) pauseStock(device string, boot func()) {
	s.step("Linux " + s.lab.Kernel())
	mount := "mount -t ocfs2 " + device + " /srv"
	s.usualTimeouts = true
	s.online(true, s.both...)
	s.run(s.a, makeVolume+device)
	s.expect(s.a, 0, "o2cb_ctl fence --disk "+device, " off ")
	s.each(s.both, mount)
	s.awaitReport(s.a, device, protectedForBoth)
	s.expectKeys(s.b, device, "reserved [0 1]")

	s.step("a frozen node")
	writers := s.pauseAndFence(device, "reserved [0]")

	s.step("it mounts after its boot")
	boot()
	s.expect(s.b, 0, "o2cb_ctl fence --add-key "+device, "can write")
	s.expectKeys(s.a, device, "reserved [0 255]")
	s.expect(s.b, 0, "o2cb_ctl fence --remove-key "+device, "Removed")
	s.expectKeys(s.a, device, "reserved [0]")
	s.online(true, s.b)
	s.run(s.b, mount+"; echo back >> /srv/ledger")
	s.expectRecords(s.b, writers...)
	s.run(s.b, "umount /srv")

	s.step("the next boot replaces its key")
	before, _ := s.keys(s.a, device)
	boot()
	s.online(true, s.b)
	s.run(s.b, mount+"; echo again >> /srv/ledger")
	s.expectKeys(s.a, device, "reserved [0 1]")
	if after, _ := s.keys(s.a, device); after[0] != before[0] || after[1] == before[1] {
		s.Errorf("the keys were %x and are %x, want a new one for node1 only", before, after)
	}

	s.step("the way back")
	s.each(s.both, switchOff)
	s.expect(s.a, 0, "o2cb_ctl fence --clear "+device, "has no reservation and no keys")
	s.expectKeys(s.b, device, "open []")
	s.each(s.both, "echo open >> /srv/ledger; umount /srv")
	s.expectClean(device)
}

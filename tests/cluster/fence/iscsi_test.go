// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"fmt"
	"strings"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

const iqn = "iqn.2026-01.test.lab"

// portals are the server's addresses. Each is a path to its disks.
var portals = []string{"10.9.0.3", "10.9.0.103", "10.9.0.203"}

// serveISCSI makes a target of each of the lab's first disks, and starts the nodes' initiators.
func (s *site) serveISCSI(disks int) {
	s.Helper()
	script := `modprobe -a configfs target_core_mod target_core_iblock iscsi_target_mod
		mountpoint -q /sys/kernel/config || mount -t configfs none /sys/kernel/config
		mkdir -p /etc/target/pr; echo /etc/target > /sys/kernel/config/target/dbroot
		link=$(ip -o address show to ` + portals[0] + ` | awk '{ print $2 }')
		for address in ` + strings.Join(portals[1:], " ") + `; do ip address add $address/24 dev $link; done`
	for i := range disks {
		device := s.lab.Disk(i)
		if s.readDelay > 0 {
			script += fmt.Sprintf(`
				modprobe -a dm-mod dm-delay
				dmsetup create slow%d --noudevsync --table "0 $(blockdev --getsz %s) delay %[2]s 0 %d %[2]s 0 0"; dmsetup mknodes`, i, device, s.readDelay.Milliseconds())
			device = fmt.Sprint("/dev/mapper/slow", i)
		}
		script += fmt.Sprintf(`
			cd /sys/kernel/config/target; disk=$PWD/core/iblock_0/disk%[1]d; mkdir -p $disk iscsi/%[2]s:disk%[1]d/tpgt_1
			echo udev_path=%[3]s > $disk/control; echo 1 > $disk/enable; echo %[1]d1111111-2222-3333-4444-555555555555 > $disk/wwn/vpd_unit_serial
			cd iscsi/%[2]s:disk%[1]d/tpgt_1; mkdir lun/lun_0 np/0.0.0.0:3260; ln -s $disk lun/lun_0/disk
			echo 0 > attrib/authentication
			for node in node0 node1 node2; do mkdir -p acls/%[2]s:$node/lun_0; ln -s $PWD/lun/lun_0 acls/%[2]s:$node/lun_0/disk; done
			echo 1 > enable`, i, iqn, device)
	}
	s.run(s.server, script)
	s.Cleanup(func() {
		if s.Failed() {
			s.Logf("blocked tasks of the target: %s", s.server.BlockedTasks())
		}
	})
	s.startInitiator(s.both...)
}

func (s *site) startInitiator(nodes ...*lab.Node) {
	s.Helper()
	s.each(nodes, `mkdir -p /etc/iscsi /run/lock/iscsi; echo InitiatorName=`+iqn+`:$(hostname) > /etc/iscsi/initiatorname.iscsi
		: > /etc/iscsi/iscsid.conf
		modprobe -q crc32c || true # newer kernels have it built in
		modprobe -a iscsi_tcp sd_mod
		setsid iscsid -f > /tmp/iscsid.log 2>&1 < /dev/null &
		until grep -q ISCSIADM /proc/net/unix; do sleep 0.1; done`)
}

// login connects nodes to a disk through a portal. The kernel names the devices in the order of the logins.
func (s *site) login(disk, portal int, device string, nodes ...*lab.Node) {
	s.Helper()
	s.each(nodes, fmt.Sprintf(`target='-m node -T %s:disk%d -p %s'; iscsiadm $target -o new; iscsiadm $target --login
		until dd if=%s of=/dev/null count=1 2>/dev/null; do sleep 0.1; done`, iqn, disk, portals[portal], device))
}

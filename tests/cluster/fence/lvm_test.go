// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// onlineByDefault starts the cluster on both nodes, without a setting.
func (s *site) onlineByDefault() {
	s.Helper()
	s.each(s.both, "o2cb_ctl online "+rig.Name)
	for _, n := range s.both {
		rig.Hasten(n)
	}
}

// TestDefaultOnLVM changes the logical volumes of a running cluster with the real LVM.
func TestDefaultOnLVM(t *testing.T) {
	rig.Soak(t) // CI has TestLayouts with the setting true, and the unit tests of the rule
	t.Parallel()
	s := newSite(t, lab.Disk("parts", "100M"), lab.Disk("first", "32M"), lab.Disk("second", "32M"), lab.Disk("thin", "64M"), lab.Disk("new", "32M"))
	s.partition(0)
	s.serveISCSI(5)
	for i, device := range []string{"/dev/sda2", "/dev/sdb", "/dev/sdc", "/dev/sdd", "/dev/sde"} {
		s.login(i, 0, device, s.both...)
	}
	s.onlineByDefault()
	const (
		data    = "/dev/mapper/main-data"
		noCheck = ` --config 'global/thin_check_executable=""' `
		write   = "echo text >/srv/$(hostname); sync /srv/$(hostname)"
		nothing = "off keys= missing=node0,node1 losses=0 problem="
	)
	s.each(s.both, "modprobe dm-thin-pool; mkdir /tmp/striped /tmp/thin")
	s.run(s.a, s.lvm(`vgcreate -q main /dev/sda1 /dev/sda2; lvcreate -q -y -l 100%FREE -n data main
		vgcreate -q -s 1M two /dev/sdb /dev/sdc; lvcreate -q -y -i 2 -l 100%FREE -n striped two
		vgcreate -q pool /dev/sdd; lvcreate -q -y`+noCheck+`--poolmetadataspare n -l 100%FREE -T pool/pool -V 64M -n thin`))
	s.run(s.b, s.lvm("vgchange -q -ay main two"))
	s.run(s.a, makeVolume+data+" 12288; "+makeVolume+"/dev/mapper/two-striped; "+makeVolume+"/dev/mapper/pool-thin")

	s.step("a volume on two partitions, a striped one, and a thin one")
	s.each(s.both, "mount -t ocfs2 "+data+" /srv; mount -t ocfs2 /dev/mapper/two-striped /tmp/striped")
	s.run(s.a, "mount -t ocfs2 /dev/mapper/pool-thin /tmp/thin")
	for _, disk := range []string{"/dev/sda", "/dev/sdb", "/dev/sdc"} {
		s.awaitReport(s.a, disk, protectedForBoth)
		s.expectKeys(s.b, disk, "reserved [0 1]")
	}
	s.awaitReport(s.a, "sdd", nothing+"sdd has the internal logical volume pool/pool_t")
	s.run(s.a, "umount /tmp/thin")

	s.step("a volume grows onto a new disk")
	s.run(s.b, s.lvm("vgextend -q two /dev/sde; lvextend -q -i 1 -l +50%FREE two/striped"))
	s.awaitReport(s.b, "sde", nothing+"sde has free space")
	s.awaitReport(s.b, "sdb", protectedForBoth)
	s.each(s.both, "umount /tmp/striped")

	s.step("a node that does not use the disk shrinks the volume, and adds another")
	writer := s.startWriter(s.a, "/srv/a", "a")
	s.run(s.b, "umount /srv")
	s.run(s.b, s.lvm("lvreduce -q -f -L 56M main/data; lvcreate -q -y -l 100%FREE -n other main"))
	s.awaitKeys(s.b, "/dev/sda", "open []")
	s.awaitReport(s.a, "sda", nothing+"sda has the logical volume main/other, which is inactive here")
	s.run(s.b, "mkfs.ext4 -q /dev/mapper/main-other; mount -t ocfs2 "+data+" /srv; "+write)
	s.awaitReport(s.b, "sda", "unsupported keys= ")
	writer.progress()

	s.step("the new volume joins the cluster")
	s.run(s.b, makeVolume+"/dev/mapper/main-other")
	s.run(s.a, s.lvm("lvchange -q --refresh main/data; lvchange -q -ay main/other"))
	for _, n := range s.both {
		s.awaitReport(n, "sda", protectedForBoth)
	}
	writer.stop()

	s.step("a frozen node, and a volume that is removed meanwhile")
	s.volumeStart[0] += 1 << 20 // LVM's metadata
	s.beforeThaw = func() {
		s.run(s.a, s.lvm("lvremove -q -y main/other"))
		s.awaitReport(s.a, "sda", "protected keys=node0 missing=node1 losses=0 problem=sda has free space")
	}
	writers := s.pauseAndFence("/dev/sda", "reserved [0]")
	s.expectRecords(s.a, append(writers, writer)...)

	s.step("the node returns")
	s.reboot(s.b)
	s.startInitiator(s.b)
	s.login(0, 0, "/dev/sda2", s.b)
	s.run(s.b, s.lvm("vgchange -q -ay main"))
	s.run(s.b, "o2cb_ctl online "+rig.Name)
	rig.Hasten(s.b)
	s.run(s.b, "mount -t ocfs2 "+data+" /srv")
	s.awaitKeys(s.a, "/dev/sda", "open []")
	s.each(s.both, write+"; umount /srv")
	s.step("done")
}

// TestLVMOnMultipath also has a disk whose write cache the nodes have missed at their login. The Linux target never
// refuses to report it, so the test enables the cache afterwards.
func TestLVMOnMultipath(t *testing.T) {
	rig.Soak(t) // CI has TestMultipath
	t.Parallel()
	s := newSite(t, lab.Disk("data", "64M"))
	targetCache := " >/sys/block/" + filepath.Base(s.lab.Disk(0)) + "/queue/write_cache"
	s.run(s.server, "echo write through"+targetCache)
	s.each(s.both, "modprobe -a dm-multipath dm-round-robin dm-service-time; /lib/systemd/systemd-udevd --daemon 2> /tmp/udev.log")
	s.serveISCSI(1)
	s.login(0, 0, "/dev/sda", s.both...)
	s.login(0, 1, "/dev/sdb", s.both...)
	s.each(s.both, configureMultipath("reservation_key file", "")+"udevadm settle; setsid multipathd -d > /tmp/multipathd.log 2>&1 < /dev/null &")
	for _, n := range s.both {
		s.awaitPaths(n, "sda active sdb active")
	}
	s.onlineByDefault()
	const (
		onlyMap = ` --config 'devices/global_filter=["a|^` + mapDevice + `$|", "r|.|"]' `
		caches  = "cat /sys/block/sd?/queue/write_cache /sys/block/dm-?/queue/write_cache | uniq -c"
	)
	s.run(s.a, s.lvm("udevadm settle; vgcreate -q"+onlyMap+"vg "+mapDevice+"; lvcreate -q -y"+onlyMap+"-l 100%FREE -n lv vg"))
	s.run(s.b, s.lvm("udevadm settle; vgchange -q"+onlyMap+"-ay vg"))
	s.run(s.a, makeVolume+"/dev/mapper/vg-lv")
	s.expect(s.b, 0, caches, "4 write through")
	s.run(s.server, "echo write back"+targetCache)

	s.each(s.both, "mount -t ocfs2 /dev/mapper/vg-lv /srv")
	for _, n := range s.both {
		s.awaitReport(n, mapDevice, protectedForBoth)
		s.expect(n, 0, caches, "4 write back")
		s.awaitPaths(n, "sda active sdb active")
	}
	s.expectKeys(s.a, "/dev/sda", "reserved [0 0 1 1]")
	s.each(s.both, "echo text >/srv/$(hostname); sync /srv/$(hostname); umount /srv")
	s.awaitKeys(s.a, "/dev/sda", "open [0 0 1 1]")
	s.run(s.b, "mount -t ocfs2 /dev/mapper/vg-lv /srv")
	s.expectKeys(s.a, "/dev/sda", "reserved [0 0 1 1]")
	s.run(s.b, "umount /srv")
}

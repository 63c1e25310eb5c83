// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"encoding/binary"
	"os"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
)

// The first partition's offset, and the size of each, in bytes.
const partitionStart, partitionSize = 1 << 20, 48 << 20

// partition writes a table with two partitions to one of the lab's disks.
func (s *site) partition(disk int) {
	s.Helper()
	const first, length, entries, entrySize, linux = partitionStart / 512, partitionSize / 512, 446, 16, 0x83
	s.volumeStart = map[int]int64{disk: partitionStart}
	table := make([]byte, 512)
	for i := range 2 {
		entry := table[entries+i*entrySize:]
		entry[4] = linux
		binary.LittleEndian.PutUint32(entry[8:], uint32(first+i*length))
		binary.LittleEndian.PutUint32(entry[12:], length)
	}
	copy(table[510:], "\x55\xaa")
	f, err := os.OpenFile(s.lab.DiskFile(disk), os.O_WRONLY, 0)
	if err != nil {
		s.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Write(table); err != nil {
		s.Fatal(err)
	}
}

// lvm returns a script that runs commands of LVM. The nodes also see the disks without iSCSI.
func (s *site) lvm(commands string) string {
	return `modprobe dm-mod; T=` + s.unpacked("managers") + `; export PATH="$T/usr/sbin:$PATH" LD_LIBRARY_PATH="$T/usr/lib/x86_64-linux-gnu"
		export LVM_SYSTEM_DIR=/tmp/lvm; mkdir -p /tmp/lvm /run/lock/lvm /run/lvm
		echo 'devices { use_devicesfile = 0 global_filter = ["a|^/dev/sd|", "r|.|"] } activation { udev_sync = 0 udev_rules = 0 monitoring = 0 }' > /tmp/lvm/lvm.conf
		` + commands
}

// TestLayouts has a disk with two partitions, and a logical volume on two further disks.
func TestLayouts(t *testing.T) {
	t.Parallel()
	s := newSite(t, lab.Disk("parts", "100M"), lab.Disk("first", "32M"), lab.Disk("second", "32M"))
	s.partition(0)
	s.serveISCSI(3)
	for i, device := range []string{"/dev/sda2", "/dev/sdb", "/dev/sdc"} {
		s.login(i, 0, device, s.both...)
	}
	s.online(true, s.both...)
	s.run(s.a, s.lvm("vgcreate -q vg /dev/sdb /dev/sdc; lvcreate -q -y -l 100%FREE -n lv vg"))
	s.run(s.b, s.lvm("vgchange -q -ay vg"))
	s.run(s.a, makeVolume+"/dev/sda1; "+makeVolume+"/dev/mapper/vg-lv; mkfs.ext4 -q /dev/sda2")

	s.step("a foreign partition")
	const foreign = "sda also holds sda2, which is not a volume of this cluster"
	s.each(s.both, "mkdir /tmp/one /tmp/two; mount -t ocfs2 /dev/sda1 /tmp/one")
	s.awaitReport(s.a, "sda", "unsupported keys= missing=node0,node1 losses=0 problem="+foreign)
	s.expect(s.a, 1, "o2cb_ctl fence --reserve /dev/sda1", foreign)
	s.expect(s.a, 0, "o2cb_ctl fence --disk "+s.lab.Disk(0), "neither a SCSI nor an NVMe disk")
	s.expectKeys(s.a, "/dev/sda", "open []")

	s.step("two partitions, and a logical volume")
	s.run(s.a, makeVolume+"/dev/sda2")
	s.each(s.both, "mount -t ocfs2 /dev/sda2 /tmp/two; mount -t ocfs2 /dev/mapper/vg-lv /srv")
	disks := []string{"/dev/sda", "/dev/sdb", "/dev/sdc"}
	for _, disk := range disks {
		s.awaitReport(s.a, disk, protectedForBoth)
		s.expectKeys(s.b, disk, "reserved [0 1]")
	}

	s.step("a node crashes, and mounts only one partition again")
	// If it came back within the dead time, its other regions would keep it alive for the kernel, which
	// would never recover it.
	s.b.PowerOff()
	for _, disk := range disks {
		s.awaitKeys(s.a, disk, "reserved [0]")
	}
	s.run(s.a, "echo a > /tmp/two/file; sync /tmp/two/file")
	s.reboot(s.b)
	s.startInitiator(s.b)
	s.login(0, 0, "/dev/sda2", s.b)
	s.online(true, s.b)
	s.run(s.b, "mount -t ocfs2 /dev/sda1 /srv")
	s.startWriter(s.b, "/srv/b", "b").stop()
	// Now the stale block in the second partition is the only one that the node has not ended cleanly.
	keys, _ := s.keys(s.a, "/dev/sda")
	s.run(s.b, "umount /srv")
	s.run(s.a, "umount /tmp/one; mount -t ocfs2 /dev/sda1 /tmp/one") // a mount fences too
	if now, _ := s.keys(s.a, "/dev/sda"); len(now) != 2 || now[1] != keys[1] {
		t.Errorf("the keys were %x, and are %x", keys, now)
	}
	s.step("done")
}

// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
)

func TestVolumeStates(t *testing.T) {
	const (
		listed   = "/dev/mapper/data /data ocfs2 _netdev 0 0\n"
		writable = "30 1 253:3 / /data rw,relatime - ocfs2 /dev/mapper/data rw,_netdev\n"
		flipped  = "30 1 253:3 / /data rw,relatime - ocfs2 /dev/mapper/data ro,_netdev\n"
		readOnly = "30 1 253:3 / /data ro,relatime - ocfs2 /dev/mapper/data ro,_netdev\n"
		autofs   = "29 1 0:40 / /data rw - autofs systemd-1 rw,fd=50\n"

		mounted   = "ocfs2: Mounting device (253,3) on (node 1, slot 0) with ordered data mode."
		unmounted = "ocfs2: Unmounting device (253,3) on (node 1)"
		damage    = "OCFS2: ERROR (device dm-3): ocfs2_validate_inode_block: Invalid dinode #531: signature = XXXXXXX"
		journal   = "Aborting journal on device dm-3-22."
		option    = "ocfs2: Unknown parameter 'datavolume'"
		oldOption = `(mount.ocfs2,700,0):ocfs2_parse_options:1435 ERROR: Unrecognized mount option "datavolume" or missing value`
		noSlot    = "(mount.ocfs2,700,0):ocfs2_find_slot:468 ERROR: no free slots available!"
		repaired  = "(cat,700,0):ocfs2_block_check_validate:400 ERROR: CRC32 failed: stored: 0x1, computed 0x2. Applying ECC."
		checksum  = "(cat,700,0):ocfs2_block_check_validate:415 ERROR: Fixed CRC32 failed: stored: 0x1, computed 0x3"
		trace     = "(mount.ocfs2,700,0):ocfs2_mount_volume:1800 ERROR: status = -22"
	)
	with := func(options string) string { return "/dev/mapper/data /data ocfs2 " + options + "\n" }
	for name, test := range map[string]struct {
		fstab, table string
		log          []string
		file         string      // one more file, which contains 1
		want         VolumeState // empty if the volume is not listed
		kernel       string
	}{
		"mounted":                        {fstab: listed, table: writable, log: []string{mounted}, want: VolumeOK},
		"through a link":                 {fstab: "LABEL=data /link/ ocfs2\n", table: writable, want: VolumeOK},
		"with a bind mount":              {fstab: listed, table: writable + "31 1 253:3 /www /www ro - ocfs2 /dev/mapper/data rw\n", want: VolumeOK},
		"read-only on purpose":           {fstab: with("ro"), table: readOnly, file: "sys/devices/dm-3/ro", want: VolumeOK},
		"write-protected":                {fstab: listed, table: readOnly, file: "sys/devices/dm-3/ro", want: VolumeReadOnly},
		"read-only without the log":      {fstab: listed, table: flipped, want: VolumeReadOnly},
		"damaged":                        {fstab: listed, table: flipped, log: []string{mounted, damage, journal}, want: VolumeFailed, kernel: damage},
		"damaged and writable":           {fstab: listed, table: writable, log: []string{damage}, want: VolumeFailed, kernel: damage},
		"aborted, not in fstab":          {table: writable, log: []string{mounted, journal}, want: VolumeFailed, kernel: journal},
		"repaired":                       {fstab: listed, table: writable, log: []string{damage, unmounted, mounted}, want: VolumeOK},
		"a bad checksum":                 {table: writable, log: []string{mounted, repaired, checksum}, want: VolumeFailed, kernel: checksum},
		"a repaired checksum":            {table: writable, log: []string{mounted, repaired}, want: VolumeOK},
		"a checksum of an earlier mount": {table: writable, log: []string{checksum, unmounted, mounted}, want: VolumeOK},
		"a checksum of another disk":     {table: writable, log: []string{mounted, checksum, "ocfs2: Unmounting device (8,16) on (node 1)"}, want: VolumeOK},
		"a checksum of a failed mount":   {table: writable, log: []string{mounted, "(mount.ocfs2" + checksum[4:]}, want: VolumeOK},
		"errors of other disks":          {table: writable, log: []string{"OCFS2: ERROR (device dm-30): x", "Aborting journal on device dm-30-8."}, want: VolumeOK},
		"a failed request":               {table: writable, log: []string{"I/O error, dev dm-3, sector 8"}, want: VolumeOK},
		"a refused option":               {fstab: with("datavolume"), log: []string{option}, want: VolumeNotMounted, kernel: option},
		"the same on an old kernel":      {fstab: with("datavolume"), log: []string{oldOption, trace}, want: VolumeNotMounted, kernel: oldOption},
		"another line's option":          {fstab: listed, log: []string{option}, want: VolumeNotMounted},
		"no slot":                        {fstab: listed, log: []string{noSlot, trace, unmounted}, want: VolumeNotMounted, kernel: noSlot},
		"no slot on another disk":        {fstab: listed, log: []string{noSlot, "ocfs2: Unmounting device (8,16) on (node 1)"}, want: VolumeNotMounted},
		"unmounted by hand":              {fstab: listed, log: []string{noSlot, mounted, unmounted}, want: VolumeNotMounted, kernel: unmounted},
		"remounted read-only":            {fstab: listed, table: readOnly, want: VolumeMountedReadOnly},
		"rw after ro":                    {fstab: with("ro,rw"), table: readOnly, want: VolumeMountedReadOnly},
		"remounted in another namespace": {fstab: listed, table: flipped, log: []string{mounted}, want: VolumeMountedReadOnly},
		"read-only, not in fstab":        {table: readOnly, want: VolumeOK},
		"the same in another namespace":  {table: flipped, log: []string{mounted}, want: VolumeOK},
		"a read-only bind line":          {fstab: "/vol/www /data ocfs2 bind\n", table: readOnly, want: VolumeOK},
		"type auto":                      {fstab: "/dev/dm-3 /data auto _netdev\r\n", want: VolumeNotMounted},
		"a list of types":                {fstab: `LABEL="/my\040data" /data/ ext4,ocfs2`, want: VolumeNotMounted},
		"type auto, another disk":        {fstab: "/dev/sr0 /data auto defaults\n"},
		"noauto, then auto":              {fstab: with("noauto") + listed, want: VolumeNotMounted},
		"listed twice":                   {fstab: listed + "/dev/dm-3 /link ocfs2\n", want: VolumeNotMounted},
		"a link on NFS":                  {fstab: "/dev/dm-3 /nfs/link ocfs2\n", table: "28 1 0:41 / /nfs rw - nfs4 server:/ rw\n" + writable, want: VolumeOK},
		"wanted by the boot":             {fstab: with("noauto,x-systemd.required-by=remote-fs.target"), file: "run/systemd/system/x", want: VolumeNotMounted},
		"wanted by a service":            {fstab: with("noauto,x-systemd.wanted-by=backup.service"), file: "run/systemd/system/x"},
		"noauto":                         {fstab: with("noauto")},
		"a comment":                      {fstab: "#" + listed},
		"an idle automount":              {fstab: with("x-systemd.automount"), table: autofs, file: "run/systemd/system/x"},
		"a stopped automount":            {fstab: with("noauto,x-systemd.automount"), file: "run/systemd/system/x", want: VolumeNotMounted},
		"wanted by its disk":             {fstab: with("noauto,x-systemd.wanted-by=dev-nbd0.device"), file: "run/systemd/system/x", want: VolumeNotMounted},
	} {
		files := machine()
		files["etc/fstab"], files["dev/dm-3"], files["sys/devices/dm-3/dev"] = test.fstab, "", "253:3\n"
		files["proc/self/mountinfo"] = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + test.table
		files["run/udev/data/b253:3"] = "S:mapper/data\nE:ID_FS_TYPE=ocfs2\n"
		for i, text := range test.log {
			files["dev/kmsg"] += fmt.Sprintf("3,%d,%d,-;%s\n", i, i, text)
		}
		if test.file != "" {
			files[test.file] = "1\n"
		}
		m, root := manager(t, files, Options{})
		fixture.Link(t, root, map[string]string{"link": "data", "dev/mapper/data": "../dm-3", `dev/disk/by-label/\x2fmy\x20data`: "../../dm-3",
			"sys/dev/block/253:3": "../../devices/dm-3", "sys/class/block/dm-3": "../../devices/dm-3"})
		st, err := m.Status(t.Context())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if test.want == "" && len(st.Volumes) == 0 {
			continue
		}
		if len(st.Volumes) != 1 || st.Volumes[0].State != test.want || st.Volumes[0].Kernel != test.kernel {
			t.Errorf("%s: %+v, want %q with %q", name, st.Volumes, test.want, test.kernel)
		}
	}
}

func TestMounting(t *testing.T) {
	for _, test := range []struct {
		program, target string
		want            bool
	}{{"mount.ocfs2", "/data", true}, {"mount.ocfs2", "/data2", false}, {"ls", "/data", false}} {
		files := machine()
		files["etc/fstab"], files["proc/70/comm"] = "/dev/sdb /data/ ocfs2\n", test.program+"\n"
		files["proc/70/cmdline"] = "/sbin/" + test.program + "\x00/dev/sdb\x00" + test.target + "\x00-o\x00rw\x00"
		m, _ := manager(t, files, Options{})
		if st, err := m.Status(t.Context()); err != nil || len(st.Volumes) != 1 || st.Volumes[0].Mounting != test.want {
			t.Errorf("%+v: %+v, %v", test, st.Volumes, err)
		}
	}
}

func TestMountHelperOfAnotherUser(t *testing.T) {
	files := machine()
	files["proc/70/comm"], files["proc/70/cmdline"] = "mount.ocfs2\n", "mount.ocfs2\x00/data\x00"
	m, _ := manager(t, files, Options{})
	if err := os.Chown(filepath.Join(m.root, "proc/70"), os.Geteuid()+1, -1); err != nil {
		t.Skip("only root can give a file away")
	}
	if isMounting(m.mountCommands(), "/data") {
		t.Error("a user's process counts as a mount in progress")
	}
}

// TestTwoDisks: the wrong volume on a mount point is noticed, and neither of two volumes is blamed for a checksum.
func TestTwoDisks(t *testing.T) {
	const (
		listed = "/dev/sdb /data ocfs2\n"
		sdc    = "30 1 8:32 / /data rw - ocfs2 /dev/sdc rw\n"
	)
	for name, test := range map[string]struct{ fstab, table, uuid, log, want string }{
		"another volume":  {listed, sdc, "two", "", "/dev/sdb not-mounted, /dev/sdc ok, "},
		"another path":    {listed, sdc, "one", "", "/dev/sdc ok, "},
		"unknown to udev": {listed, sdc, "", "", "/dev/sdc ok, "},
		"a second line":   {listed + "/dev/sdc /data ocfs2 noauto\n", sdc, "two", "", "/dev/sdc ok, "},
		"a bad checksum": {"", sdc + "31 1 8:16 / /other rw - ocfs2 /dev/sdb rw\n", "two",
			"3,1,1,-;(cat,7,0):ocfs2_block_check_validate:415 ERROR: Fixed CRC32 failed: stored: 0x1\n", "/dev/sdc ok, /dev/sdb ok, "},
	} {
		files := machine()
		files["etc/fstab"], files["dev/kmsg"] = test.fstab, test.log
		files["proc/self/mountinfo"] = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + test.table
		files["sys/class/block/sdb/dev"], files["run/udev/data/b8:16"] = "8:16\n", "E:ID_FS_UUID=one\n"
		files["sys/class/block/sdc/dev"], files["run/udev/data/b8:32"] = "8:32\n", "S:x\nE:ID_FS_UUID="+test.uuid+"\n"
		m, _ := manager(t, files, Options{})
		st, err := m.Status(t.Context())
		got := ""
		for _, v := range st.Volumes {
			got += fmt.Sprintf("%s %s, ", v.Source, v.State)
		}
		if err != nil || got != test.want {
			t.Errorf("%s: %s%v, want %s", name, got, err, test.want)
		}
	}
}

// TestUncheckedWithoutDisk: a user who cannot read the disks still sees which volume needs a check.
func TestUncheckedWithoutDisk(t *testing.T) {
	root := fixture.Tree(t, map[string]string{
		"dev/sda": "", "sys/class/block/sda/dev": "8:0\n",
		"dev/sdb": "", "sys/class/block/sdb/dev": "8:16\n",
	})
	fixture.Must(t, reset.UncheckedAt(root).Mark(map[string]int64{"B": 100, "REMOVED": 100}))
	volumes := []VolumeStatus{{Source: "/dev/sda", State: VolumeOK}, {Source: "/dev/sdb", State: VolumeOK}}
	New(Options{Root: root}).addUnchecked(volumes, []RegionStatus{{Name: "A", Device: "sda"}, {Name: "B", Device: "sdb"}})
	if !volumes[0].UncheckedSince.IsZero() || volumes[1].UncheckedSince.IsZero() {
		t.Errorf("%+v", volumes)
	}
}

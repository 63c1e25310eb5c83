// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// expect checks that a table has one warning with a text, or none if the text is empty.
func expect(t *testing.T, root, text, want string) {
	t.Helper()
	table, findings := cltab.Parse("cltab", text)
	if err := findings.ErrPermissive(); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	got := Check(root, table)
	if len(got.Errors()) > 0 || len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("%q: got %v, want %q", text, got, want)
	}
}

func TestEverywhere(t *testing.T) {
	root := fixture.Lay(t, map[string]string{
		"etc/fstab":                         "/dev/sdc1 /srv/my-db xfs noauto\n/dev/sda2 /home ext4 defaults\n/dev/sdb1 /srv/data ocfs2 noauto\n",
		"etc/systemd/system/srv-mail.mount": "[Mount]\nType=btrfs\n",
		"dev/sdd1":                          "", // a regular file has the device number 0:0
		"run/udev/data/b0:0":                "E:ID_FS_TYPE=ext3\n",
	}, nil)
	const agent = "ocf:heartbeat:"
	for line, want := range map[string]string{
		agent + "Filesystem device=/dev/sdc1 directory=/srv/db fstype=ext4":  "type ext4",
		agent + "Filesystem device=/dev/sdc1 directory=/srv/db fstype=ocfs2": "",
		agent + "Filesystem device=none directory=/srv/db fstype=tmpfs":      "",
		agent + "ZFS pool=tank":                                  "type zfs",
		agent + "LVM-activate vgname=a vg_access_mode=system_id": "volume group",
		agent + "LVM-activate vgname=a activation_mode=shared":   "",
		agent + "LVM volgrpname=a exclusive=true":                "volume group",
		agent + "IPaddr2 ip=192.0.2.9":                           "an address",
		agent + "IPaddr2 ip=192.0.2.9 nic=lo":                    "",
		"once:true\n:::address:db=192.0.2.9":                     "an address",
		"once:true\n:::address:db=192.0.2.9/32@lo":               "",
		"wait:ip -4 addr add 192.0.2.9/24 dev eth0":              "an address",
		"wait:ip addr add 192.0.2.9/32 dev lo":                   "",
		"wait:mkdir -p /a && /bin/mount -t ext4 /dev/x /a":       "type ext4",
		"wait:mount /srv/my-db/":                                 "type xfs",
		"wait:mount /dev/sdd1 /a":                                "type ext3",
		`respawn:unit:srv-my\x2ddb.mount`:                        "type xfs",
		"respawn:unit:srv-mail.mount":                            "type btrfs",
		"wait:mount /srv/data":                                   "",
		"wait:mount /home":                                       "",
		"wait:mount --bind /srv/my-db /a":                        "",
		"wait:mount -o remount,ro /srv/my-db":                    "",
		"wait:umount /srv/my-db":                                 "",
		"wait:echo mount -t ext4":                                "",
		"test:mount | grep ext4":                                 "",
		"off:mount -t ext4 /dev/x /a":                            "",
	} {
		text := "db:a:run,:" + line + "\n"
		expect(t, root, text, want)
		for _, meant := range []string{":::service:db", ":::local:db", ":::clustr:db"} {
			expect(t, root, text+meant, "")
		}
	}
}

func TestLevels(t *testing.T) {
	// Each word is the levels of a line, or a setting.
	for lines, want := range map[string]string{
		"rnu, run,":                  "write run instead",
		"run rnu":                    "write run instead",
		"Run, run,":                  "write run instead",
		"run, stpo,":                 "write stop instead",
		"run,tset run,":              "write test instead",
		"serve, serve, sevre,":       "write serve instead",
		"start, run,":                "write run instead",
		"run, start, :::service:db":  "write run instead",
		"up, start, :::boot:db=up":   "write up instead",
		"run,":                       "",
		"start,":                     "",
		"start stop test":            "",
		"run, stop, test,":           "",
		"run,backup run,":            "",
		"run,backup backup, run,":    "",
		"run check slow":             "",
		"start, start, restart,":     "",
		"run1, run2, long1,long2":    "",
		"1 2 12 345 ab :::boot:db=1": "",
		"abc a :::boot:db=a":         "",
	} {
		text := ""
		for i, word := range strings.Fields(lines) {
			if !strings.HasPrefix(word, ":::") {
				word = fmt.Sprintf("db:%d:%s:once:true", i, word)
			}
			text += word + "\n"
		}
		expect(t, t.TempDir(), text, want)
	}
}

func TestBoot(t *testing.T) {
	const line = "db:a:run,:once:true\n"
	for text, want := range map[string]string{line + ":::cluster:db": ":::boot:db=run", line + ":::cluster:db\n:::boot:db=stop": "", line: "", ":::guest:vm1=/vm1.xml": ""} {
		expect(t, t.TempDir(), text, want)
	}
}

// TestNames: only a user who comes from Pacemaker hears of a name that has changed.
func TestNames(t *testing.T) {
	migrated := fixture.Lay(t, map[string]string{"var/lib/pacemaker/cib/cib.xml": ""}, nil)
	for words, want := range map[string]string{
		"iSCSILogicalUnit lun=0":                     "derives scsi_sn and scsi_id",
		"iSCSILogicalUnit scsi_sn=1":                 "derives scsi_id",
		"iSCSILogicalUnit scsi_sn=1 scsi_id=1":       "",
		"iSCSILogicalUnit --name=lun0":               "",
		"iSCSILogicalUnit --name=san.a":              "",
		`podman run_opts="--rm name=x" hostname=web`: "derives name",
		"podman name=app":                            "",
		"Dummy":                                      "",
	} {
		table, _ := cltab.Parse("cltab", "san:a:run,:ocf:heartbeat:"+words)
		if got := CheckResourceNames(migrated, table); len(got) != min(len(want), 1) || len(got.Errors()) > 0 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%s: got %v, want %q", words, got, want)
		}
		if got := append(CheckResourceNames(t.TempDir(), table), Check(migrated, table)...); len(got) > 0 {
			t.Errorf("%s: without Pacemaker, or in the daemon: %v", words, got)
		}
	}
}

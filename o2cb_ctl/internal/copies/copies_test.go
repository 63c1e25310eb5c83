// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const uuid = "0123456789ABCDEF0123456789ABCDEF"

// machine lays out sysfs. Each device is a name such as sda or sda/sda1, followed by attributes such as wwid=1.
// An attribute that begins with a slash is a file of the machine, and "~" stands for a space.
func machine(t *testing.T, devices ...string) (root string) {
	files, links := map[string]string{}, map[string]string{}
	for i, device := range devices {
		words := strings.Fields(device)
		dir := "sys/devices/" + words[0]
		links["sys/class/block/"+filepath.Base(dir)] = "../../devices/" + words[0]
		files[dir+"/dev"] = fmt.Sprintf("8:%d\n", i)
		files[dir+"/size"] = "131072\n"
		for _, word := range words[1:] {
			name, value, _ := strings.Cut(word, "=")
			path, isAbsolute := strings.CutPrefix(name, "/")
			if !isAbsolute {
				path = dir + "/" + name
			}
			files[path] = strings.ReplaceAll(value, "~", " ") + "\n"
		}
	}
	root = fixture.Tree(t, files)
	fixture.Link(t, root, links)
	return root
}

func TestSameDisk(t *testing.T) {
	const (
		serves = " /etc/clnbd.conf=server~data~10809~/dev/sda~--allow~192.0.2.1"
		path1  = "sda device/wwid=naa.1"
		path2  = "sdb device/wwid=naa.1"
	)
	for _, c := range []struct {
		a, b    string
		same    bool
		devices []string
	}{
		{"sda", "sdb", false, []string{"sda", "sdb"}},
		{"sda", "sdb", true, []string{path1, path2}},
		{"sda", "sdb", false, []string{path1, "sdb device/wwid=naa.2"}},
		{"vda", "vdb", true, []string{"vda serial=data", "vdb serial=data"}},
		{"vda", "vdb", false, []string{"vda serial=", "vdb serial="}},
		{"nvme0n1", "nvme1n1", true, []string{"nvme0n1 wwid=eui.1", "nvme1n1 wwid=eui.1"}},
		{"nvme0n1", "nvme0n2", false, []string{"nvme0n1 wwid=eui.1 device/serial=1", "nvme0n2 wwid=eui.2 device/serial=1"}},
		{"sda1", "sdb1", true, []string{path1, path2, "sda/sda1 partition=1", "sdb/sdb1 partition=1"}},
		{"sda1", "sda2", false, []string{path1, "sda/sda1 partition=1", "sda/sda2 partition=2"}},
		{"dm-0", "sdb", true, []string{path1, path2, "dm-0 dm/uuid=mpath-31 slaves/sda="}},
		{"dm-1", "sdb1", true, []string{path1, path2, "sdb/sdb1 partition=1",
			"dm-0 dm/uuid=mpath-31 slaves/sda=", "dm-1 dm/uuid=part1-mpath-31 slaves/dm-0="}},
		{"dm-0", "dm-1", false, []string{path1, "dm-0 dm/uuid=LVM-a slaves/sda=", "dm-1 dm/uuid=LVM-b slaves/sda="}},
		{"loop0", "sda", true, []string{"sda", "loop0 loop/backing_file=/dev/sda"}},
		{"loop0", "sda1", true, []string{"sda", "sda/sda1 partition=1 start=2048", "loop0 loop/backing_file=/dev/sda loop/offset=1048576"}},
		{"loop0", "sda", false, []string{"sda", "loop0 loop/backing_file=/backup/sda"}},
		{"nbd0", "sda", true, []string{"nbd0", "sda" + serves}},
		{"nbd0", "sdb", false, []string{"nbd0", "sdb", "sda" + serves}},
		{"nbd0p1", "sda1", true, []string{"nbd0", "nbd0/nbd0p1 partition=1", "sda" + serves, "sda/sda1 partition=1"}},
		{"nbd0", "sda", true, []string{"nbd0", "sda"}}, // the server is unknown
	} {
		root := machine(t, c.devices...)
		if SameDisk(root, c.a, c.b) != c.same || SameDisk(root, c.b, c.a) != c.same {
			t.Errorf("%s and %s among %q: want %t", c.a, c.b, c.devices, c.same)
		}
	}
}

func TestDevices(t *testing.T) {
	record := func(minor int) string {
		return fmt.Sprintf(" /run/udev/data/b8:%d=E:ID_FS_TYPE=ocfs2", minor)
	}
	root := machine(t, "slow"+record(0), "gone"+record(1), "denied"+record(2), "hung", "data", "copy", "replica", "pcmk",
		"path holders/dm-0=", "path/path1 partition=1", "floppy size=2880")
	for minor := range 3 {
		fixture.Append(t, root, fmt.Sprint("run/udev/data/b8:", minor), "E:ID_FS_UUID=01234567-89ab-cdef-0123-456789abcdef\nE:ID_FS_LABEL_ENC=my\\x20data\n")
	}
	read := func(ctx context.Context, name string) (*volume.Volume, error) {
		v := &volume.Volume{Device: "/dev/" + name, UUID: uuid, Label: "my data", Stack: "o2cb"}
		switch name {
		case "slow", "hung":
			<-ctx.Done()
		case "gone":
			return nil, unix.EIO
		case "denied":
			return nil, unix.EACCES
		case "replica":
			v.Owner = "a member of a RAID"
		case "pcmk":
			v.Stack = "pcmk"
		case "path", "path1", "floppy":
			t.Errorf("%s is read", name)
		}
		return v, nil
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		all, err := Search{Root: root, Quiet: time.Second, Read: read}.Devices(t.Context())
		if took := time.Since(began); err != nil || took != time.Second {
			t.Fatalf("after %v: %v", took, err)
		}
		if got := Paths(all); got != "/dev/copy and /dev/data and /dev/denied and /dev/slow" {
			t.Fatalf("found %s", got)
		}
		if got := Paths(Of(root, all[1], all)); got != "/dev/copy and /dev/denied and /dev/slow" {
			t.Errorf("the copies are %s", got)
		}
		for source, want := range map[string]bool{
			"LABEL=my data": true, `/dev/disk/by-label/my\x20data`: true, "UUID=01234567-89ab-cdef-0123-456789abcdef": true,
			"LABEL=data": false, "/dev/data": false,
		} {
			if slices.ContainsFunc(all, func(d Device) bool { return d.Matches(fstab.Line{Source: source}) != want }) {
				t.Errorf("%s: want %t for each of %+v", source, want, all)
			}
		}
	})
}

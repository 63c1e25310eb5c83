// SPDX-License-Identifier: Apache-2.0

package blockdev_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestProperties(t *testing.T) {
	root := fixture.Lay(t, map[string]string{
		"sys/devices/sda/dev": "8:0\n", "sys/devices/sda/queue/write_cache": "write back\n", "sys/devices/sda/wwid": "naa.1\n",
		"sys/devices/sda/sda1/dev": "8:1\n", "sys/devices/sda/sda1/partition": "1\n", "sys/devices/sda/sda1/size": "4\n",
		"sys/devices/dm-0/dm/name": "data\n", "sys/devices/dm-0/dm/uuid": "mpath-36001\n", "sys/devices/cciss!c0d0/dev": "104:0\n",
		"sys/block/loop1/loop/backing_file": "/srv/image \n", "sys/block/loop2/size": "0\n",
	}, nil)
	for link, target := range map[string]string{
		"class/block/sda": "sda", "class/block/sda1": "sda/sda1", "class/block/dm-0": "dm-0", "class/block/cciss!c0d0": "cciss!c0d0",
		"dev/block/8:1": "sda/sda1", "devices/sda/holders/dm-0": "dm-0", "devices/dm-0/slaves/sda": "sda",
	} {
		link = filepath.Join(root, "sys", link)
		if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(filepath.Join(root, "sys/devices", target), link); err != nil {
			t.Fatal(err)
		}
	}
	part, disk, missing := blockdev.ByNumber(root, "8:1"), blockdev.ByName(root, "sda"), blockdev.ByName(root, "sdz")
	all, err := blockdev.List(root)
	show := func(values ...any) string { return fmt.Sprintf("%v", append([]any{}, values...)) }
	for i, c := range []struct{ got, want string }{
		{show(blockdev.Names(all), err), "[[cciss!c0d0 dm-0 sda sda1] <nil>]"},
		{show(blockdev.ByName(root, "cciss/c0d0").Number()), "[104:0]"},
		{show(part.LinkedName()), "[sda1 <nil>]"},
		{show(part.DiskName()), "[sda <nil>]"},
		{show(part.Size(), part.IsPartition(), part.HasWriteCache(), part.Disk().Attribute("wwid")), "[2048 true true naa.1]"},
		{show(disk.Disk() == disk, blockdev.Names(disk.Partitions()), blockdev.Names(part.Disk().Holders())), "[true [sda1] [dm-0]]"},
		{show(disk.Holders()[0].Multipath()), "[36001 true]"},
		{show(disk.Holders()[0].MapperName(), disk.Holders()[0].Slaves()[0].Number()), "[data 8:0]"},
		{show(missing.Number(), missing.Size(), missing.Slaves(), missing.Partitions()), "[ 0 [] []]"},
		{show(blockdev.Loops(root)), "[[{loop1 /srv/image }] <nil>]"},
	} {
		if c.got != c.want {
			t.Errorf("case %d: got %s, want %s", i, c.got, c.want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	systemd "github.com/coreos/go-systemd/v22/unit"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/fstab"
	"github.com/o2cb-go/o2cb/internal/lazy"
	"github.com/o2cb-go/o2cb/libo2cb/conf"
	"github.com/o2cb-go/o2cb/libo2cb/textfile"
)

// singleHost are the file systems that a mount on two machines damages.
var singleHost = []string{"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "jfs", "reiserfs", "vfat", "exfat", "ntfs", "ntfs3"}

var (
	mountCommand   = lazy.Regexp(`(?:^|[;&|(]|\bexec\s)\s*(?:/\S*/)?mount\s([^;&|)]*)`)
	addressCommand = lazy.Regexp(`(?:^|[;&|(]|\bexec\s)\s*(?:/\S*/)?ip\s+(?:-\S+\s+)*a(?:ddr|ddress)?\s+(?:add|replace)\s`)
	loopback       = lazy.Regexp(`\sdev\s+lo\b`)
)

// everywhere warns of the first line of a local group that takes what only one node may have.
func everywhere(root string, lines []cltab.Line) conf.Findings {
	for _, l := range lines {
		if what := exclusive(root, l); what != "" && l.Mode != cltab.Off {
			return conf.Findings{warning(l, cltab.CodeEverywhere, what+" in group "+l.Group+", which runs on all nodes at once", "a group of the cluster",
				fmt.Sprintf("add the line :::service:%s to run it on one node at a time, or :::local:%[1]s if no other machine uses the same one", l.Group))}
		}
	}
	return nil
}

// exclusive names what a line takes, if two nodes cannot share that. They can share an address on the loopback
// interface, as behind a load balancer.
func exclusive(root string, l cltab.Line) string {
	has := func(parameter string) bool { return slices.Contains(l.Own(), parameter) }
	prefix, link := l.Address()
	var types []string
	switch _, agent, _ := strings.Cut(l.Agent(), ":"); {
	case prefix != "" && link != "lo", addressCommand().MatchString(l.Command) && !loopback().MatchString(l.Command),
		slices.Contains([]string{"IPaddr", "IPaddr2", "IPv6addr"}, agent) && !has("nic=lo"):
		return "an address"
	case agent == "LVM-activate" && !has("activation_mode=shared"), agent == "LVM" && (has("exclusive=true") || has("exclusive=yes")):
		return "an exclusive volume group"
	case agent == "ZFS":
		types = []string{"zfs"}
	case agent == "Filesystem":
		types = slices.DeleteFunc(slices.Clone(singleHost), func(name string) bool { return !has("fstype=" + name) })
	case strings.HasSuffix(l.Unit(), ".mount"):
		types = []string{property(root, "etc/systemd/system/"+l.Unit(), "Type"), fstabType(root, l.Unit())}
	}
	for _, match := range mountCommand().FindAllStringSubmatch(l.Command, -1) {
		types = append(types, mountTypes(root, strings.Fields(match[1]))...)
	}
	if at := slices.IndexFunc(types, func(name string) bool { return slices.Contains(singleHost, name) }); at >= 0 {
		return "a file system of type " + types[at]
	}
	return ""
}

// mountTypes returns what the arguments of mount(8) tell of the type: each of them may be the type itself,
// an entry of fstab, or a disk that udev knows.
func mountTypes(root string, args []string) (types []string) {
	for _, arg := range args {
		arg = strings.Trim(arg, `"'`)
		if strings.Contains(arg, "bind") && !filepath.IsAbs(arg) || strings.Contains(arg, "remount") {
			return nil
		}
		types = append(types, strings.TrimPrefix(strings.TrimPrefix(arg, "--types="), "-t"), fstabType(root, arg))
		var stat unix.Stat_t
		if device := (fstab.Line{Source: arg}).Device(); strings.HasPrefix(device, "/dev/") && unix.Stat(filepath.Join(root, device), &stat) == nil {
			number := uint64(stat.Rdev) // it has 32 bits on some processors
			types = append(types, property(root, fmt.Sprintf("run/udev/data/b%d:%d", unix.Major(number), unix.Minor(number)), "E:ID_FS_TYPE"))
		}
	}
	return types
}

// fstabType returns the type that fstab has for a device, a mount point or a mount unit. It skips what each boot
// mounts: that is the node's own disk.
func fstabType(root, name string) string {
	text, _ := textfile.Text(filepath.Join(root, fstab.Path), fstab.MaxSize) // without it, no type is known
	for _, l := range fstab.Parse(text) {
		if !l.Automatic(true) && (name == l.Source || filepath.Clean(name) == l.Target || name == systemd.UnitNamePathEscape(l.Target)+".mount") {
			return l.Type
		}
	}
	return ""
}

// property returns the value of a line NAME=VALUE in a file, or "".
func property(root, path, name string) string {
	text, _ := textfile.Text(filepath.Join(root, path), cltab.MaxSize)
	_, rest, _ := strings.Cut("\n"+text, "\n"+name+"=")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

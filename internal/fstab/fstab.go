// SPDX-License-Identifier: Apache-2.0

// Package fstab parses fstab(5), and says what mount(8) and systemd do with a line.
package fstab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/procfs"
)

// The file, and the largest size that callers read.
const (
	Path    = "/etc/fstab"
	MaxSize = 1 << 20
)

// Line is a line of fstab, without its escapes.
type Line struct {
	Source, Target, Type, Options string
}

// Parse reads a text as mount(8) does. It skips comments and incomplete lines.
func Parse(text string) []Line {
	lines, _ := parse(text)
	return lines
}

// Checked returns the lines whose last field asks the boot to run fsck.
func Checked(text string) []Line {
	_, checked := parse(text)
	return checked
}

func parse(text string) (lines, checked []Line) {
	for text := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		fields := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) })
		if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		fields = append(fields, "defaults")
		unescape := procfs.Unescape // fstab has the escapes of the mount table
		lines = append(lines, Line{unescape(fields[0]), filepath.Clean(unescape(fields[1])), unescape(fields[2]), unescape(fields[3])})
		if len(fields) > 6 && strings.ContainsAny(fields[5], "123456789") {
			checked = append(checked, lines[len(lines)-1])
		}
	}
	return lines, checked
}

var escape = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, "\r", `\015`, `\`, `\134`, "#", `\043`)

// String returns the line for fstab. It never asks for a check at boot: other nodes have the volume mounted.
func (l Line) String() string {
	return fmt.Sprintf("%s %s %s %s 0 0", escape.Replace(l.Source), escape.Replace(l.Target), escape.Replace(l.Type), escape.Replace(l.Options))
}

// OptionList returns the options in their order.
func (l Line) OptionList() []string { return strings.Split(l.Options, ",") }

// Has reports whether the line has one of the options, with or without a value.
func (l Line) Has(names ...string) bool {
	return slices.ContainsFunc(l.OptionList(), func(option string) bool {
		name, _, _ := strings.Cut(option, "=")
		return slices.Contains(names, name)
	})
}

// IsVolume reports whether the line can mount a volume of a cluster. Without _netdev, a line of the type
// auto is mounted before the network starts.
func (l Line) IsVolume() bool {
	return !l.IsBind() && (l.Type == "ocfs2" || l.MayBeOCFS2() && l.Has("_netdev"))
}

// IsBind reports whether the line mounts a folder and not a disk.
func (l Line) IsBind() bool { return l.Has("bind", "rbind") }

// MayBeOCFS2 reports whether the type is ocfs2, or leaves that to the disk: "auto", or a list with ocfs2.
func (l Line) MayBeOCFS2() bool {
	return l.Type == "auto" || slices.Contains(strings.Split(l.Type, ","), "ocfs2")
}

// WantsWrites reports whether the line asks for a writable volume. Of "ro" and "rw", the last one counts.
func (l Line) WantsWrites() bool {
	for _, option := range slices.Backward(l.OptionList()) {
		if option == "ro" || option == "rw" {
			return option == "rw"
		}
	}
	return !l.IsBind() // a bind mount inherits the mode
}

// bootTargets are the units of systemd that each boot starts.
var bootTargets = []string{"local-fs.target", "remote-fs.target", "multi-user.target", "graphical.target", "default.target"}

// Automatic reports whether a machine with or without systemd mounts the line by itself. In spite of noauto,
// systemd mounts an automount, and a line that is wanted by its disk or by the boot.
func (l Line) Automatic(systemd bool) bool {
	return !l.Has("noauto") || systemd && slices.ContainsFunc(l.OptionList(), func(option string) bool {
		name, unit, _ := strings.Cut(option, "=")
		wanted := name == "x-systemd.wanted-by" || name == "x-systemd.required-by"
		return name == "x-systemd.automount" || wanted && (strings.HasPrefix(unit, "dev-") || slices.Contains(bootTargets, unit))
	})
}

// Required reports whether a boot can fail without the line's disk.
func (l Line) Required() bool { return l.Automatic(true) && !l.Has("nofail", "x-systemd.automount") }

// NamesDevice reports whether an option names a device, such as x-systemd.wanted-by=dev-nbd0.device.
func (l Line) NamesDevice() bool {
	return strings.Contains(l.Options, "=/dev/") || strings.Contains(l.Options, "=dev-")
}

// Device returns the path of the line's disk. For a tag, such as LABEL=data, that is the link of udev.
func (l Line) Device() string {
	switch tag, value, _ := strings.Cut(l.Source, "="); tag {
	case "UUID", "LABEL", "PARTUUID", "PARTLABEL":
		return "/dev/disk/by-" + strings.ToLower(tag) + "/" + strings.NewReplacer(" ", `\x20`, "/", `\x2f`).Replace(strings.Trim(value, `"'`))
	}
	return l.Source
}

// Tag returns the UUID or label by which the line names its disk: "LABEL" and "data", for example. A link below
// /dev/disk counts too, because udev does not update it when another machine formats the disk.
func (l Line) Tag() (name, value string) {
	for _, name := range []string{"UUID", "LABEL"} {
		if value, is := strings.CutPrefix(l.Device(), "/dev/disk/by-"+strings.ToLower(name)+"/"); is {
			return name, strings.NewReplacer(`\x20`, " ", `\x2f`, "/").Replace(value)
		}
	}
	return "", ""
}

// NamesContent reports whether the line names its disk by something that formatting changes.
func (l Line) NamesContent() bool {
	name, _ := l.Tag()
	return name != ""
}

// Resolve follows the symbolic links in a mount point on the machine at root.
// It does not look into the given mounts, because they may hang.
func Resolve(root, path string, avoid []procfs.Mount) string {
	const maxLinks = 40 // path_resolution(7)
	done, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0 && links < maxLinks; {
		next := filepath.Join(done, rest[0])
		rest = rest[1:]
		if next != "/" && slices.ContainsFunc(avoid, func(a procfs.Mount) bool { return a.Target == next }) {
			return filepath.Join(next, filepath.Join(rest...))
		}
		link, err := os.Readlink(filepath.Join(root, next))
		if err != nil {
			done = next
			continue
		}
		if filepath.IsAbs(link) {
			done = "/"
		}
		rest = append(strings.Split(link, "/"), rest...)
		links++
	}
	return done
}

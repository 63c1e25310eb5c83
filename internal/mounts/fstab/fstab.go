// SPDX-License-Identifier: Apache-2.0

// Package fstab parses fstab(5), and says what mount(8) and systemd do with a line.
package fstab

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// The file, and its size limit.
const (
	Path    = "/etc/fstab"
	MaxSize = 16 << 20
)

// ErrTooLarge is the error for a file of more than MaxSize bytes.
var ErrTooLarge = fmt.Errorf("%s is larger than %d MiB; check that it has only lines for mounts", Path, MaxSize>>20)

// Read returns the whole text of fstab on the machine at root, or an error. A missing file is empty.
func Read(root string) (string, error) {
	f, err := os.OpenFile(filepath.Join(root, Path), os.O_RDONLY|syscall.O_NONBLOCK, 0) // a FIFO must not block
	if errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if err != nil {
		return "", err
	}
	if len(text) > MaxSize {
		return "", ErrTooLarge
	}
	return string(text), nil
}

// Line is a line of fstab, without its escapes.
type Line struct {
	Source, Target, Type, Options string
}

// Parse returns the lines of a text, except for comments and incomplete lines. Like systemd, it accepts any text
// after the options. mount(8) skips a line that has no numbers there.
func Parse(text string) []Line {
	return parse(text, func([]string) bool { return true })
}

// Checked returns the lines whose last field asks the boot to run fsck.
func Checked(text string) []Line {
	return parse(text, func(rest []string) bool { return len(rest) > 1 && strings.ContainsAny(rest[1], "123456789") })
}

// Strict returns the lines that mount(8) accepts too.
func Strict(text string) []Line {
	return parse(text, func(rest []string) bool {
		isText := func(field string) bool { return strings.Trim(field, "0123456789") != "" }
		return !slices.ContainsFunc(rest[:min(len(rest), 2)], isText)
	})
}

// parse returns the lines for which wanted is true. It gets the fields after the options.
func parse(text string, wanted func(rest []string) bool) (lines []Line) {
	for text := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		fields := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) })
		if len(fields) < 3 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if len(fields) == 3 {
			fields = append(fields, "defaults")
		}
		if wanted(fields[4:]) {
			unescape := procfs.Unescape // fstab has the escapes of the mount table
			lines = append(lines, Line{unescape(fields[0]), filepath.Clean(unescape(fields[1])), unescape(fields[2]), unescape(fields[3])})
		}
	}
	return lines
}

var escape = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, "\r", `\015`, `\`, `\134`, "#", `\043`)

// String returns the line for fstab. It never asks for a check at boot: other nodes have the volume mounted.
func (l Line) String() string {
	return fmt.Sprintf("%s %s %s %s 0 0",
		escape.Replace(l.Source), escape.Replace(l.Target), escape.Replace(l.Type), escape.Replace(l.Options))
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
	if l.IsBind() {
		return false
	}
	return l.Type == "ocfs2" || (l.MayBeOCFS2() && l.Has("_netdev"))
}

// IsBind reports whether the line mounts a folder and not a disk.
func (l Line) IsBind() bool { return l.Has("bind", "rbind") }

// MayBeOCFS2 reports whether the type is ocfs2, or leaves that to the disk: "auto", or a list with ocfs2.
func (l Line) MayBeOCFS2() bool {
	return l.Type == "auto" || slices.Contains(strings.Split(l.Type, ","), "ocfs2")
}

// WantsWrites reports whether the line asks for a writable volume. Of "ro" and "rw", the last one counts.
func (l Line) WantsWrites() bool {
	if mode := l.lastOf("ro", "rw"); mode != "" {
		return mode == "rw"
	}
	return !l.IsBind() // a bind mount inherits the mode
}

// lastOf returns the one of these options that comes last in the line, or "".
func (l Line) lastOf(options ...string) string {
	for _, option := range slices.Backward(l.OptionList()) {
		if slices.Contains(options, option) {
			return option
		}
	}
	return ""
}

// IsAutomount reports whether systemd mounts the line when it is first used.
func (l Line) IsAutomount() bool {
	return l.Has("x-systemd.automount") || slices.Contains(l.OptionList(), "comment=systemd.automount")
}

// bootTargets are the units of systemd that each boot starts.
var bootTargets = []string{"local-fs.target", "remote-fs.target",
	"multi-user.target", "graphical.target", "default.target"}

// Automatic reports whether a machine with or without systemd mounts the line by itself.
func (l Line) Automatic(systemd bool) bool {
	byMountAll := !l.Has("noauto") // for mount -a, a later "auto" does not count
	if !systemd {
		return byMountAll
	}
	byService := byMountAll && l.Type == "ocfs2" // the service ocfs2 mounts it, even if systemd does not
	return byService || l.isMountedBySystemd()
}

// isMountedBySystemd reports whether systemd mounts the line at boot, when its disk appears, or when it is first used.
func (l Line) isMountedBySystemd() bool {
	var wantedBy []string
	for _, option := range l.OptionList() {
		if name, unit, _ := strings.Cut(option, "="); name == "x-systemd.wanted-by" || name == "x-systemd.required-by" {
			wantedBy = append(wantedBy, unit)
		}
	}
	switch {
	case l.IsAutomount():
		return true
	case len(wantedBy) > 0:
		return slices.ContainsFunc(wantedBy, func(unit string) bool {
			return strings.HasPrefix(unit, "dev-") || slices.Contains(bootTargets, unit)
		})
	}
	return l.lastOf("auto", "noauto") != "noauto"
}

// Required reports whether a boot can fail without the line's disk.
func (l Line) Required() bool { return l.Automatic(true) && !l.Has("nofail") && !l.IsAutomount() }

// NamesDevice reports whether an option names a device, such as x-systemd.wanted-by=dev-nbd0.device.
func (l Line) NamesDevice() bool {
	return strings.Contains(l.Options, "=/dev/") || strings.Contains(l.Options, "=dev-")
}

// Device returns the path of the line's disk. For a tag, such as LABEL=data, that is the link of udev.
func (l Line) Device() string {
	switch tag, value, _ := strings.Cut(l.Source, "="); tag {
	case "UUID", "LABEL", "PARTUUID", "PARTLABEL":
		return "/dev/disk/by-" + strings.ToLower(tag) + "/" + escapeLink(strings.Trim(value, `"'`))
	}
	return l.Source
}

// escapeLink returns the name of udev's link for a label (encode_devnode_name in systemd).
func escapeLink(label string) string {
	const plain = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz#+-.:=@_"
	var name strings.Builder
	for label != "" {
		r, size := utf8.DecodeRuneInString(label)
		if size > 1 || strings.ContainsRune(plain, r) {
			name.WriteRune(r)
		} else {
			fmt.Fprintf(&name, `\x%02x`, label[0])
		}
		label = label[size:]
	}
	return name.String()
}

// unescapeLink reverses escapeLink.
func unescapeLink(name string) string {
	if label, err := strconv.Unquote(`"` + name + `"`); err == nil { // Go has the same escapes
		return label
	}
	return name
}

// Tag returns the UUID or label by which the line names its disk: "LABEL" and "data", for example. A link below
// /dev/disk counts too, because udev does not update it when another machine formats the disk.
func (l Line) Tag() (name, value string) {
	for _, name := range []string{"UUID", "LABEL"} {
		if value, is := strings.CutPrefix(l.Device(), "/dev/disk/by-"+strings.ToLower(name)+"/"); is {
			return name, unescapeLink(value)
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
	// done is the part of the path that is resolved, and rest has the remaining names.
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

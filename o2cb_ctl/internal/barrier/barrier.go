// SPDX-License-Identifier: Apache-2.0

// Package barrier gives the option barrier=1 to volumes that ocfs2-tools has mounted without it, and changes no
// other option. Without that option, OCFS2 never flushes the write cache of its disk.
package barrier

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

const option = "barrier=1"

// ErrLocalFlocks means that a remount would drop the option localflocks (ocfs2_parse_options in fs/ocfs2/super.c).
// A lock of flock(2) that was taken before would then be released in the other mode.
var ErrLocalFlocks = errors.New("a remount would drop its option localflocks")

// Lacking returns one writable mount of each volume that lacks the option. It leaves out a volume whose line in fstab
// has barrier=0. It reads no volume.
func Lacking(root string) ([]procfs.Mount, error) {
	mounts, err := procfs.New(root).Here("ocfs2")
	if err != nil || len(mounts) == 0 {
		return nil, err
	}
	text, err := fstab.Read(root)
	if err != nil {
		return nil, err
	}
	skip := map[string]bool{} // by device, because the option belongs to all mounts of a volume
	for _, line := range fstab.Parse(text) {
		if !slices.Contains(line.OptionList(), "barrier=0") {
			continue
		}
		target := fstab.Resolve(root, line.Target, mounts)
		for _, m := range mounts {
			if m.Target == target {
				skip[m.Device] = true
			}
		}
	}
	var lacking []procfs.Mount
	for _, m := range mounts {
		readOnly := m.ReadOnly || slices.Contains(m.Options, "ro")
		if !skip[m.Device] && !readOnly && !slices.Contains(m.Options, option) {
			skip[m.Device] = true
			lacking = append(lacking, m)
		}
	}
	return lacking, nil
}

// Add remounts a volume of Lacking. It hangs while the volume does.
func Add(root, target string) error {
	lacking, err := Lacking(root)
	i := slices.IndexFunc(lacking, func(m procfs.Mount) bool { return m.Target == target })
	if i < 0 {
		return err
	}
	options, err := remountOptions(lacking[i].Options)
	if err != nil {
		return err
	}
	point, err := os.OpenFile(target, unix.O_PATH, 0)
	if err != nil {
		return err
	}
	defer point.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(point.Fd()), &st); err != nil {
		return os.NewSyscallError("fstat", err)
	}
	// Without this check, the options could go to a file system that is mounted on top.
	if device := uint64(st.Dev); fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device)) != lacking[i].Device {
		return errors.New("another file system hides it")
	}
	return reconfigure(point, options)
}

// remountOptions returns the options that keep the running ones, and add ours. OCFS2 resets each option that a
// remount does not name.
func remountOptions(running []string) ([]string, error) {
	if slices.Contains(running, "localflocks") {
		return nil, ErrLocalFlocks
	}
	// Those of OCFS2 begin with the heartbeat. The kernel keeps the earlier ones, such as sync and SELinux's context.
	first := slices.IndexFunc(running, func(o string) bool { return strings.HasPrefix(o, "heartbeat=") })
	if first < 0 {
		return nil, fmt.Errorf("its options %s name no heartbeat", strings.Join(running, ","))
	}
	options := slices.Clone(running[first:])
	if slices.Contains(options, "cluster_stack=pcmk") {
		options = options[1:] // the kernel shows heartbeat=none, but would take it for a change
	}
	if !slices.Contains(options, "nointr") {
		options = append(options, "intr") // the kernel does not show it
	}
	return append(options, option), nil
}

// reconfigure sets options of a mounted file system. Unlike mount(2), it keeps flags such as nosuid and noatime.
func reconfigure(point *os.File, options []string) error {
	config, err := unix.Fspick(int(point.Fd()), "", unix.FSPICK_EMPTY_PATH|unix.FSPICK_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("fspick", err)
	}
	defer unix.Close(config)
	for _, o := range options {
		if name, value, hasValue := strings.Cut(o, "="); hasValue {
			err = unix.FsconfigSetString(config, name, value)
		} else {
			err = unix.FsconfigSetFlag(config, name)
		}
		if err != nil {
			return fmt.Errorf("option %s: %w", o, err)
		}
	}
	return os.NewSyscallError("fsconfig", unix.FsconfigReconfigure(config))
}

// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"cmp"
	"slices"
	"strings"

	"github.com/o2cb-go/o2cb/internal/sys/klog"
)

// This file searches the kernel's log for the line that explains why a volume has failed or is not mounted. Each
// search reads the log from its oldest line, and starts again at a later successful mount.

// The messages are those of fs/ocfs2/super.c, fs/ocfs2/stack_o2cb.c, fs/jbd2/journal.c and fs/fs_parser.c.
// Only the beginning of a line counts: see package klog.
const (
	logMounted   = "ocfs2: Mounting device ("
	logUnmounted = "ocfs2: Unmounting device ("
)

// disk is a block device as the kernel's messages name it.
type disk struct {
	name   string // "dm-3"
	number string // "253:3"
}

// namedAfter reports whether a line begins with prefix, followed by the disk's number in the form "253,3)".
func (d disk) namedAfter(prefix, text string) bool {
	return strings.HasPrefix(text, prefix+strings.Replace(d.number, ":", ",", 1)+")")
}

// failed reports whether a line is an error that lasts until the volume is unmounted. A failed
// request is not one: the volume works again when the disk is back.
func (d disk) failed(text string) bool {
	if journal, is := strings.CutPrefix(text, "Aborting journal on device "+d.name+"-"); is {
		return !strings.Contains(journal, "-") // the journal's inode follows the name
	}
	return strings.HasPrefix(text, "OCFS2: ERROR (device "+d.name+")") ||
		strings.HasPrefix(text, "OCFS2: abort (device "+d.name+")")
}

// errorSinceMount returns the first lasting error of a mounted volume. Later ones follow from it.
func errorSinceMount(log []klog.Line, d disk) (first string) {
	for _, line := range log {
		switch {
		case d.namedAfter(logMounted, line.Text):
			first = ""
		case first == "" && d.failed(line.Text):
			first = line.Text
		}
	}
	return first
}

// checksumError returns the first line about a block whose checksum the kernel could not repair
// (fs/ocfs2/blockcheck.c). The line names no disk. So it counts only if no volume was mounted or
// unmounted later, and it says nothing about a volume unless that is the only one mounted.
func checksumError(log []klog.Line) (first string) {
	for _, line := range log {
		origin, message, _ := strings.Cut(line.Text, " ERROR: ")
		switch {
		case strings.HasPrefix(line.Text, logMounted), strings.HasPrefix(line.Text, logUnmounted):
			first = ""
		case strings.HasPrefix(origin, "(mount"):
			// The error is from a mount attempt, which may have been for another disk.
		case first == "" && strings.HasPrefix(origin, "(") && strings.HasPrefix(message, "Fixed CRC32 failed:"):
			first = line.Text
		}
	}
	return first
}

// coversMount reports whether the log reaches back to the mount of a disk.
func coversMount(log []klog.Line, d disk) bool {
	return slices.ContainsFunc(log, func(line klog.Line) bool { return d.namedAfter(logMounted, line.Text) })
}

// mountFailure returns the last line that can explain why a volume is not mounted: an error, or else its unmount. It
// returns "" if there is none. options are the volume's mount options from fstab.
func mountFailure(log []klog.Line, d disk, options []string) string {
	var reason, unmounted string
	unnamed := false // the reason names neither the disk nor an option
	for _, line := range log {
		text := line.Text
		switch option, refused := refusedOption(text); {
		case d.namedAfter(logMounted, text):
			reason, unmounted = "", ""
		case d.namedAfter(logUnmounted, text):
			unmounted, unnamed = text, false
		case strings.HasPrefix(text, logUnmounted) && unnamed:
			// Another disk was unmounted. A failed mount can end like this, so the reason may belong to that disk.
			reason = ""
		case d.failed(text):
			reason, unnamed = text, false
		case refused:
			isRefused := func(o string) bool { return o == option || strings.HasPrefix(o, option+"=") }
			if slices.ContainsFunc(options, isRefused) {
				reason, unnamed = text, false
			}
		case strings.HasPrefix(text, "o2cb: This node "), isMountError(text):
			reason, unnamed = text, true
		}
	}
	return cmp.Or(reason, unmounted)
}

// isMountError reports whether a line is an error of a mount that says more than a status code.
func isMountError(text string) bool {
	return strings.HasPrefix(text, "(mount") && strings.Contains(text, " ERROR: ") &&
		!strings.Contains(text, " ERROR: status = ")
}

// refusedOption returns the mount option that a line refuses.
func refusedOption(text string) (option string, refused bool) {
	quote := "'"
	switch {
	case strings.HasPrefix(text, "ocfs2: Unknown parameter '"), strings.HasPrefix(text, "ocfs2: Bad value for '"),
		strings.HasPrefix(text, "ocfs2: Unexpected value for '"):
	case strings.HasPrefix(text, "(mount") && strings.Contains(text, `Unrecognized mount option "`): // older kernels
		quote = `"`
	default:
		return "", false
	}
	return strings.Split(text, quote)[1], true
}

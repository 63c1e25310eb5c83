// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

const labelAttribute = "security.selinux"

// FileLabel returns the label that SELinux uses for a file, or "".
func FileLabel(path string) string {
	label := make([]byte, 1024)
	n, err := unix.Getxattr(path, labelAttribute, label)
	if err != nil {
		return ""
	}
	return strings.TrimRight(string(label[:n]), "\x00")
}

// IsUnlabeled reports whether a label is the one that SELinux uses for a file without a label.
func IsUnlabeled(label string) bool { return selinuxType(label) == "unlabeled_t" }

// Volume is the top folder of a writable OCFS2 volume. mkfs.ocfs2 gives it no label.
type Volume struct {
	Label string
	// StoresLabels is false with the mount option context=, and with Debian's policy. SetFileLabel then fails.
	StoresLabels bool
}

// Volumes returns the writable OCFS2 volumes by mount point, or nil without SELinux.
// Each node keeps the label that it has read at the mount. So this reads no disk, and nodes can differ.
func Volumes(root string) map[string]Volume {
	if KernelLabel(root) == "" {
		return nil
	}
	volumes := map[string]Volume{}
	mounts, _ := procfs.New(root).Here("ocfs2")
	for _, m := range mounts {
		if m.Root == "/" && !m.ReadOnly && !slices.Contains(m.Options, "ro") {
			volumes[m.Target] = Volume{FileLabel(filepath.Join(root, m.Target)), slices.Contains(m.Options, "seclabel")}
		}
	}
	return volumes
}

// VolumeLabels returns the labels of the Volumes that store labels, or nil without SELinux.
func VolumeLabels(root string) map[string]string {
	volumes := Volumes(root)
	if volumes == nil {
		return nil
	}
	labels := map[string]string{}
	for path, v := range volumes {
		if v.StoresLabels {
			labels[path] = v.Label
		}
	}
	return labels
}

// SetFileLabel labels one file.
func SetFileLabel(path, label string) error {
	return unix.Setxattr(path, labelAttribute, []byte(label+"\x00"), 0)
}

// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/procfs"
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

// VolumeLabels returns the labels of the top folders of the writable OCFS2 volumes, by mount point. mkfs.ocfs2 sets none.
// Each node keeps the label that it has read at the mount. So this reads no disk, and nodes can differ.
func VolumeLabels(root string) map[string]string {
	if KernelLabel(root) == "" {
		return nil
	}
	labels := map[string]string{}
	mounts, _ := procfs.New(root).Here("ocfs2")
	for _, m := range mounts {
		if m.Root == "/" && !m.ReadOnly && !slices.Contains(m.Options, "ro") {
			labels[m.Target] = FileLabel(filepath.Join(root, m.Target))
		}
	}
	return labels
}

// SetFileLabel labels one file.
func SetFileLabel(path, label string) error {
	return unix.Setxattr(path, labelAttribute, []byte(label+"\x00"), 0)
}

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

// UnlabeledVolumes returns the mount points of the writable OCFS2 volumes whose top folder has no label on this node.
// mkfs.ocfs2 sets none, and each node keeps the label that it has read at the mount. So this reads no disk.
func UnlabeledVolumes(root string) (paths []string) {
	if KernelLabel(root) == "" {
		return nil
	}
	mounts, _ := procfs.New(root).Here("ocfs2")
	for _, m := range mounts {
		isWritableTop := m.Root == "/" && !m.ReadOnly && !slices.Contains(m.Options, "ro")
		if isWritableTop && selinuxType(FileLabel(filepath.Join(root, m.Target))) == "unlabeled_t" {
			paths = append(paths, m.Target)
		}
	}
	return paths
}

// SetFileLabel labels one file.
func SetFileLabel(path, label string) error {
	return unix.Setxattr(path, labelAttribute, []byte(label+"\x00"), 0)
}

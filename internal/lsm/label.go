// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/thread"
)

// KernelLabel returns the SELinux label of the kernel, or "" if no policy is loaded.
func KernelLabel(root string) string {
	if selinuxType(read(root, ownLabel)) == "" {
		return ""
	}
	// A container does not see selinuxfs. The default policies of Red Hat, SUSE and Debian agree on this label.
	return cmp.Or(read(root, "sys/fs/selinux/initial_contexts/kernel"), "system_u:system_r:kernel_t:s0")
}

// ErrLabelRefused means that the policy does not let this process create a socket with the label.
var ErrLabelRefused = errors.New("SELinux refuses the label of the socket")

// WithSocketLabel calls create on a dedicated thread whose new sockets get the label. That thread then ends, so no other
// socket gets it. After ErrLabelRefused, create has not been called or has failed with EACCES.
func WithSocketLabel(label string, create func() error) error {
	return thread.Do(func() error {
		err := os.WriteFile("/proc/thread-self/attr/sockcreate", []byte(label), 0)
		if err == nil {
			if err = create(); !errors.Is(err, unix.EACCES) {
				return err
			}
		}
		return fmt.Errorf("%w: %w", ErrLabelRefused, err)
	})
}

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

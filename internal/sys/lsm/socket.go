// SPDX-License-Identifier: Apache-2.0

package lsm

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/thread"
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

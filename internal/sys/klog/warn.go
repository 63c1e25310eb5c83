// SPDX-License-Identifier: Apache-2.0

package klog

import (
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// Warn writes a line to the kernel's log of the machine at root, if this process may do that.
func Warn(root, line string) {
	const userWarning = "<12>" // the facility "user" and the level "warning" of syslog(3)
	_ = smallfile.Set(rootpath.Join(root, "dev/kmsg"), userWarning+line)
}

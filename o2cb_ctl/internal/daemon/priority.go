// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
)

// DropPriority gives up the priority that a job inherits from fencing. The process must lead its own group, so that
// the call covers all its threads.
func DropPriority() {
	_ = unix.Setpriority(unix.PRIO_PGRP, 0, 0)
	_ = smallfile.Set("/proc/self/oom_score_adj", "0")
}

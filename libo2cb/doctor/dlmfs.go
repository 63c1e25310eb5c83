// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/shellword"
)

// openDLMFS warns if all users can enter dlmfs, the file system of the
// cluster's locks. That is how fstab and the C tools mount it. Read access to a
// lock domain's directory is enough to set the marks for which libo2dlm waits,
// so any user could block the programs that take locks.
func (e *examination) openDLMFS() []Result {
	mount := e.status.Stack.DLMFS
	if mount == "" || e.root != "/" {
		return nil
	}
	if info, err := os.Stat(mount); err != nil || info.Mode()&unix.S_IXOTH == 0 {
		return nil
	}
	fix := "if only root and O2CB_LOCK_GROUP take locks, type: chmod o-x " + shellword.Quote(mount)
	return []Result{{
		Check:   "permissions",
		State:   Warning,
		Code:    "dlmfs-open",
		Subject: mount,
		Found:   "all users can enter " + mount + ", and so can block its locks",
		Fix:     fix,
	}}
}

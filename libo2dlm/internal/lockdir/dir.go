// SPDX-License-Identifier: Apache-2.0

package lockdir

import (
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2dlm/internal/claim"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/waitthread"
)

// Dir is the open directory of a domain. Locks are opened relative to its descriptor, not
// by path. After an unmount a path would lead to the plain directory under the mount point,
// where a lock excludes no other node.
type Dir struct {
	FD      int
	Threads *waitthread.Pool // runs blocking requests; nil in a plain directory, where every wait is interruptible
	Shared  bool             // world-writable like /tmp, so lock files of other users are refused
	Claims  *claim.Table     // nil in a plain directory, or if the claim file cannot be opened
	Refs    int              // guarded by Domain.mu; see Unref
}

// New returns a Dir with one reference. It takes ownership of fd, which [Open] has returned,
// and closes it on failure. claimDir is the directory of the claim files. A plain directory
// needs neither claims nor wait threads: flock(2) alone excludes other processes there.
func New(fd int, plain bool, claimDir, domain string) (*Dir, error) {
	dir := &Dir{FD: fd, Refs: 1}
	var err error
	if plain {
		if dir.Shared, err = checkOwner(fd); err != nil {
			unix.Close(fd)
			return nil, err
		}
		return dir, nil
	}
	needed := []int{fd}
	// Without claims every request runs on a wait thread, which is slower but as safe.
	if claims, err := claim.Open(claimDir, domain); err == nil {
		dir.Claims, needed = claims, append(needed, claims.Dir)
	}
	if dir.Threads, err = waitthread.NewPool(needed...); err != nil {
		unix.Close(fd)
		dir.Claims.Close()
		return nil, err
	}
	return dir, nil
}

// Unref drops one reference, and closes the directory with the last one. The caller holds
// Domain.mu.
func (dir *Dir) Unref() {
	if dir.Refs--; dir.Refs > 0 {
		return
	}
	unix.Close(dir.FD)
	if dir.Threads != nil {
		dir.Threads.Close()
	}
	dir.Claims.Close()
}

// IsNew reports whether the DLM has yet to grant this node a lock. The file is then missing, or was
// created by a request that was refused. The sticky bit marks such a file for later processes.
func (dir *Dir) IsNew(name string) bool {
	var st unix.Stat_t
	return unix.Fstatat(dir.FD, name, &st, unix.AT_SYMLINK_NOFOLLOW) != nil || st.Mode&unix.S_ISVTX != 0
}

// SetNew sets or clears the mark of IsNew. A mark that another user cannot clear costs one message more.
func (dir *Dir) SetNew(name string, isNew bool) {
	var st unix.Stat_t
	if unix.Fstatat(dir.FD, name, &st, unix.AT_SYMLINK_NOFOLLOW) == nil && isNew != (st.Mode&unix.S_ISVTX != 0) {
		_ = unix.Fchmodat(dir.FD, name, st.Mode&^unix.S_IFMT^unix.S_ISVTX, 0)
	}
}

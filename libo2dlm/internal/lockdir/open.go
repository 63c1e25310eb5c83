// SPDX-License-Identifier: Apache-2.0

package lockdir

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// maxJoinAttempts limits how often Open retries when another process removes the directory
// between the mkdir and the open.
const maxJoinAttempts = 100

// groupAdvice says how a user other than root gets permission to take locks.
const groupAdvice = "to let a user take locks, root sets O2CB_LOCK_GROUP to one of the user's groups " +
	"in /etc/sysconfig/o2cb (without that file, in /etc/default/o2cb), and types: o2cb_ctl load"

// Open opens the domain's directory under mount, and creates it if it is missing. On dlmfs
// the mkdir joins the domain, which takes seconds and cannot be interrupted.
func Open(mount, domain string, singleNode bool) (int, error) {
	root, err := openRoot(mount, singleNode)
	if err != nil {
		return -1, err
	}
	defer unix.Close(root)

	for range maxJoinAttempts {
		fd, err := lockfd.OpenPath(root, domain, unix.O_NOFOLLOW)
		switch err {
		case nil:
			if !singleNode && dlmfs.IsShared(root) {
				// The umask has removed the group's write permission. Only the owner and root can
				// restore it. They try at each join, because a process can be killed during its mkdir.
				_ = unix.Fchmodat(root, domain, dlmfs.SharedDirMode, 0)
			}
			return fd, nil
		case unix.ENOENT:
		case unix.ENOTDIR, unix.ELOOP:
			return -1, fmt.Errorf("not a directory: %w", err)
		default:
			if err == unix.EACCES && !singleNode {
				return -1, fmt.Errorf("open: %w; %s", err, groupAdvice)
			}
			return -1, fmt.Errorf("open: %w", err)
		}
		err = dlmfs.Retry(func() error { return unix.Mkdirat(root, domain, domainMode(singleNode)) })
		if err != nil && err != unix.EEXIST {
			return -1, mkdirError(err, singleNode)
		}
	}
	return -1, fmt.Errorf("another process removed the domain %d times while this one joined it: %w", maxJoinAttempts, unix.ENOENT)
}

// domainMode returns the permissions of a new domain directory. On dlmfs they match the C
// library's, so that all users can list the locks. A plain directory is private, because a
// user that can write to it can remove a lock while it is held.
func domainMode(singleNode bool) uint32 {
	if singleNode {
		return 0o700
	}
	return 0o755
}

// openRoot opens the mount point and checks it with checkRoot.
func openRoot(mount string, singleNode bool) (int, error) {
	root, err := lockfd.OpenPath(unix.AT_FDCWD, mount, 0)
	if err != nil {
		if singleNode {
			return -1, fmt.Errorf("open %s: %w", mount, err)
		}
		return -1, fmt.Errorf("open %s: %w; to mount dlmfs type: o2cb_ctl load", mount, err)
	}
	if err := checkRoot(root, mount, singleNode); err != nil {
		unix.Close(root)
		return -1, err
	}
	return root, nil
}

// checkRoot checks that the mount point is a dlmfs or, with singleNode, a safe plain directory.
func checkRoot(root int, mount string, singleNode bool) error {
	magic, err := dlmfs.Type(root)
	if err != nil {
		return fmt.Errorf("statfs %s: %w", mount, err)
	}
	isDLMFS := magic == dlmfs.Magic
	if singleNode && !isDLMFS {
		if _, err := checkOwner(root); err != nil {
			return fmt.Errorf("%s: %w", mount, err)
		}
	}
	switch {
	case isDLMFS && singleNode:
		return fmt.Errorf("%s is %w: other nodes see its locks", mount, lockfd.ErrDLMFS)
	case !isDLMFS && !singleNode:
		return fmt.Errorf("%s is %w (type %#x): no other node would see its locks; to mount one type: o2cb_ctl load",
			mount, lockfd.ErrNotDLMFS, magic)
	}
	return nil
}

// mkdirError explains a failed mkdir. dlmfs also returns EINVAL for an invalid name, but the
// caller has already checked the name.
func mkdirError(err error, singleNode bool) error {
	switch {
	case singleNode:
		return fmt.Errorf("mkdir: %w", err)
	case err == unix.EINVAL:
		return fmt.Errorf("mkdir: %w: %w; type: o2cb_ctl online, and if that does not start one: "+
			"o2cb_ctl heartbeat start DEVICE", err, lockfd.ErrOffline)
	case err == unix.EACCES || err == unix.EPERM:
		return fmt.Errorf("mkdir: %w: joining a domain needs write permission in the mount point; %s", err, groupAdvice)
	case err == unix.ENOTCONN:
		return fmt.Errorf("mkdir: %w: a node that is alive cannot be reached over the cluster's network "+
			"or, with the stack pcmk, dlm_controld does not run", err)
	}
	return fmt.Errorf("mkdir: %w", err)
}

// checkPermissions refuses a directory in which another user can remove or replace files. That
// is one that another user owns, or a world-writable one without the sticky bit. shared reports
// whether the directory is world-writable. euid is the caller's effective user ID.
func checkPermissions(dir unix.Stat_t, euid int) (shared bool, err error) {
	const worldWritable = 0o002
	shared = dir.Mode&worldWritable != 0
	switch {
	case !trustedOwner(dir, euid):
		return shared, fmt.Errorf("the directory belongs to user %d: %w; use another directory, for example one under /run", dir.Uid, lockfd.ErrUnsafe)
	case shared && dir.Mode&unix.S_ISVTX == 0:
		return shared, fmt.Errorf("the directory has mode %04o: %w; chmod o-w it, or set the sticky bit", dir.Mode&0o7777, lockfd.ErrUnsafe)
	}
	return shared, nil
}

// trustedOwner reports whether a file belongs to root or to the user euid.
func trustedOwner(file unix.Stat_t, euid int) bool { return file.Uid == 0 || int(file.Uid) == euid }

// checkOwner calls checkPermissions for an open directory.
func checkOwner(fd int) (shared bool, err error) {
	var st unix.Stat_t
	if err := dlmfs.Retry(func() error { return unix.Fstat(fd, &st) }); err != nil {
		return false, fmt.Errorf("fstat: %w", err)
	}
	return checkPermissions(st, os.Geteuid())
}

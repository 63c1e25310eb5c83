// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/settings"
)

// This file applies the setting O2CB_LOCK_GROUP, which names a group whose
// members may use cluster locks. With a group, dlmfs is shared. Without one it
// is private to root. The same group and modes apply to the claim files, which
// package dlmfs keeps in dlmfs.ClaimDir, outside of dlmfs itself.

// sharedMountMode is dlmfsMode with O2CB_LOCK_GROUP: the group can also enter and create domains.
// The sticky bit keeps a member from removing another user's domain.
const sharedMountMode = unix.S_ISGID | unix.S_ISVTX | 0o774

// applyLockGroup gives the lock domains to the group of O2CB_LOCK_GROUP, or takes them back. A failure
// is only reported, because the cluster and its volumes must start without it.
func (l *loading) applyLockGroup() error {
	mount, err := l.DLMFS()
	if err != nil {
		return nil // a preview, in which dlmfs is not mounted yet
	}
	set, _, _, err := settings.LoadMachine(l.root)
	if err != nil {
		return nil // the commands that need the settings report it
	}
	if err := l.setLockGroup(mount, set.LockGroup); err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		if errors.Is(err, unix.EPERM) {
			reason += "; type: o2cb_ctl load"
		}
		l.done.addNew(Skip, fmt.Sprintf("%s=%s: %s", settings.LockGroup, set.LockGroup, reason))
	}
	return nil
}

// setLockGroup shares the domains with a group. An empty or unknown group ends the sharing.
func (l *loading) setLockGroup(mount, group string) error {
	var st unix.Stat_t
	if err := unix.Stat(mount, &st); err != nil {
		return &fs.PathError{Op: "stat", Path: mount, Err: err}
	}
	mountShared := st.Mode&0o7777 == sharedMountMode // any other mode is the administrator's own
	gid, lookupErr := dlmfs.GroupID(l.path("etc/group"), group)
	if group == "" || lookupErr != nil {
		return errors.Join(lookupErr, l.makeLocksPrivate(mount, mountShared))
	}
	already := mountShared && int(st.Gid) == gid
	if l.preview {
		l.done.add(SetLockGroup, group, already)
		return nil
	}
	recordsErr := l.shareRecords(gid)
	if err := l.shareDomains(mount, gid); err != nil {
		return errors.Join(err, recordsErr)
	}
	l.done.add(SetLockGroup, group, already)
	return recordsErr
}

// shareDomains gives dlmfs and the claim files to a group. The mount comes last, so that it does not count as shared
// after a failure.
func (l *loading) shareDomains(mount string, gid int) error {
	if err := l.setDomainAccess(mount, gid, dlmfs.SharedDirMode, dlmfs.SharedFileMode); err != nil {
		return err
	}
	return setAccess(mount, gid, sharedMountMode)
}

// makeLocksPrivate takes back all that an earlier lock group has had. mountShared says that dlmfs still has the mode
// for such a group.
func (l *loading) makeLocksPrivate(mount string, mountShared bool) error {
	var recordsErr error
	if !l.preview {
		recordsErr = l.makeRecordsPrivate()
	}
	if !mountShared && !l.claimsShared() {
		return recordsErr // all domains are private already
	}
	if !l.preview {
		if err := l.makeDomainsPrivate(mount, mountShared); err != nil {
			return errors.Join(err, recordsErr)
		}
	}
	l.done.addNew(SetLockGroup, "root")
	return recordsErr
}

// makeDomainsPrivate gives the claim files back to root, and also dlmfs if that is shared.
func (l *loading) makeDomainsPrivate(mount string, mountShared bool) error {
	const rootGID, dirMode, fileMode = 0, 0o755, 0o600
	if !mountShared {
		// The claim files outlast an unmount of dlmfs, so they can be shared while the mount is not.
		return setDirAccess(l.path(dlmfs.ClaimDir), rootGID, dirMode, fileMode)
	}
	mountErr := setAccess(mount, rootGID, dlmfsMode)
	return errors.Join(mountErr, l.setDomainAccess(mount, rootGID, dirMode, fileMode))
}

// shareRecords creates the directory in which lock --once keeps its records across reboots, and shares it with a
// group. It changes no file in it: a member can move any file of that file system there.
func (l *loading) shareRecords(gid int) error {
	dir := l.path(dlmfs.RecordDir)
	if dlmfs.MakeRecordDir(dir) != nil {
		return nil // /var is read-only or not mounted yet, and the locks work without it
	}
	return setAccess(dir, gid, dlmfs.SharedRecordDirMode)
}

// makeRecordsPrivate is like shareRecords, but takes the directory back from a group.
func (l *loading) makeRecordsPrivate() error {
	dir := l.path(dlmfs.RecordDir)
	if dlmfs.MakeRecordDir(dir) != nil {
		return nil // as in shareRecords
	}
	// The directory outlasts a reboot, so the mode of dlmfs does not show whether it is shared.
	var st unix.Stat_t
	if unix.Lstat(dir, &st) != nil || st.Mode&0o7777 != dlmfs.SharedRecordDirMode {
		return nil // any other mode is private, or the administrator's own
	}
	return setAccess(dir, os.Getegid(), dlmfs.PrivateRecordDirMode)
}

// closeToUsers is the verb of closeDLMFS. The object is the mount point.
const closeToUsers Verb = "keep other users out of"

// closeDLMFS gives dlmfsMode to a dlmfs that fstab or the C tools have mounted. With the kernel's mode, each user can
// enter a domain, and so block its locks.
func (l *loading) closeDLMFS() error {
	const kernelMode = 0o755
	mount, err := l.DLMFS()
	if err != nil {
		return nil // a preview, in which dlmfs is not mounted yet
	}
	var st unix.Stat_t
	if unix.Stat(mount, &st) != nil || st.Mode&0o7777 != kernelMode {
		return nil // any other mode is ours, or the administrator's own
	}
	// The administrator may have given a domain to a user by hand. That user's programs would lose their locks.
	domains, _ := smallfile.Directories(mount)
	for _, name := range domains {
		var domain unix.Stat_t
		if unix.Stat(filepath.Join(mount, name), &domain) != nil {
			continue // the node has left it since
		}
		if domain.Uid != st.Uid || domain.Gid != st.Gid || domain.Mode&0o022 != 0 {
			return nil
		}
	}
	if !l.preview {
		if err := os.Chmod(mount, dlmfsMode); err != nil {
			l.done.addNew(Skip, err.Error())
			return nil
		}
	}
	l.done.addNew(closeToUsers, mount)
	return nil
}

// claimsShared reports whether the directory of the claim files has the mode that a lock group gives it.
func (l *loading) claimsShared() bool {
	var st unix.Stat_t
	return unix.Lstat(l.path(dlmfs.ClaimDir), &st) == nil && st.Mode&0o7777 == dlmfs.SharedDirMode
}

// setDomainAccess sets the group and the modes of all domains, their locks and their claim files.
func (l *loading) setDomainAccess(mount string, gid int, dirMode, fileMode uint32) error {
	claims := l.path(dlmfs.ClaimDir)
	for _, dir := range []string{filepath.Dir(claims), claims} {
		if _, err := smallfile.MakeDirectory(dir); err != nil {
			return err
		}
	}
	domains, err := smallfile.Directories(mount)
	dirs, errs := []string{claims}, []error{err}
	for _, domain := range domains {
		dirs = append(dirs, filepath.Join(mount, domain))
	}
	for _, dir := range dirs {
		errs = append(errs, setDirAccess(dir, gid, dirMode, fileMode))
	}
	return errors.Join(errs...)
}

// setDirAccess sets the group and the modes of a directory and of its regular files.
func setDirAccess(dir string, gid int, dirMode, fileMode uint32) error {
	errs := []error{setAccess(dir, gid, dirMode)}
	files, _ := os.ReadDir(dir) // the node may have left the domain since
	for _, f := range files {
		if f.Type().IsRegular() {
			errs = append(errs, setAccess(filepath.Join(dir, f.Name()), gid, fileMode))
		}
	}
	return errors.Join(errs...)
}

// setAccess sets the group and the mode of a file, if it exists. If either has to change, root also
// becomes the owner, so that a user of an earlier group keeps nothing. It follows no link, because
// users can write to the directory. O_PATH does not request a lock.
func setAccess(path string, gid int, mode uint32) error {
	const op = "change the group and mode of"
	fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err == unix.ENOENT {
		return nil
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	defer unix.Close(fd)

	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return os.NewSyscallError("fstat", err)
	}
	kind := st.Mode & unix.S_IFMT
	isFileWithOneName := kind == unix.S_IFREG && st.Nlink <= 1
	if kind != unix.S_IFDIR && !isFileWithOneName {
		// With a symbolic or hard link, a user could have root give away a file elsewhere.
		return nil
	}
	if int(st.Gid) == gid && st.Mode&0o7777 == mode {
		return nil
	}

	if err := unix.Fchownat(fd, "", os.Geteuid(), gid, unix.AT_EMPTY_PATH); err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	// fchmod(2) does not accept a descriptor with O_PATH.
	if err := unix.Chmod("/proc/self/fd/"+strconv.Itoa(fd), mode); err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}

// SPDX-License-Identifier: Apache-2.0

// Package superblock shortens the replay of a dead node's journal by up to 12 seconds.
//
// A replay needs two cluster locks: first the lock of the volume's superblock, and then the lock of the dead node's
// journal. The node that last mounted or recovered the volume still caches the superblock's lock exclusively. That
// node therefore requests the journal's lock at once, before the lock manager has recovered. The kernel lets such a
// request for a new lock sleep for 12 seconds (docs/kernel-faults.md, fault 13). A node without the exclusive lock
// waits for the superblock's lock instead, and that wait ends with the lock manager's recovery.
//
// [Demote] makes sure that no node has the exclusive lock. It requests the superblock's lock in shared mode through
// dlmfs, the kernel's file system for cluster locks, and releases it at once. The node that caches the lock then
// converts it down. That is an ordinary request, and it changes nothing on the disk.
package superblock

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
	"github.com/o2cb-go/o2cb/libo2cb/internal/kept"
)

// lockName is the name of the superblock's lock: type S, block 2, generation 0. See ocfs2_build_lock_name
// in fs/ocfs2/dlmglue.c.
const lockName = "S000000000000000000000200000000"

const (
	jobName   = "o2cb-superblock" // the name under which this program runs again as the child process
	dlmfsType = "ocfs2_dlmfs"
)

// Mount is one mount of a volume on this node.
type Mount struct {
	UUID   string // the volume's UUID, which is also the name of its lock domain
	Folder string // the mount's directory in sysfs
	Inode  uint64 // the inode of that directory, which the kernel removes when the unmount begins
	Global bool   // the heartbeat is global, so an unmount does not stop it
}

// exists reports whether the volume is still mounted. A later mount of the same volume has another inode.
func (m Mount) exists() bool {
	info, err := os.Stat(m.Folder)
	return err == nil && uint64(info.Sys().(*syscall.Stat_t).Ino) == m.Inode
}

// Demote waits until no node caches the lock of a volume's superblock exclusively, or until the
// mount has ended. It blocks while a node is dying, and cannot be cancelled. A child process
// therefore makes the request, so that the caller can still exit.
//
// The error is errors.ErrUnsupported before Linux 5.2, and if the module of dlmfs is not loaded.
func Demote(m Mount) error {
	if !procfs.New("/").Knows(dlmfsType) { // fsopen would load the module
		return fmt.Errorf("%w: the module %s is not loaded; to load it: o2cb_ctl load",
			errors.ErrUnsupported, dlmfsType)
	}
	child := reexec.Command(jobName, m.UUID, m.Folder, strconv.FormatUint(m.Inode, 10), strconv.FormatBool(m.Global))
	child.Dir = "/"
	_, err := reexec.Ask[struct{}](context.Background(), child, kinds)
	return err
}

// kinds are the errors that errors.Is still recognizes after they have passed from the child to the parent.
var kinds = []error{errors.ErrUnsupported}

// init makes this program run demote if it is started as the child process.
func init() {
	reexec.Serve(jobName, kinds, func(args []string) (none struct{}, err error) {
		if len(args) != 4 {
			return none, errors.New("only the service o2cb-fence calls this program")
		}
		inode, err := strconv.ParseUint(args[2], 10, 64)
		if err != nil {
			return none, err
		}
		return none, demote(Mount{UUID: args[0], Folder: args[1], Inode: inode, Global: args[3] == "true"})
	})
}

// workerTime is how long the kernel's worker may need to finish with a lock that another node has asked for.
// An unmount of dlmfs before that panics the node (docs/kernel-faults.md, fault 5).
const workerTime = 200 * time.Millisecond

// demote is Demote in the child process.
func demote(m Mount) error {
	if !m.Global {
		release, err := holdHeartbeat(m.UUID)
		if err != nil {
			// If the volume was unmounted in the meantime, there is nothing to do.
			if !m.exists() {
				return nil
			}
			return err
		}
		defer release()
	}
	root, err := privateDLMFS()
	if err != nil {
		return err
	}
	defer unix.Close(root)
	if !m.exists() {
		return nil
	}
	// The mount has joined the domain, so this only adds a reference.
	if err := dlmfs.Retry(func() error { return unix.Mkdirat(root, m.UUID, 0o700) }); err != nil {
		return fmt.Errorf("join the lock domain %s: %w", m.UUID, err)
	}
	// This runs before the deferred close of root, which unmounts the dlmfs.
	defer time.Sleep(workerTime)
	err = request(root, m.UUID+"/"+lockName)
	return errors.Join(err, os.NewSyscallError("rmdir", unix.Unlinkat(root, m.UUID, unix.AT_REMOVEDIR)))
}

// request takes a lock in shared mode, releases it, and removes its file.
func request(root int, path string) error {
	name, err := unix.BytePtrFromString(path)
	if err != nil {
		return err
	}
	fd, _, err := dlmfs.Take(root, name, unix.O_RDONLY)
	if err == nil {
		err = dlmfs.Close(fd)
	}
	if err = errors.Join(err, dlmfs.Retry(func() error { return unix.Unlinkat(root, path, 0) })); err != nil {
		return fmt.Errorf("lock %s: %w", path, err)
	}
	return nil
}

// privateDLMFS returns a descriptor of the root of a new dlmfs that has no mount point. That has three advantages
// over /dlm:
//   - The domain's folder disappears with this process, even if the process is killed.
//   - The folder cannot collide with the one that fsck.ocfs2 and tunefs.ocfs2 make.
//   - A join that waits does not block the readers of /dlm.
func privateDLMFS() (root int, err error) {
	config, err := unix.Fsopen(dlmfsType, unix.FSOPEN_CLOEXEC)
	if err == unix.ENOSYS {
		return -1, fmt.Errorf("%w: it needs Linux 5.2 or later", errors.ErrUnsupported)
	}
	if err == nil {
		defer unix.Close(config)
		err = unix.FsconfigCreate(config)
	}
	if err == nil {
		root, err = unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	}
	if err != nil {
		return -1, fmt.Errorf("mount a private dlmfs: %w", err)
	}
	return root, nil
}

// mutexLimit is how long holdHeartbeat waits for a process that starts or stops the region.
const mutexLimit = time.Minute

// holdHeartbeat keeps a local heartbeat from being stopped, until release is called or this process ends.
//
// An unmount stops the heartbeat even if dlmfs still has the volume's domain. The other nodes would then
// evict this one, which could never leave the domain. But ocfs2_hb_ctl, ours and that of ocfs2-tools, first
// takes the region's mutex (see reference.go in package heartbeat), and umount waits for it. A descriptor of
// the mount would make umount fail instead.
func holdHeartbeat(region string) (release func(), err error) {
	const mutex = 0 // the number of the mutex within the region's set of semaphores
	id, err := semaphore.Find(kept.SetKey(region))
	trusted := false
	if err == nil {
		trusted, err = semaphore.Trusted(id)
	}
	if err == nil && !trusted {
		err = errors.New("another user can change them")
	}
	if err == nil {
		// Take the mutex: wait until it is 0, and add 1 in the same atomic operation.
		err = semaphore.Do(id, mutexLimit,
			semaphore.Change{Number: mutex, By: 0, Flags: semaphore.Undo},
			semaphore.Change{Number: mutex, By: 1, Flags: semaphore.Undo})
	}
	if err != nil {
		return nil, fmt.Errorf("the semaphores of heartbeat region %s: %w", region, err)
	}
	return func() {
		// If this fails, the kernel releases the mutex when the process exits.
		_ = semaphore.Do(id, mutexLimit, semaphore.Change{Number: mutex, By: -1, Flags: semaphore.Undo})
	}, nil
}

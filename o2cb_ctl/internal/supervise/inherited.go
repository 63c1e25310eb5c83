// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"errors"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Inherited returns the descriptors that this process has from its caller, including the standard streams.
// They differ from those that Go has opened, which are closed on exec.
func Inherited() ([]int, error) {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return nil, err
	}
	var inherited []int
	for _, e := range entries {
		fd, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err == nil && flags&unix.FD_CLOEXEC == 0 {
			inherited = append(inherited, fd)
		}
	}
	return inherited, nil
}

// RefreshAppends makes the kernel read the current size of each inherited file that is open for appending.
//
// OCFS2 appends at the size that this node has last seen. The shell opens ">>log" before the wait for the lock.
// Without a refresh after the grant, the command would overwrite what the previous holder has appended.
//
// It waits while the volume recovers a dead node, as the write would.
func RefreshAppends() {
	inherited, err := Inherited()
	if err != nil {
		inherited = []int{unix.Stdout, unix.Stderr}
	}
	for _, fd := range inherited {
		refreshAppend(fd)
	}
}

// AppendsToVolume reports whether out is a file on OCFS2 that is open for appending. A write to such a file is only
// safe under an exclusive lock: even after a refresh, another node can append before the write.
func AppendsToVolume(out io.Writer) (is bool) {
	file, isFile := out.(*os.File)
	if !isFile {
		return false
	}
	// File.Fd could make the descriptor blocking, also for other processes.
	raw, err := file.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) {
		var fs unix.Statfs_t
		is = appends(int(fd)) && unix.Fstatfs(int(fd), &fs) == nil && fs.Type == unix.OCFS2_SUPER_MAGIC
	})
	return is
}

func appends(fd int) bool {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	return err == nil && flags&unix.O_APPEND != 0
}

// refreshAppend ignores errors. If the file is unusable, the write reports that.
func refreshAppend(fd int) {
	if !appends(fd) {
		return
	}
	// OCFS2 refreshes the size in spite of AT_STATX_DONT_SYNC. NFS obeys that flag, and so does not wait for its server.
	// The call has no effect on a terminal or a pipe.
	err := unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_SIZE, new(unix.Statx_t))
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		// The seccomp filter of an older container runtime denies statx.
		_ = unix.Fstat(fd, new(unix.Stat_t))
	}
}

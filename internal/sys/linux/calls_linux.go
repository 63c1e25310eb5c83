// SPDX-License-Identifier: Apache-2.0

package linux

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// The constants of package unix.
const (
	CLOCK_BOOTTIME        = unix.CLOCK_BOOTTIME
	CLONE_FILES           = unix.CLONE_FILES
	CLONE_FS              = unix.CLONE_FS
	F_OFD_GETLK           = unix.F_OFD_GETLK
	F_OFD_SETLK           = unix.F_OFD_SETLK
	F_OFD_SETLKW          = unix.F_OFD_SETLKW
	F_SETLEASE            = unix.F_SETLEASE
	MFD_CLOEXEC           = unix.MFD_CLOEXEC
	MSG_CMSG_CLOEXEC      = unix.MSG_CMSG_CLOEXEC
	O_PATH                = unix.O_PATH
	SOCK_CLOEXEC          = unix.SOCK_CLOEXEC
	STATX_ATTR_APPEND     = unix.STATX_ATTR_APPEND
	STATX_ATTR_IMMUTABLE  = unix.STATX_ATTR_IMMUTABLE
	STATX_ATTR_MOUNT_ROOT = unix.STATX_ATTR_MOUNT_ROOT
	SYS_CLOSE_RANGE       = unix.SYS_CLOSE_RANGE
	SYS_PPOLL             = unix.SYS_PPOLL
	SYS_UTIMENSAT         = unix.SYS_UTIMENSAT
)

// Gettid calls gettid(2).
func Gettid() int { return unix.Gettid() }

// MemfdCreate calls memfd_create(2).
func MemfdCreate(name string, flags int) (int, error) { return unix.MemfdCreate(name, flags) }

// Mknodat calls mknodat(2).
func Mknodat(dir int, name string, mode uint32, dev int) error {
	return unix.Mknodat(dir, name, mode, dev)
}

// Tgkill calls tgkill(2).
func Tgkill(pid, tid int, signal unix.Signal) error { return unix.Tgkill(pid, tid, signal) }

// Unshare calls unshare(2).
func Unshare(flags int) error { return unix.Unshare(flags) }

// Attributes returns the STATX_ATTR flags of a file.
func Attributes(path string) (uint64, error) {
	var st unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, 0, &st)
	return st.Attributes, err
}

// Ticker returns a file that has eight bytes to read after each interval. See timerfd_create(2).
func Ticker(interval time.Duration) (*os.File, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return nil, err
	}
	period := unix.NsecToTimespec(int64(interval))
	if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Interval: period, Value: period}, nil); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), "timerfd"), nil
}

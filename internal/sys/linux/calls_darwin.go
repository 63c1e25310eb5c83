// SPDX-License-Identifier: Apache-2.0

package linux

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// These are no commands of fcntl(2), so it fails.
const (
	F_OFD_GETLK = -1 - iota
	F_OFD_SETLK
	F_OFD_SETLKW
	F_SETLEASE
)

// These never reach the kernel, because libo2dlm.Join or a function below fails first.
const (
	CLOCK_BOOTTIME = 0
	CLONE_FILES
	CLONE_FS
	MFD_CLOEXEC
	MSG_CMSG_CLOEXEC
	O_PATH
	SOCK_CLOEXEC
	STATX_ATTR_APPEND
	STATX_ATTR_IMMUTABLE
	STATX_ATTR_MOUNT_ROOT
	SYS_CLOSE_RANGE
	SYS_PPOLL
	SYS_UTIMENSAT
)

// Gettid is not supported.
func Gettid() int { return 0 }

// MemfdCreate is not supported.
func MemfdCreate(name string, flags int) (int, error) { return -1, errors.ErrUnsupported }

// Mknodat is not supported.
func Mknodat(dir int, name string, mode uint32, dev int) error { return errors.ErrUnsupported }

// Tgkill is not supported.
func Tgkill(pid, tid int, signal unix.Signal) error { return errors.ErrUnsupported }

// Unshare is not supported.
func Unshare(flags int) error { return errors.ErrUnsupported }

// Attributes is not supported.
func Attributes(path string) (uint64, error) { return 0, errors.ErrUnsupported }

// Ticker is not supported.
func Ticker(interval time.Duration) (*os.File, error) { return nil, errors.ErrUnsupported }

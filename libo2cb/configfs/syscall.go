// SPDX-License-Identifier: Apache-2.0

package configfs

import (
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The system calls in this file bypass Go's scheduler. After about 20 µs in an ordinary call, the
// runtime hands the processor to another thread. Reading a large cluster takes thousands of short
// calls, and on one processor these handoffs cost as much as the calls.
//
// No other goroutine can use the processor during a raw call. So do not use one for anything that
// may block: mkdir, rmdir, or the write that starts a heartbeat.

// rawOpen is openat2(2).
func rawOpen(fd int, rel string, how *unix.OpenHow) (int, error) {
	if strings.IndexByte(rel, 0) >= 0 {
		return -1, unix.EINVAL
	}
	var short [128]byte // on the stack, unlike the copy of unix.BytePtrFromString
	path := append(append(short[:0], rel...), 0)
	opened, _, errno := unix.RawSyscall6(unix.SYS_OPENAT2, uintptr(fd), uintptr(unsafe.Pointer(&path[0])),
		uintptr(unsafe.Pointer(how)), unsafe.Sizeof(*how), 0, 0)
	if errno != 0 {
		return -1, errno
	}
	return int(opened), nil
}

// rawPread is pread(2) from the start of a file. buf must not be empty.
func rawPread(fd int, buf []byte) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_PREAD64,
		uintptr(fd), uintptr(unsafe.Pointer(&buf[0])), uintptr(len(buf)), 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// rawWrite is write(2). data must not be empty.
func rawWrite(fd int, data []byte) (int, error) {
	n, _, errno := unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// rawClose is close(2). It ignores errors, because the kernel has already applied any write.
func rawClose(fd int) {
	_, _, _ = unix.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0)
}

// closeAll closes descriptors with one close_range(2) (Linux 5.9) for each run of consecutive
// numbers. There is usually only one run.
func closeAll(fds []int) {
	for len(fds) > 0 {
		run := 1
		for run < len(fds) && fds[run] == fds[0]+run {
			run++
		}
		_, _, errno := unix.RawSyscall(unix.SYS_CLOSE_RANGE, uintptr(fds[0]), uintptr(fds[run-1]), 0)
		if errno != 0 { // an older kernel, or a filter that does not know the call
			for _, fd := range fds[:run] {
				rawClose(fd)
			}
		}
		fds = fds[run:]
	}
}

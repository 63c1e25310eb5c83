// SPDX-License-Identifier: Apache-2.0

package commit

import (
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// watchdog is a timer of the kernel that sends SIGKILL to this process. Unlike a timer of Go, it also ends a process
// that is stopped or frozen. See timer_create(2).
type watchdog struct {
	id    int32
	limit time.Duration
}

func startWatchdog(limit time.Duration) (watchdog, error) {
	// This is struct sigevent. The value 0 of notify is SIGEV_SIGNAL.
	event := struct {
		value          uintptr
		signal, notify int32
		_              [56]byte
	}{signal: int32(unix.SIGKILL)}
	w := watchdog{limit: limit}
	_, _, errno := unix.Syscall(unix.SYS_TIMER_CREATE, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&w.id)))
	if errno != 0 {
		return w, os.NewSyscallError("timer_create", errno)
	}
	return w, w.reset()
}

// reset lets the process live for the limit from now.
func (w watchdog) reset() error {
	expiry := unix.ItimerSpec{Value: unix.NsecToTimespec(w.limit.Nanoseconds())}
	_, _, errno := unix.Syscall6(unix.SYS_TIMER_SETTIME, uintptr(w.id), 0, uintptr(unsafe.Pointer(&expiry)), 0, 0, 0)
	if errno != 0 {
		return os.NewSyscallError("timer_settime", errno)
	}
	return nil
}

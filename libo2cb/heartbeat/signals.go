// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file keeps signals away from the thread that waits for the kernel to start a heartbeat region.
//
// Any signal to that thread makes the wait (o2hb_region_dev_store) fail with EIO, and Go's runtime sends SIGURG and
// SIGPROF at any time. That failure is dangerous. The kernel's heartbeat thread exits up to two seconds later, but the
// region keeps a pointer to it, and removing the region can then crash the kernel (seen on Linux 6.1).
// The C program ocfs2_hb_ctl blocks signals too.

import (
	"math/bits"
	"runtime"

	"golang.org/x/sys/unix"
)

// withoutSignals runs fn on a dedicated thread that blocks signals. The returned channel gets the result.
func withoutSignals(fn func() error) <-chan error {
	result := make(chan error, 1)
	go func() {
		// A signal mask belongs to a thread, so the goroutine must not move to another one.
		runtime.LockOSThread()
		blocked := blockedSignals()
		var previous unix.Sigset_t
		if err := unix.PthreadSigmask(unix.SIG_SETMASK, &blocked, &previous); err != nil {
			result <- err
			return
		}

		err := fn()

		// If the mask cannot be restored, the thread stays locked. It then exits with this goroutine, and runs no other.
		if unix.PthreadSigmask(unix.SIG_SETMASK, &previous, nil) == nil {
			runtime.UnlockOSThread()
		}
		result <- err
	}()
	return result
}

// blockedSignals returns all signals except those that every thread must receive.
func blockedSignals() unix.Sigset_t {
	required := []unix.Signal{
		// These report a fault in the thread's own code.
		unix.SIGSEGV, unix.SIGBUS, unix.SIGFPE, unix.SIGILL, unix.SIGTRAP,
		// The C library and Go's runtime send these to all threads, and wait for each.
		32, 33, 34,
	}

	// Set all bits, and then clear those of the required signals. Signal 1 has bit 0.
	var mask unix.Sigset_t
	for i := range mask.Val {
		mask.Val[i] = ^mask.Val[i]
	}
	for _, signal := range required {
		bit := int(signal) - 1
		mask.Val[bit/bits.UintSize] &^= 1 << (bit % bits.UintSize)
	}
	return mask
}

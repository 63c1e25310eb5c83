// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"math/bits"
	"runtime"

	"golang.org/x/sys/unix"
)

// withoutSignals runs fn on a dedicated thread that blocks signals.
//
// Any signal to the thread makes the kernel's wait for a steady region (o2hb_region_dev_store) fail with EIO, and Go's
// runtime sends SIGURG and SIGPROF at any time. That failure is dangerous: the heartbeat thread exits up to two seconds
// later, the region keeps a pointer to it, and removing the region can then crash the kernel (seen on 6.1).
// The C program ocfs2_hb_ctl blocks signals too.
//
// The signals for faults in fn stay unblocked. So do signals 32 to 34, because the C library and Go's runtime send them
// to all threads and wait for each.
func withoutSignals(fn func() error) <-chan error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		blocked, old := blockedSignals(), unix.Sigset_t{}
		if err := unix.PthreadSigmask(unix.SIG_SETMASK, &blocked, &old); err != nil {
			result <- err
			return
		}
		err := fn()
		if unix.PthreadSigmask(unix.SIG_SETMASK, &old, nil) == nil {
			runtime.UnlockOSThread()
		} // otherwise the thread stays locked, and exits with this goroutine
		result <- err
	}()
	return result
}

// blockedSignals returns all signals except those that every thread must receive.
func blockedSignals() unix.Sigset_t {
	var mask unix.Sigset_t
	for i := range mask.Val {
		mask.Val[i] = ^mask.Val[i]
	}
	for _, signal := range []unix.Signal{unix.SIGSEGV, unix.SIGBUS, unix.SIGFPE, unix.SIGILL, unix.SIGTRAP, 32, 33, 34} {
		bit := int(signal) - 1
		mask.Val[bit/bits.UintSize] &^= 1 << (bit % bits.UintSize)
	}
	return mask
}

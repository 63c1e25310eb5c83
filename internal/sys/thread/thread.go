// SPDX-License-Identifier: Apache-2.0

// Package thread runs a function on a dedicated thread. The function may change that thread permanently, as with
// setns(2) and unshare(2), because the thread ends when the function returns.
package thread

import (
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

// Go starts run on a new thread. That is never the main thread, which cannot end, and whose
// namespaces and descriptors /proc/self shows as the process's own.
func Go(run func()) {
	go func() {
		runtime.LockOSThread()
		if linux.Gettid() != unix.Getpid() {
			run() // the goroutine ends while it is locked, so Go ends the thread too
			return
		}
		// While this goroutine occupies the main thread, the next one gets another.
		defer runtime.UnlockOSThread()
		locked := make(chan struct{})
		Go(func() { close(locked); run() })
		<-locked
	}()
}

// Do is like [Go], and waits for the result.
func Do(do func() error) error {
	result := make(chan error, 1)
	Go(func() { result <- do() })
	return <-result
}

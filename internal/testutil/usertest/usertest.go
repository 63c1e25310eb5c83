// SPDX-License-Identifier: Apache-2.0

// Package usertest lets a test that runs as root play an ordinary user.
package usertest

import (
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// Nobody is the ID of the user and of its group.
const Nobody = 65534

// Dir returns a new folder that all users can read. It skips the test if that does not run as root.
func Dir(t testing.TB) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can be another user")
	}
	dir, err := os.MkdirTemp("/tmp", "usertest") // the user may be unable to enter TMPDIR
	if err == nil {
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// Open opens a file for reading with the rights of Nobody, until the test ends.
func Open(t testing.TB, path string) (f *os.File, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer func() { _, _ = unix.Setfsuid(0), unix.Setfsgid(os.Getegid()) }()
		// Unlike setuid(2), these calls change only this thread. Setfsuid also drops its capabilities over files.
		_, _ = unix.Setfsgid(Nobody), unix.Setfsuid(Nobody)
		f, err = os.Open(path)
	}()
	if <-done; err == nil {
		t.Cleanup(func() { _ = f.Close() })
	}
	return f, err
}

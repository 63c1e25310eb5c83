// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
)

func TestDaemonExited(t *testing.T) {
	const other, unusedPID = "pid:[1]", 1 << 30
	path := filepath.Join(t.TempDir(), "lock")
	if DaemonExited(unusedPID, other, path) {
		t.Error("a lock that cannot be opened proves an exit")
	}
	lock, err := lockfile.Take(func() (*os.File, error) { return lockfile.Open(path) }, lockfile.LockSole)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if DaemonExited(unusedPID, other, path) || DaemonExited(os.Getpid(), PIDNamespace(), path) {
		t.Error("a running daemon has exited")
	}
	if !DaemonExited(unusedPID, PIDNamespace(), path) {
		t.Error("the lock of a new daemon keeps the old one alive")
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_UN); err != nil || !DaemonExited(os.Getpid(), other, path) {
		t.Errorf("an unrelated process counts as the daemon: %v", err)
	}
}

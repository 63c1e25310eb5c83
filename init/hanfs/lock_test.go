// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/usertest"
)

// TestLockOfTheShellScript: the script's lock counts, and that of a user who has its file open does not.
func TestLockOfTheShellScript(t *testing.T) {
	t.Parallel()
	path := filepath.Join(usertest.Dir(t), ".home")
	script, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err := errors.Join(err, script.Chmod(0o644), unix.Flock(int(script.Fd()), unix.LOCK_EX)); err != nil {
		t.Fatal(err)
	}
	users, err := usertest.Open(t, path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := lock(path, 0); err == nil {
		t.Error("hanfs runs beside the script")
	}
	if err := errors.Join(script.Close(), unix.Flock(int(users.Fd()), unix.LOCK_EX)); err != nil {
		t.Fatal(err)
	}
	held, err := lock(path, 0)
	if err != nil {
		t.Fatalf("while a user has the lock: %v", err)
	}
	defer held.Close()
	if _, err := usertest.Open(t, path); err == nil {
		t.Error("a user can open the new file")
	}
}

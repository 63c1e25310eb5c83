// SPDX-License-Identifier: Apache-2.0

package lockfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A user who has the file of root's open keeps his lock, and nobody waits for it.
func TestForeignFileIsReplaced(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file away")
	}
	path := filepath.Join(t.TempDir(), "lock")
	users, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		t.Fatal(err)
	}
	defer users.Close()
	if err := users.Chown(65534, 65534); err != nil {
		t.Fatal(err)
	}
	if err := unix.Flock(int(users.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	f, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		t.Errorf("the user's lock is in the way: %v", err)
	}
	if current, err := Current(users); current || err != nil {
		t.Errorf("the user's file is still there: %v", err)
	}
	again, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if current, err := Current(f); !current || err != nil {
		t.Errorf("a second process replaces the first one's file: %v", err)
	}
}

// In a directory of his own a user may keep root out: both edit his configuration.
func TestFileOfTheDirectorysOwnerStays(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file away")
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "lock")
	users, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer users.Close()
	if err := errors.Join(users.Chown(65534, 65534), os.Chown(dir, 65534, 65534)); err != nil {
		t.Fatal(err)
	}
	f, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if current, err := Current(users); !current || err != nil {
		t.Errorf("it was replaced: %v", err)
	}
}

func TestOpenFollowsNoLink(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	if err := os.Symlink("/dev/null", path); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(path); err == nil {
		t.Error("it was opened through the link")
	}
}

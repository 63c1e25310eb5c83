// SPDX-License-Identifier: Apache-2.0

package smallfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// TestWrite: everybody may read a file that was written so, also where the umask says otherwise.
func TestWrite(t *testing.T) {
	defer unix.Umask(unix.Umask(0o077))
	path := filepath.Join(t.TempDir(), "state")
	if text, err := ReadIfThere(path); text != "" || err != nil {
		t.Errorf("before: %q, %v", text, err)
	}
	if err := Set(path, "on"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Set made the file: %v", err)
	}
	if err := Write(path, []byte("off\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := Set(path, "on"); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode() != 0o644 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if text, err := Read(path); text != "on" || err != nil {
		t.Errorf("it has %q, %v", text, err)
	}
}

func TestMakeDirectoryIgnoresTheUmask(t *testing.T) {
	dir := t.TempDir() + "/o2cb"
	defer unix.Umask(unix.Umask(0o077))
	for range 2 {
		if _, err := MakeDirectory(dir); err != nil {
			t.Fatal(err)
		}
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("%+v, %v; want mode 0755", info, err)
	}
}

func TestMakeDirectories(t *testing.T) {
	defer unix.Umask(unix.Umask(0o077))
	old := filepath.Join(t.TempDir(), "old")
	if err := errors.Join(os.Mkdir(old, 0o700), MakeDirectories(old), MakeDirectories(old+"/a/b/")); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]fs.FileMode{old: 0o700, old + "/a": 0o755, old + "/a/b": 0o755} {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: got %v, %v, want mode %v", dir, info, err, want)
		}
	}
	if MakeDirectories(os.DevNull) == nil {
		t.Error("a device counts as a directory")
	}
}

func TestRead(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	if _, err := Read(path); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), path) {
		t.Errorf("a missing file: %v", err)
	}
	if _, err := Read(dir); !errors.Is(err, syscall.EISDIR) {
		t.Errorf("a directory: %v", err)
	}
	for _, size := range []int{0, 1, 4094, 10_000} {
		want := strings.Repeat("x", size)
		if err := os.WriteFile(path, []byte(" "+want+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Read(path); got != want || err != nil {
			t.Errorf("%d bytes: got %d, %v", size, len(got), err)
		}
	}
}

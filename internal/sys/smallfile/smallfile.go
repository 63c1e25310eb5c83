// SPDX-License-Identifier: Apache-2.0

// Package smallfile reads and writes files of a few lines: the kernel's pseudo files, and this
// project's files in /run. Only [Commit] syncs, because files in /run need not survive a reboot.
//
// Do not use it for files that people edit: package textfile preserves their owner and attributes.
package smallfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
)

// BootID is the file below the root directory that identifies this boot. random(4).
const BootID = "proc/sys/kernel/random/boot_id"

// Read returns the text of a file without leading and trailing white space.
//
// It makes four system calls. os.ReadFile makes ten, mostly for Go's poller, and a command may read hundreds of files.
func Read(path string) (string, error) {
	fd, err := patience.Uninterrupted(func() (int, error) { return syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0) })
	if err != nil {
		return "", &fs.PathError{Op: "open", Path: path, Err: err}
	}
	defer syscall.Close(fd)
	var text []byte
	// Some files of /proc/sys return nothing after the first read, so that one must be large enough.
	buffer := make([]byte, 4096)
	for {
		n, err := patience.Uninterrupted(func() (int, error) { return syscall.Read(fd, buffer) })
		if err != nil {
			return strings.TrimSpace(string(text)), &fs.PathError{Op: "read", Path: path, Err: err}
		}
		if n == 0 {
			return strings.TrimSpace(string(text)), nil
		}
		text = append(text, buffer[:n]...)
	}
}

// Exists reports whether os.Stat finds a file. It follows links, and each error counts as a missing file.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// ReadIfThere is like Read, but treats a missing file as empty.
func ReadIfThere(path string) (string, error) {
	text, err := Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return text, err
}

// Set writes a line to an existing file in a single write, as the kernel requires.
func Set(path, value string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value + "\n")
	return errors.Join(err, f.Close())
}

// Write replaces a file atomically, so that no reader sees it half written. The umask does not
// affect the mode.
func Write(path string, text []byte, mode fs.FileMode) error {
	next := path + ".new"
	f, err := os.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|syscall.O_NOFOLLOW, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return errors.Join(os.Chmod(next, mode), os.Rename(next, path))
}

// Commit is like Write, but the old or the new content survives a power cut. It prepares the file under a unique,
// hidden name in the directory scratch. If scratch is "", it prepares the file as path.new.
func Commit(path, scratch string, text []byte, mode fs.FileMode) (err error) {
	var f *os.File
	if scratch == "" {
		f, err = os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC|syscall.O_NOFOLLOW, mode)
	} else {
		f, err = os.CreateTemp(scratch, "."+filepath.Base(path)+".")
	}
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return SyncDirectory(filepath.Dir(path))
}

// SyncDirectory makes a rename or a removal survive a power cut. OCFS2 needs that too, whatever its mount options are.
func SyncDirectory(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Directories lists the directories in a directory, in order.
func Directories(path string) ([]string, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// MakeDirectory makes a directory that all users can read, whatever the umask. It does not change one
// that exists. made is true if this call made it, even if the mode could not be set.
func MakeDirectory(dir string) (made bool, err error) {
	err = os.Mkdir(dir, 0o755)
	if err == nil {
		return true, os.Chmod(dir, 0o755)
	}
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	return false, err
}

// MakeDirectories is like MakeDirectory, but also makes the missing parents.
func MakeDirectories(dir string) error {
	dir = filepath.Clean(dir)
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return os.MkdirAll(dir, 0o755) // fails unless it is a directory
	}
	if err := MakeDirectories(filepath.Dir(dir)); err != nil {
		return err
	}
	_, err := MakeDirectory(dir)
	return err
}

// InMemory returns a file with a text that is on no disk, and vanishes when it is closed.
func InMemory(name string, text []byte) (*os.File, error) {
	fd, err := linux.MemfdCreate(name, linux.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	f := os.NewFile(uintptr(fd), name)
	if _, err = f.WriteAt(text, 0); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

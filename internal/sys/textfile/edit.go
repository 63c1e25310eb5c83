// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/linux"
)

// Edit locks and reads the file at path, which may have up to most bytes, and calls change with its
// content. If the returned text differs, Edit replaces the file. It returns the path with symbolic
// links resolved, or the original path if that fails.
func Edit(ctx context.Context, path string, most int, change func(Snapshot) (string, error)) (string, error) {
	target, err := Resolve(path)
	if err != nil {
		return path, &Error{Op: "read", Path: path, Err: err}
	}
	lock, err := Acquire(ctx, target)
	if err != nil {
		return target, err
	}
	defer lock.Release()
	was, err := Read(target, most)
	if err != nil {
		return target, err
	}
	text, err := change(was)
	if err == nil && text != was.Text {
		err = lock.Replace(was, text)
	}
	return target, err
}

// Rehearse tests whether the file at path can be replaced: the disk must be writable and have free
// space, and nothing may pin the file in place. Call it before work that depends on the
// replacement. It leaves no files. The error is an *Error that names the cause, because the errno
// alone does not distinguish a mount point from a file in use.
func Rehearse(path string) error {
	target, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) {
		target, err = path, nil
	}
	if err != nil {
		return &Error{Op: "write", Path: path, Err: err}
	}
	if err := checkReplaceable(target); err != nil {
		return err
	}
	dir := filepath.Dir(target)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil // Acquire will create it
	}
	temp, err := os.CreateTemp(dir, tempPrefix(target)+"*"+tempSuffix)
	if err != nil {
		return &Error{Op: "write", Path: target, Err: err}
	}
	_, err = temp.Write(make([]byte, os.Getpagesize()))
	if err = errors.Join(err, temp.Close(), os.Remove(temp.Name())); err != nil {
		return &Error{Op: "write", Path: target, Err: err}
	}
	return nil
}

// checkReplaceable returns an error if statx(2) shows an attribute that prevents replacing the
// file.
func checkReplaceable(path string) error {
	dir := filepath.Dir(path)
	for _, obstacle := range []struct {
		path string
		flag uint64
		err  error
		fix  string
	}{
		{path, linux.STATX_ATTR_MOUNT_ROOT, unix.EBUSY,
			"the file itself is a mount point, as is common in containers: edit it where it is mounted from, or mount its directory"},
		{path, linux.STATX_ATTR_IMMUTABLE, unix.EPERM, "the file is immutable: chattr -i " + path},
		{path, linux.STATX_ATTR_APPEND, unix.EPERM, "the file is append-only: chattr -a " + path},
		{dir, linux.STATX_ATTR_IMMUTABLE, unix.EPERM, "its directory is immutable: chattr -i " + dir},
		{dir, linux.STATX_ATTR_APPEND, unix.EPERM, "its directory is append-only: chattr -a " + dir},
	} {
		attributes, err := linux.Attributes(obstacle.path)
		if err != nil {
			continue // a file that is not there, or a kernel before 4.11
		}
		if attributes&obstacle.flag != 0 {
			return &Error{Op: "replace", Path: path, Err: obstacle.err, Mend: obstacle.fix}
		}
	}
	return nil
}

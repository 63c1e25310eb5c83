// SPDX-License-Identifier: Apache-2.0

package textfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// maxLinks is how many symbolic links a path may lead through, as in the kernel (MAXSYMLINKS in include/linux/namei.h).
const maxLinks = 40

// Resolve follows the symbolic links in a path as the kernel does. The result is not a symbolic
// link, and need not exist.
//
// Errors do not include the operation or the path. Resolve fails if a link or directory cannot be
// read, with ENOENT for an empty path, with ELOOP, with ErrNoPath, and with ErrNotRegular for a
// path that can only name a directory or that leads to a pipe.
func Resolve(path string) (string, error) {
	target, err := follow(path)
	if err != nil {
		return "", err
	}
	// A link in /proc can lead to a file although its text names none. Such a file must not be
	// treated as missing, and so as empty.
	info, err := os.Stat(path)
	if err != nil {
		return target, nil
	}
	if _, err := os.Lstat(target); !errors.Is(err, fs.ErrNotExist) {
		return target, nil
	}
	// The kernel finds a file at path, but target does not exist.
	if !info.Mode().IsRegular() {
		return "", fmt.Errorf("%w but %s", ErrNotRegular, kindOf(info.Mode()))
	}
	return "", ErrNoPath
}

// follow resolves symbolic links by their text.
func follow(path string) (string, error) {
	for range maxLinks {
		parent, base := filepath.Split(path)
		switch {
		case path == "":
			return "", syscall.ENOENT
		case base == "" || base == "." || base == "..":
			return "", fmt.Errorf("%w: the path ends in a slash", ErrNotRegular)
		}
		dir, err := followDirectory(parent)
		if err != nil {
			return "", err
		}
		path = filepath.Join(dir, base)
		link, err := os.Readlink(path)
		if err != nil {
			// The path is not a link, or cannot be read. Opening it reports any error.
			return path, nil
		}
		path = link
		if !filepath.IsAbs(link) {
			// Not filepath.Join, which takes "a/.." away even when a is a link.
			path = dir + "/" + link
		}
	}
	return "", syscall.ELOOP
}

// followDirectory resolves the symbolic links in the path of a directory. The directory may be
// missing, unless the path contains "..".
func followDirectory(path string) (string, error) {
	if path == "" {
		return ".", nil
	}
	dir, err := filepath.EvalSymlinks(path)
	if errors.Is(err, fs.ErrNotExist) && !slices.Contains(strings.Split(path, "/"), "..") {
		return filepath.Clean(path), nil
	}
	if err != nil {
		return "", err
	}
	// A link of /proc/PID/root or /proc/PID/cwd can lead into another mount namespace.
	resolved, resolvedErr := os.Stat(dir)
	actual, actualErr := os.Stat(path)
	if resolvedErr == nil && actualErr == nil && !os.SameFile(resolved, actual) {
		return "", ErrNoPath
	}
	return dir, nil
}

// SPDX-License-Identifier: Apache-2.0

// Package rootpath finds the files of a system below its root directory, such as an image. It
// follows symbolic links as the kernel does after chroot(2), so that no link leads to this machine's files.
//
// It does not protect against a process that changes the links at the same time. Do not use it for
// the links in /proc/PID, whose text is not always a path.
package rootpath

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// ErrNoKernel means that an operation needs a kernel, but the root is only a folder or an image.
var ErrNoKernel = errors.New("no kernel runs")

// maxLinks is the limit of filepath.EvalSymlinks. The kernel's is lower.
const maxLinks = 255

// loopSuffix follows the name of a link that leads into a loop. Its NUL makes every system call fail.
const loopSuffix = "\x00 (a loop of symbolic links)"

// Join is like filepath.Join, but applies [Confine] to the result.
func Join(root string, names ...string) string {
	return Confine(root, filepath.Join(root, filepath.Join(names...)))
}

// JoinNoFollow is like Join, but does not follow a link in the last element. Use it to remove a
// file, or to open it with O_NOFOLLOW.
func JoinNoFollow(root, name string) string {
	return filepath.Join(Join(root, filepath.Dir(name)), filepath.Base(name))
}

// Confine returns the path at which this process finds the file that the system at root has at
// path. path includes the root, and need not exist. It is returned unchanged if it does not begin
// with root, or if none of its links would leave the root. An empty root means "/".
//
// For a loop of links, the result cannot be opened.
func Confine(root, path string) string {
	if isOwn(root) {
		return path
	}
	name, err := relative(root, path)
	if err != nil || !filepath.IsLocal(name) {
		return path
	}
	resolved, leaves := resolve(root, name)
	switch {
	case !leaves:
		return path
	case resolved == "/":
		return root + "/." // callers derive the names of temporary files from the result
	}
	return filepath.Join(root, resolved)
}

// CheckPrefix returns an error if a file whose path begins with prefix is a link that leaves the root.
func CheckPrefix(root, prefix string) error {
	if isOwn(root) {
		return nil
	}
	entries, _ := os.ReadDir(filepath.Dir(prefix)) // it need not exist
	for _, entry := range entries {
		path := filepath.Join(filepath.Dir(prefix), entry.Name())
		if strings.HasPrefix(path, prefix) && Confine(root, path) != path {
			return fmt.Errorf("%s is a symbolic link that leads out of %s: remove it", path, root)
		}
	}
	return nil
}

// relative is like filepath.Rel, but each argument may be absolute or relative to the working directory.
func relative(root, path string) (string, error) {
	root, rootErr := filepath.Abs(root)
	path, pathErr := filepath.Abs(path)
	if err := errors.Join(rootErr, pathErr); err != nil {
		return "", err
	}
	return filepath.Rel(root, path)
}

// isOwn reports whether root is the root directory of this machine.
func isOwn(root string) bool { return root == "" || filepath.Clean(root) == "/" }

// resolve follows the links in name as if root were /, and returns an absolute path without the root. leaves
// reports whether the kernel might leave the root on its way, through an absolute link or a ".." at the top.
func resolve(root, name string) (resolved string, leaves bool) {
	resolved = "/"
	for rest, links := strings.Split(name, "/"), 0; len(rest) > 0; {
		leaves = leaves || rest[0] == ".." && resolved == "/"
		next := filepath.Join(resolved, rest[0])
		rest = rest[1:]
		target, err := os.Readlink(filepath.Join(root, next))
		if err != nil || next == "/" { // the root itself may be a link
			resolved = next
			continue
		}
		if links++; links > maxLinks {
			return next + loopSuffix, leaves
		}
		if filepath.IsAbs(target) {
			resolved, leaves = "/", true
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return resolved, leaves
}

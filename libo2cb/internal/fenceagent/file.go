// SPDX-License-Identifier: Apache-2.0

package fenceagent

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Dir has one file for each node that can be switched off. The file has the node's name.
const Dir = "/etc/ocfs2/fence"

// MaxFile is the size limit of a file. The agent's input then fits into a pipe.
const MaxFile = 16 << 10

// Load reads the file of a node below a root directory. It runs nothing. The error wraps fs.ErrNotExist if, and only
// if, the node has no file.
func Load(root, node string) (*Device, error) {
	if node == "" || node == "." || node == ".." || strings.ContainsAny(node, "/\x00") {
		return nil, fmt.Errorf("no file in %s can have the name %q: %w", Dir, node, fs.ErrNotExist)
	}
	root = filepath.Join("/", absolute(root))
	path := filepath.Join(root, Dir, node)
	saved, err := readPrivate(root, path)
	if err != nil {
		return nil, err
	}
	d, err := parse(path, saved)
	if err != nil {
		return nil, err
	}
	d.root = root
	return d, nil
}

// absolute is needed because agents run in another working directory.
func absolute(root string) string {
	if path, err := filepath.Abs(root); err == nil && root != "" {
		return path
	}
	return root
}

// readPrivate reads a file that only root can read or replace.
func readPrivate(root, path string) (string, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0) // a FIFO must not block
	if errors.Is(err, fs.ErrPermission) {
		return "", fmt.Errorf("%w; run the command as root", err)
	}
	if err != nil {
		if target, notLink := os.Readlink(path); notLink == nil && errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("%s is a link to %s, which does not exist", path, target)
		}
		return "", err
	}
	defer file.Close()
	info, err := file.Stat()
	switch {
	case err != nil:
		return "", err
	case !info.Mode().IsRegular():
		return "", fmt.Errorf("%s is not a regular file", path)
	case !trustedOwner(root, info):
		return "", fmt.Errorf("%s does not belong to root; type chown root: %[1]s", path)
	case info.Mode().Perm()&0o077 != 0:
		return "", fmt.Errorf("%s has mode %04o, but it can contain a password; type chmod 600 %[1]s", path, info.Mode().Perm())
	}
	if err := checkWriters(root, filepath.Dir(path)); err != nil {
		return "", err
	}
	saved, err := io.ReadAll(io.LimitReader(file, MaxFile+1))
	if err == nil && len(saved) > MaxFile {
		err = fmt.Errorf("%s is larger than %d KiB; it should have a few lines of the form name=value", path, MaxFile>>10)
	}
	return string(saved), err
}

// checkWriters fails if a user other than root can change a directory or a program, and so choose what root runs.
func checkWriters(root, path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return fmt.Errorf("cannot check who may change %s: %v", path, errors.Unwrap(err)) // not ErrNotExist: see Load
	case !trustedOwner(root, info):
		return fmt.Errorf("%s does not belong to root; type chown root: %[1]s", path)
	case info.Mode().Perm()&0o022 != 0:
		return fmt.Errorf("users other than root can change %s; type chmod go-w %[1]s", path)
	}
	return nil
}

// trustedOwner reports whether a file belongs to root. In a test's directory it may belong to the current user.
func trustedOwner(root string, info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && (stat.Uid == 0 || root != "/" && int(stat.Uid) == os.Geteuid())
}

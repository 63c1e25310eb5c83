// SPDX-License-Identifier: Apache-2.0

// Package access keeps the text of a private table, which may contain passwords, from other users.
package access

import (
	"os"
	"path/filepath"
	"strings"
)

// Private reports whether some user who can reach the directory base cannot read the file at path.
// A file that cannot be examined is private.
//
// That is so if others may not read the file, or may not search a directory above it. The directories that also lead
// to base do not count, because such a user has already passed them.
func Private(path, base string) bool {
	path, err := resolve(path)
	if err != nil || !othersMay(path, 0o004) {
		return true
	}
	base, err = resolve(base)
	if err != nil {
		base = "/"
	}
	for dir := filepath.Dir(path); dir != "/" && !strings.HasPrefix(base+"/", dir+"/"); dir = filepath.Dir(dir) {
		if !othersMay(dir, 0o001) {
			return true
		}
	}
	return false
}

func resolve(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// othersMay reports whether a file has a permission bit for others: 0o004 to read, or 0o001 to search a directory.
func othersMay(path string, permission os.FileMode) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&permission != 0
}

// SPDX-License-Identifier: Apache-2.0

// Package diskfull recognises errors of a file system that cannot be written. A record that only
// helps later must not stop a node with a full disk.
//
// Do not use it for files whose content matters: their change has to fail.
package diskfull

import (
	"errors"

	"golang.org/x/sys/unix"
)

// Is reports whether a write failed because the file system is full or read-only.
func Is(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) || errors.Is(err, unix.EROFS)
}

// At reports whether the file system of a path has almost no bytes or no inodes left. A little free space does not
// count, because it comes and goes as programs replace their files.
func At(path string) bool {
	var s unix.Statfs_t
	if unix.Statfs(path, &s) != nil {
		return false
	}
	const fewBlocks, fewInodes = 256, 64
	// A file system without a limit has a total of 0.
	return s.Bfree < min(fewBlocks, s.Blocks/10) || s.Ffree < min(fewInodes, s.Files/10)
}

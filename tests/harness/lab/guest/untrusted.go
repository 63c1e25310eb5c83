// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// giveToRoot makes root the owner and the only writer of the paths, of what they lead to, and of the
// folders above both. Only the guest's overlay changes.
func giveToRoot(paths []string) error {
	done := map[string]bool{"/": true}
	for _, path := range paths {
		target, err := filepath.EvalSymlinks(path)
		if err != nil {
			target = path // a link that leads nowhere
		}
		for _, place := range []string{path, target} {
			for ; !done[place]; place = filepath.Dir(place) {
				done[place] = true
				if err := protect(place); err != nil && !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
		}
	}
	return nil
}

// protect keeps the mode of a sticky folder such as /tmp.
func protect(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if info.Sys().(*syscall.Stat_t).Uid != 0 {
		if err := os.Lchown(path, 0, 0); err != nil {
			return err
		}
	}
	if mode := info.Mode(); mode&0o022 != 0 && (mode.IsRegular() || mode.IsDir() && mode&fs.ModeSticky == 0) {
		return os.Chmod(path, mode.Perm()&^0o022)
	}
	return nil
}

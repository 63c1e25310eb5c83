// SPDX-License-Identifier: Apache-2.0

package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// CheckLinks fails if a link of another user is on the way to the directory, or among its files. Root
// would write wherever that user wants.
func (d Dir) CheckLinks() error {
	err := CheckPath(string(d))
	// Not the whole directory: it may be an export.
	for _, name := range []string{"owner", "scope", "slash", "hosts", "nfsdcld", "statd", "moved"} {
		if err != nil {
			break
		}
		err = filepath.WalkDir(d.Path(name), func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type() == fs.ModeSymlink {
				return CheckPath(path)
			}
			return nil // the file may be missing
		})
	}
	return err
}

// CheckPath fails if a path leads through a link that belongs to a user other than root.
func CheckPath(path string) error {
	const maxLinks = 40 // the kernel's limit
	for end, links := 1, 0; end <= len(path) && links < maxLinks; end++ {
		if end < len(path) && path[end] != '/' {
			continue
		}
		link := path[:end]
		info, err := os.Lstat(link)
		if err != nil || info.Mode().Type() != fs.ModeSymlink {
			continue
		}
		dir, _ := filepath.Split(link)
		if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != 0 && owner != os.Geteuid() {
			return fmt.Errorf("%s is a link of a user other than root: remove the link, or write the path that it leads to", link)
		}
		target, _ := os.Readlink(link)
		if !filepath.IsAbs(target) {
			target = dir + target
		}
		path, end, links = target+path[end:], 0, links+1
	}
	return nil
}

// setMode changes the mode of a directory. It leaves alone what a link leads to.
func setMode(path string, mode fs.FileMode) error {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ELOOP) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(dir.Chmod(mode), dir.Close())
}

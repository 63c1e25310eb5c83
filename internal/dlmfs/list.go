// SPDX-License-Identifier: Apache-2.0

package dlmfs

import (
	"io/fs"
	"slices"

	"golang.org/x/sys/unix"
)

// listFlags are the flags of opendir(3). O_NONBLOCK has no effect on a directory, but /proc shows it.
const listFlags = unix.O_DIRECTORY | unix.O_NONBLOCK

// IsListing reports whether a descriptor with these flags was opened to list a domain, by this package or by a
// program such as ls. It keeps the domain joined, but will soon be closed. libo2dlm joins with other flags.
func IsListing(flags uint64) bool { return flags&listFlags == listFlags }

// List returns the names of the files in a domain's directory, unsorted. It calls progress after each
// answer of the kernel, and stops if that returns an error.
func List(domain string, progress func() error) (names []string, err error) {
	dir, err := Open(unix.AT_FDCWD, &append([]byte(domain), 0)[0], unix.O_RDONLY|unix.O_CLOEXEC|listFlags)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: domain, Err: err}
	}
	defer unix.Close(dir) // not this package's Close: the last close of a removed domain blocks
	buffer := make([]byte, 32<<10)
	for {
		n := 0
		if err := Retry(func() (err error) { n, err = unix.ReadDirent(dir, buffer); return err }); err != nil {
			return nil, &fs.PathError{Op: "readdir", Path: domain, Err: err}
		}
		if err := progress(); err != nil || n == 0 {
			return names, err
		}
		_, _, names = unix.ParseDirent(buffer[:n], -1, names)
	}
}

// allNames is List without a way to stop it.
func allNames(domain string) ([]string, error) { return List(domain, func() error { return nil }) }

// ValueLocks returns the locks of a domain that can have a value, newest first. It omits gates and other helper
// locks.
func ValueLocks(domain string) ([]string, error) {
	names, err := allNames(domain)
	isHelper := func(name string) bool { return name[0] == '.' }
	return slices.DeleteFunc(names, isHelper), err
}

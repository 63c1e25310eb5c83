// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockdir"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockflag"
)

// Close closes the descriptors that libo2dlm.Hold.Disown has given to this process, and removes the hold's flag unless
// another process has it too. So the next holder does not depend on Run, which removes the flag after any failure.
func Close(descriptors []int) {
	var flags []string
	for _, fd := range descriptors {
		if path, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd)); dlmfs.IsFlag(filepath.Base(path)) {
			flags = append(flags, path)
		}
		unix.Close(fd)
	}
	for _, path := range flags {
		_, _ = patience.AbandonAfter(context.Background(), lockflag.Timeout, os.ErrDeadlineExceeded, func() (struct{}, error) {
			return struct{}{}, lower(path)
		})
	}
}

func lower(flag string) error {
	dir, err := openDomain(filepath.Dir(flag), dlmfs.ClaimDir)
	if err != nil {
		return err
	}
	defer dir.Unref()
	return lockflag.Lower(dir, filepath.Base(flag))
}

// openDomain opens the directory of a domain. Unlike libo2dlm.Join, it does not join a domain that was left.
func openDomain(path, claimDir string) (*lockdir.Dir, error) {
	fd, err := lockfd.OpenPath(unix.AT_FDCWD, path, unix.O_NOFOLLOW)
	if err != nil {
		return nil, err
	}
	return lockdir.New(fd, false, claimDir, filepath.Base(path))
}

// SPDX-License-Identifier: Apache-2.0

package lockflag

import (
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/libo2dlm/internal/lockfd"
)

// A sweep announces itself with a read lock on one byte of a file. The byte's offset is the device number of the dlmfs
// that it sweeps. A read lock lets a new sweep start while an old one hangs in the kernel. It also needs no file that
// is open for writing, which would keep /run from becoming read-only.

// announcements returns the path of that file. It is beside the directory of the claim files.
func announcements(claimDir string) string { return filepath.Join(filepath.Dir(claimDir), "sweep") }

// Announce tells the programs of this node that this process sweeps the dlmfs with the device number dev, until
// the result is closed.
func Announce(claimDir string, dev uint64) (io.Closer, error) {
	file, err := os.OpenFile(announcements(claimDir), os.O_RDONLY|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	_ = file.Chmod(0o644) // whatever the umask is; without it only root's programs use flags
	own := lockfd.Range(unix.F_RDLCK, lockfd.Offset(dev), 0, 1)
	if err := lockfd.SetRange(int(file.Fd()), own); err != nil {
		file.Close()
		return nil, os.NewSyscallError("fcntl", err)
	}
	return file, nil
}

// IsSwept reports whether a process sweeps the dlmfs of an open domain. Without one, the flag of a killed process
// would stay for ever. IsSwept may be called on a wait thread.
func IsSwept(claimDir string, domain int) bool {
	id, err := lockfd.Identify(domain)
	if err != nil {
		return false
	}
	fd, err := unix.Open(announcements(claimDir), unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer dlmfs.Close(fd)
	return lockfd.RangeLocked(fd, lockfd.Range(unix.F_WRLCK, lockfd.Offset(id.Dev), 0, 1))
}

// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/lockfile"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// A mount can wait in the kernel until a silent node is declared dead, and it appears in sysfs only after
// that. With a global heartbeat the service would not know its disk. So a file names the device, and each process
// that mounts it holds a shared lock on that file. Unlike a PID, the lock is valid in every PID namespace.
//
// Version 0.3.0 uses only the PID in the file. It writes no newline after the PID, which tells the two forms apart.

const pendingSuffix = ".mounting"

// announced keeps the locked files open. It is global because an announcement lasts as long as the process.
var announced struct {
	sync.Mutex
	files []*os.File
}

// AnnounceMount tells the service to guard a device until it is mounted, or this process ends.
func AnnounceMount(m host.Machine, device string) error {
	path := m.Path(host.RunDir, device+pendingSuffix)
	// A file that stays open for writing would keep /run from being remounted read-only.
	open := func() (*os.File, error) { return os.OpenFile(path, os.O_RDONLY|os.O_CREATE, 0o600) }
	f, err := lockfile.Take(open, func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_SH) })
	if err != nil {
		return err
	}
	if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o600); err != nil {
		return errors.Join(err, f.Close())
	}
	keepOpen(f)
	return nil
}

// keepOpen adds f to the announced files. It closes those that were removed, and the one that f replaces.
func keepOpen(f *os.File) {
	announced.Lock()
	defer announced.Unlock()
	kept := []*os.File{f}
	for _, old := range announced.files {
		if current, err := lockfile.Current(old); err == nil && !current || old.Name() == f.Name() {
			_ = old.Close()
		} else {
			kept = append(kept, old)
		}
	}
	announced.files = kept
}

// PendingMounts returns the announced devices, and removes the files that are outdated.
func PendingMounts(m host.Machine) (devices []string) {
	files, _ := filepath.Glob(m.Path(host.RunDir, "*"+pendingSuffix))
	for _, file := range files {
		device := strings.TrimSuffix(filepath.Base(file), pendingSuffix)
		if slices.Contains(mountedDevices(m), device) {
			_ = os.Remove(file)
		} else if !removeIfAbandoned(file) {
			devices = append(devices, device)
		}
	}
	return devices
}

// removeIfAbandoned removes an announcement if all its processes are known to have ended, and reports whether they have.
func removeIfAbandoned(path string) bool {
	open := func() (*os.File, error) { return os.Open(path) }
	f, err := lockfile.Take(open, func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) })
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close()
	text, _ := io.ReadAll(f)
	pid, err := strconv.Atoi(string(text))
	if isOldForm := err == nil; isOldForm && (!procfs.New("/").HasHostPIDs() || procfs.Exists(pid)) {
		return false
	}
	_ = os.Remove(path)
	return true
}

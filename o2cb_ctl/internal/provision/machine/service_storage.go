// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit"
	"github.com/o2cb-go/o2cb/internal/procfs"
)

// Storage says what would keep the data of a running group from surviving its node.
type Storage struct {
	Local    string // a directory on a local disk in which it seems to keep data
	ReadOnly string // a line that cannot write to any shared volume, as with systemd's ProtectSystem=strict
}

// LookAtStorage looks at the main processes of a group that runs on this machine.
func (m *Machine) LookAtStorage(ctx context.Context, group string) (s Storage, err error) {
	g, _ := GroupOf(m.report(), group)
	err = procfs.New(m.root).Programs(ctx, func(p procfs.Program) {
		at := slices.IndexFunc(g.Lines, func(l clinit.LineReport) bool { return l.Pid == p.PID })
		if at < 0 {
			return
		}
		if cwd, _ := os.Readlink(p.Dir + "/cwd"); procfs.Within(cwd, "/var/lib") && isLocalData(cwd) {
			s.Local = cwd
		}
		p.Descriptors(func(d procfs.Descriptor) {
			if s.Local == "" && d.Info.Flags&syscall.O_ACCMODE != syscall.O_RDONLY && isLocalData(d.Path) {
				s.Local = filepath.Dir(d.Path)
			}
		})
		if hasWritableVolume(m.path("/proc/self")) && !hasWritableVolume(p.Dir) {
			s.ReadOnly = g.Lines[at].Tag
		}
	})
	return s, err
}

// isLocalData reports whether a path is on a disk of this machine, and is not a log or a temporary file.
func isLocalData(path string) bool {
	const ext, xfs, btrfs, zfs, overlay = 0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0x794c7630
	var fs syscall.Statfs_t
	return !slices.ContainsFunc([]string{"/var/log", "/var/cache", "/var/tmp", "/tmp"}, func(dir string) bool { return procfs.Within(path, dir) }) &&
		syscall.Statfs(path, &fs) == nil && slices.Contains([]uint32{ext, xfs, btrfs, zfs, overlay}, uint32(fs.Type))
}

// hasWritableVolume reports whether a process sees a writable OCFS2 mount, or has ended.
func hasWritableVolume(process string) bool {
	f, err := os.Open(process + "/mountinfo")
	if err != nil {
		return true
	}
	defer f.Close()
	mounts, err := mountinfo.GetMountsFromReader(f, mountinfo.FSTypeFilter("ocfs2"))
	// The table also has the mounts that a read-only one hides.
	return err != nil || slices.ContainsFunc(mounts, func(mount *mountinfo.Info) bool {
		return unix.Access(process+"/root"+mount.Mountpoint, unix.W_OK) != unix.EROFS
	})
}

// SPDX-License-Identifier: Apache-2.0

package guestlock

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

const (
	lockDir = ".o2cb-guests"
	// HostPrefix starts the name of the file that a host locks while it has the guest.
	HostPrefix = "host."
)

// Volume is a mounted OCFS2 file system.
type Volume struct {
	Dir         string // its mount point
	LocalFlocks bool   // it is mounted with localflocks, so other hosts do not see its flock(2) locks
	ReadOnly    bool
}

// Path returns the path of a file in the volume's lock directory.
func (v Volume) Path(parts ...string) string {
	return filepath.Join(v.Dir, lockDir, filepath.Join(parts...))
}

// MakeDirectory creates the lock directory, and the directory of that name in it.
func (v Volume) MakeDirectory(name string) error {
	for _, dir := range []string{v.Path(), v.Path(name)} {
		if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		// A symbolic link would make root write elsewhere. Another owner is only reported,
		// because administrators give whole volumes to QEMU's user with chown -R.
		info, err := os.Lstat(dir)
		if err != nil {
			return err
		}
		if !info.IsDir() {
			return fmt.Errorf("%s is not a directory: remove it", dir)
		}
	}
	return nil
}

// LastStart is the content of the file UUID/last.
type LastStart struct {
	Host string    `json:"host"`
	Time time.Time `json:"time"`
	// Recorded is false after a start by a version that does not write UUID/disks.
	Recorded bool `json:"recorded,omitempty"`
}

// LastStart returns the last start of the guest with a UUID.
func (v Volume) LastStart(uuid string) (last LastStart, found bool) {
	err := ReadJSON(v.Path(uuid, "last"), &last)
	return last, err == nil
}

// ReadJSON reads a file of the lock directory. Another user may have replaced it with a pipe or a huge file.
func ReadJSON(path string, into any) error {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_ = f.SetReadDeadline(time.Now()) // only a pipe has deadlines
	if err := json.NewDecoder(io.LimitReader(f, 16<<20)).Decode(into); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// Volumes returns the mounted volumes by device number. Of several mounts of a volume it chooses
// the one nearest to the volume's root, so that all hosts use the same directory.
func (h Host) Volumes() (map[string]Volume, error) {
	mounts, err := procfs.New(h.root).Here("ocfs2")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	slices.SortStableFunc(mounts, func(a, b procfs.Mount) int { return len(a.Root) - len(b.Root) })
	volumes := map[string]Volume{}
	for _, m := range mounts {
		readOnly := m.ReadOnly || slices.Contains(m.Options, "ro")
		if slices.Contains(m.Options, "ro") && slices.Contains(m.Options, "heartbeat=none") {
			continue // a mount of a read-only device is not connected to the lock manager
		}
		// Keep the first mount of each volume, unless it is read-only and a later one is writable.
		if old, found := volumes[m.Device]; !found || old.ReadOnly && !readOnly {
			volumes[m.Device] = Volume{m.Target, slices.Contains(m.Options, "localflocks"), readOnly}
		}
	}
	return volumes, nil
}

// File is an image on a volume.
type File struct {
	Path   string
	Volume Volume
}

// Locate returns the images that are on OCFS2. It skips missing files, which libvirt reports itself.
func (h Host) Locate(images []Image) (files []File, err error) {
	for _, image := range images {
		path := h.Path(image)
		v, mode, err := h.locate(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if v.Dir != "" && mode == unix.S_IFREG {
			files = append(files, File{path, v})
		}
	}
	return files, nil
}

// VolumeOf returns the volume on which a file is, or was before it was deleted.
func (h Host) VolumeOf(path string) (v Volume, found bool, err error) {
	for ; filepath.IsAbs(path); path = filepath.Dir(path) {
		if v, _, err = h.locate(path); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return v, v.Dir != "", err
}

// locate returns the volume of a file, and the file's type as the S_IFMT bits of its mode. The volume is zero for a
// file that is not on OCFS2.
func (h Host) locate(path string) (v Volume, mode uint32, err error) {
	var stat unix.Stat_t
	_, statErr := patience.Uninterrupted(func() (int, error) { return 0, unix.Stat(path, &stat) })
	volumes, err := h.Volumes() // after stat, which may have triggered an automount
	if err != nil || statErr == nil {
		return volumes[fmt.Sprintf("%d:%d", unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)))], stat.Mode & unix.S_IFMT, err
	}
	// stat has failed. That matters only if the file may be on a volume: it is below a mount point, or it is
	// missing.
	for _, v := range volumes {
		if procfs.Within(path, v.Dir) || statErr == unix.ENOENT {
			return Volume{}, 0, &fs.PathError{Op: "stat", Path: path, Err: statErr}
		}
	}
	return Volume{}, 0, nil
}

// VolumesOf returns the volumes of some files, each once.
func VolumesOf(files []File) (volumes []Volume) {
	for _, f := range files {
		if !slices.Contains(volumes, f.Volume) {
			volumes = append(volumes, f.Volume)
		}
	}
	return volumes
}

// Shared returns the guest's writable images that are on OCFS2. The hook ignores a guest without any.
// The call blocks while a volume does not respond.
func (h Host) Shared(d Domain) (paths []string, err error) {
	files, err := h.Locate(d.Writable)
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	return paths, err
}

// Hosts returns the sorted names of the hosts that have the guest now, including this one. There are
// two during a migration. A host counts from the moment its start is granted until its QEMU has
// exited, and only if it has the hook. The call never disturbs a start. It blocks while a volume does.
func (h Host) Hosts(d Domain) ([]string, error) {
	if d.UUID == "" {
		return nil, fmt.Errorf("the definition of %s has no <uuid>", d.Name)
	}
	files, err := h.Locate(d.Writable)
	if err != nil {
		return nil, err
	}
	return HostsOn(VolumesOf(files), d.UUID)
}

// HostsOn is like [Host.Hosts], for the guest with a UUID on some volumes.
func HostsOn(volumes []Volume, uuid string) (hosts []string, err error) {
	for _, v := range volumes {
		entries, err := os.ReadDir(v.Path(uuid))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, entry := range entries {
			name, isHost := strings.CutPrefix(entry.Name(), HostPrefix)
			if !isHost || slices.Contains(hosts, name) {
				continue
			}
			f, err := os.Open(v.Path(uuid, entry.Name()))
			if err != nil {
				return nil, err
			}
			// A host keeps an exclusive lock on its file for as long as it has the guest.
			free, err := TryLock(f, unix.LOCK_SH)
			f.Close()
			if err != nil {
				return nil, err
			}
			if !free {
				hosts = append(hosts, name)
			}
		}
	}
	slices.Sort(hosts)
	return hosts, nil
}

// TryLock calls flock(2) in the mode how without waiting, and reports whether it has acquired the lock. If not, f
// has lost any lock that it had.
func TryLock(f *os.File, how int) (bool, error) {
	_, err := patience.Uninterrupted(func() (int, error) { return 0, unix.Flock(int(f.Fd()), how|unix.LOCK_NB) })
	if err != nil && err != unix.EWOULDBLOCK {
		return false, &fs.PathError{Op: "flock", Path: f.Name(), Err: err}
	}
	return err == nil, nil
}

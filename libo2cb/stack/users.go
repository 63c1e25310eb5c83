// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// maxHolders limits how many processes an error names. When these have ended, the next error names
// others.
const maxHolders = 8

// holders describes the processes that keep the dlmfs module loaded. They have dlmfs open, even if
// it is unmounted, or have it mounted in their own namespace. It finds only processes that the
// caller may inspect.
func (s *Stack) holders(ctx context.Context) (found []string, err error) {
	proc := procfs.New(s.root)
	if !proc.Own() {
		return nil, nil // these processes belong to another system
	}
	add := func(pid int, has string) {
		if len(found) < maxHolders {
			found = append(found, fmt.Sprintf("process %d (%s), which has %s",
				pid, procfs.Command(proc.Process(pid)), has))
		}
	}
	mounts, err := proc.Mounts(ctx, "ocfs2_dlmfs")
	if err != nil {
		return nil, err
	}
	named := map[int]bool{}
	err = proc.Programs(ctx, func(p procfs.Program) {
		links := []string{filepath.Join(p.Dir, "cwd"), filepath.Join(p.Dir, "root")}
		p.Descriptors(func(d procfs.Descriptor) { links = append(links, d.Link) })
		for _, link := range links {
			if f, ok := procfs.OnMagic(link, dlmfs.Magic); ok {
				f.Close()
				named[p.PID] = true
				add(p.PID, "the directory of dlmfs open")
				return
			}
		}
	})
	for _, m := range mounts.Kept {
		if m.PID != 0 && !named[m.PID] {
			named[m.PID] = true
			add(m.PID, "dlmfs mounted in a namespace of its own")
		}
	}
	return found, err
}

// Needed returns an error if something other than a cluster would stop [Stack.Unload]: a mounted
// volume (a single-node volume needs no cluster), or a process in a file system that must be
// unmounted. It ignores processes of other users, because any user can enter these file systems. It
// changes nothing. The error is an [*InUseError] or unix.EBUSY.
func (s *Stack) Needed(ctx context.Context) error {
	mounts, err := s.Mounts("ocfs2")
	if err != nil {
		return err
	}
	if len(mounts) > 0 {
		return &InUseError{Mounts: mounts}
	}
	places, err := s.mountPointsToUnmount()
	if err != nil || len(places) == 0 {
		return err
	}
	var users []string
	proc := procfs.New(s.root)
	err = proc.Programs(ctx, func(p procfs.Program) {
		if place := usedMountPoint(p, places); place != "" && isOwn(proc.Process(p.PID)) {
			users = append(users, fmt.Sprintf("process %d (%s) is in %s",
				p.PID, procfs.Command(proc.Process(p.PID)), place))
		}
	})
	if err == nil && len(users) > 0 {
		err = fmt.Errorf("%w: %s", unix.EBUSY, strings.Join(users, ", "))
	}
	return err
}

// isOwn reports whether a process, given by its directory in proc(5), belongs to the caller's user.
func isOwn(dir string) bool {
	var st unix.Stat_t
	return unix.Stat(dir, &st) == nil && int(st.Uid) == os.Geteuid()
}

// mountPointsToUnmount returns the mount points that Unload unmounts.
func (s *Stack) mountPointsToUnmount() (places []string, err error) {
	u := &unloading{Stack: s}
	if _, err := u.prepare(); err != nil {
		return nil, err
	}
	for _, p := range []struct {
		stays bool
		where func() (string, error)
	}{{u.before.DLMFS, s.DLMFS}, {u.before.ConfigFS, s.ConfigFS}} {
		if p.stays {
			continue
		}
		place, err := p.where()
		switch {
		case err == nil:
			places = append(places, place)
		case !errors.Is(err, ErrNotMounted):
			return nil, err
		}
	}
	return places, nil
}

// usedMountPoint returns the first of places in which a process has its working directory, its root
// or an open file, or "".
func usedMountPoint(p procfs.Program, places []string) string {
	var paths []string
	for _, name := range []string{"cwd", "root"} {
		if path, err := os.Readlink(filepath.Join(p.Dir, name)); err == nil {
			paths = append(paths, path)
		}
	}
	p.Descriptors(func(d procfs.Descriptor) { paths = append(paths, d.Path) })
	for _, place := range places {
		if slices.ContainsFunc(paths, func(path string) bool { return procfs.Within(path, place) }) {
			return place
		}
	}
	return ""
}

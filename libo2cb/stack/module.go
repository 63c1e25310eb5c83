// SPDX-License-Identifier: Apache-2.0

package stack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/smallfile"
)

// family returns the modules of O2CB and OCFS2, from the Makefiles below fs/ocfs2. The kernel shows
// which other modules they need.
func family() []string {
	return []string{
		"ocfs2", "ocfs2_dlmfs", "ocfs2_stack_o2cb", "ocfs2_stack_user",
		"ocfs2_dlm", "ocfs2_nodemanager", "ocfs2_stackglue",
	}
}

// crc32c is the prefix of the drivers for the checksum of OCFS2's journal. jbd2 gets it through the
// kernel's crypto layer, so /proc/modules does not show who uses the driver. An idle driver can be
// removed: the crypto layer loads it again when it is needed.
const crc32c = "crc32c"

// module is one line of /proc/modules.
type module struct {
	name string
	refs int      // the number of users, which can be other things than modules
	by   []string // the modules that use it
}

// modules returns the loaded modules, newest first. The list is empty if the kernel has no modules.
func (s *Stack) modules() ([]module, error) {
	path := s.path("proc/modules")
	text, err := smallfile.ReadIfThere(path)
	if err != nil {
		return nil, err
	}
	modules, err := parseModules(text)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return modules, nil
}

// parseModules parses /proc/modules:
//
//	ocfs2_stackglue 20480 2 ocfs2_dlmfs,ocfs2_stack_o2cb, Live 0x0000000000000000
//	(1)             (2)   (3) (4)                         (5)  (6)
//
// (1) name, (2) bytes, (3) references, (4) users or "-", (5) state, (6) address.
// A kernel that cannot unload modules shows (3) as "-". m_show in
// kernel/module/procfs.c.
func parseModules(text string) ([]module, error) {
	var modules []module
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 4 {
			return nil, fmt.Errorf("%q is not a line about a module", strings.TrimSpace(line))
		}
		m := module{name: fields[0]}
		if fields[2] != "-" {
			refs, err := strconv.Atoi(fields[2])
			if err != nil {
				return nil, fmt.Errorf("%q is not a number of references", fields[2])
			}
			m.refs = refs
		}
		if fields[3] != "-" {
			m.by = strings.FieldsFunc(fields[3], func(r rune) bool { return r == ',' })
		}
		modules = append(modules, m)
	}
	return modules, nil
}

func moduleNames(modules []module) []string {
	names := make([]string, len(modules))
	for i, m := range modules {
		names[i] = m.name
	}
	return names
}

// loadedOf returns those of the names that are in modules.
func loadedOf(modules []module, names []string) []string {
	return slices.DeleteFunc(moduleNames(modules), func(name string) bool { return !slices.Contains(names, name) })
}

// stackModules returns the loaded modules of the stack, and all modules that were loaded for them.
func stackModules(modules []module) []string {
	names := closure(modules, family())
	for _, m := range modules {
		if strings.HasPrefix(m.name, crc32c) {
			names = append(names, m.name)
		}
	}
	return names
}

// closure returns those of the given modules that are loaded, and all modules that they need.
func closure(modules []module, names []string) []string {
	found := loadedOf(modules, names)
	for grown := true; grown; {
		grown = false
		for _, m := range modules {
			needed := slices.ContainsFunc(m.by, func(user string) bool { return slices.Contains(found, user) })
			if needed && !slices.Contains(found, m.name) {
				found = append(found, m.name)
				grown = true
			}
		}
	}
	return found
}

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

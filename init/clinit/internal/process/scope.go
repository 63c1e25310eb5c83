// SPDX-License-Identifier: Apache-2.0

package process

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/init/clinit/internal/runfiles"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// This file has the two kinds of scope, chooses the parent cgroup of all runs, and stops the processes in scopes that
// belong to no known run.

// pollInterval is the time between two checks of whether processes have exited.
const pollInterval = 10 * time.Millisecond

// scope contains all processes of a run. It is a cgroup or a session.
type scope interface {
	signal(unix.Signal)
	kill()        // kills the current processes; repeat it until the scope is empty
	empty() bool  // reports whether no process remains
	remove() bool // removes the scope if it is empty, and reports success; no process can then enter it
}

// cgroup is the directory of a cgroup2.
type cgroup string

// procs lists the processes in the cgroup and its descendants.
func (c cgroup) procs() []int {
	var pids []int
	_ = filepath.WalkDir(string(c), func(path string, e os.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return nil // it is gone, or a file
		}
		text, err := os.ReadFile(filepath.Join(path, "cgroup.procs"))
		if err != nil {
			return nil
		}
		for word := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(word); err == nil && pid > 0 {
				pids = append(pids, pid)
			}
		}
		return nil
	})
	return pids
}

func (c cgroup) signal(s unix.Signal) {
	for _, pid := range c.procs() {
		_ = unix.Kill(pid, s) // it may have ended
	}
}

// kill uses cgroup.kill (Linux 5.14), which a process cannot escape by forking. On older kernels it sends SIGKILL
// to each process.
func (c cgroup) kill() {
	if os.WriteFile(filepath.Join(string(c), "cgroup.kill"), []byte("1"), 0) != nil {
		c.signal(unix.SIGKILL)
	}
}

func (c cgroup) empty() bool {
	text, err := os.ReadFile(filepath.Join(string(c), "cgroup.events"))
	return errors.Is(err, os.ErrNotExist) || strings.Contains(string(text), "populated 0")
}

// exitTimeout limits one wait for processes that are already exiting. That usually takes a millisecond.
const exitTimeout = time.Second

// remove removes the cgroup once its last process is gone. It waits briefly for processes that are already exiting.
//
// It does not rely on the EBUSY of rmdir(2). On Linux 7, cgroup.procs and rmdir ignore a process that has begun to
// exit, although that process may still write its cached data and has its files open. Only cgroup.events counts it.
// That file also counts a process for a moment after it was reaped.
func (c cgroup) remove() bool {
	for began := time.Now(); !c.empty(); time.Sleep(pollInterval / 10) {
		if len(c.procs()) > 0 || time.Since(began) > exitTimeout {
			return false
		}
	}
	err := unix.Rmdir(string(c))
	if errors.Is(err, unix.EBUSY) || errors.Is(err, unix.ENOTEMPTY) {
		c.removeBelow()
		err = unix.Rmdir(string(c))
	}
	return err == nil || errors.Is(err, unix.ENOENT)
}

// removeBelow removes the empty child cgroups that the line has created.
func (c cgroup) removeBelow() {
	entries, err := os.ReadDir(string(c))
	if err != nil {
		return
	}
	for _, e := range entries {
		if e.IsDir() {
			cgroup(filepath.Join(string(c), e.Name())).remove()
		}
	}
}

// session is the process group of a helper, for a system without cgroup2. A process that leaves the group cannot
// be stopped.
type session mainProcess

// valid reports whether the process group can still belong to the run. The kernel does not reuse its ID until the
// group is empty.
func (s session) valid() bool {
	// The group can outlive its leader, so an error is fine. A PID of 0 or 1 must never be used: kill(2) would signal
	// the daemon's own group, or all processes.
	now, err := identify(s.pid)
	return s.pid > 1 && (err != nil || now == mainProcess(s))
}

func (s session) signal(sig unix.Signal) {
	if s.valid() {
		_ = unix.Kill(-s.pid, sig)
	}
}

func (s session) kill() { s.signal(unix.SIGKILL) }

func (s session) remove() bool { return s.empty() }

func (s session) empty() bool {
	return !s.valid() || errors.Is(unix.Kill(-s.pid, 0), unix.ESRCH) // signal 0 only tests for processes
}

// If cgroup2 is not mounted yet, this package mounts it on defaultMount, or on fallbackMount if cgroup v1 is there.
// The two versions can coexist, because runs need no controller.
const (
	defaultMount  = "/sys/fs/cgroup"
	fallbackMount = "/run/clinit-cgroup2"
)

// chooseCgroup creates the parent cgroup of the runs below base, or reuses that of an earlier daemon.
func (p *Place) chooseCgroup(base, earlier string) error {
	name := cgroupName(p.dir)
	if info, err := os.Stat(earlier); earlier != "" && err == nil && info.IsDir() {
		p.Cgroup, p.shared = earlier, filepath.Base(earlier) != name
		return nil
	}
	lines := filepath.Join(base, name)
	if err := os.MkdirAll(lines, 0o755); err != nil {
		return err
	}
	p.Cgroup = lines
	return nil
}

// systemRunDir is Place.dir of the system's daemon.
const systemRunDir = runfiles.SystemDir

// cgroupName returns the name of the parent cgroup for a daemon that has its files in dir. Two daemons that shared
// a cgroup would kill each other's processes.
func cgroupName(dir string) string {
	const name = "lines"
	if path, err := filepath.Abs(dir); err == nil {
		dir = path
	}
	if path, err := filepath.EvalSymlinks(dir); err == nil {
		dir = path
	}
	if dir == systemRunDir || dir == "/var"+systemRunDir {
		return name
	}
	sum := sha256.Sum256([]byte(dir))
	return name + "-" + hex.EncodeToString(sum[:8])
}

// baseCgroup returns the cgroup that the daemon may manage. If systemd has delegated the daemon's own cgroup, it
// is that one, and the daemon moves into a child. Otherwise it is a new cgroup.
func baseCgroup() (string, error) {
	root, err := cgroup2Mount()
	if err != nil {
		return "", err
	}
	own, err := ownCgroup("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	if !strings.HasSuffix(own, ".service") || os.Getenv("NOTIFY_SOCKET") == "" {
		return filepath.Join(root, "clinit"), nil
	}
	// A cgroup that contains processes cannot enable controllers for its children.
	return filepath.Join(root, own), enter(filepath.Join(root, own, "daemon"))
}

// enter creates a cgroup and moves this process into it.
func enter(cgroup string) error {
	if err := os.MkdirAll(cgroup, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(cgroup, "cgroup.procs"), []byte("0"), 0) // 0 means the calling process
}

// cgroup2Mount returns the mount point of cgroup2, and mounts it if necessary.
func cgroup2Mount() (string, error) {
	mounts, err := procfs.New("/").Here("cgroup2")
	if err != nil {
		return "", err
	}
	if len(mounts) > 0 {
		return mounts[0].Target, nil
	}
	target := defaultMount
	if isMountPoint(target) {
		target = fallbackMount
		if err := os.MkdirAll(target, 0o755); err != nil {
			return "", err
		}
	}
	if err := unix.Mount("none", target, "cgroup2", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
		return "", fmt.Errorf("mount cgroup2 on %s: %w", target, err)
	}
	return target, nil
}

// isMountPoint reports whether a directory is on a different file system from its parent. It misses a bind mount
// within one file system. The mount table would not do: it also lists mounts that a later mount has hidden.
func isMountPoint(dir string) bool {
	var stat, parent unix.Stat_t
	return unix.Stat(dir, &stat) == nil && unix.Stat(filepath.Dir(dir), &parent) == nil && stat.Dev != parent.Dev
}

// ownCgroup returns the cgroup2 of a process, relative to the mount point. See cgroups(7).
func ownCgroup(file string) (string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(text)) {
		if path, ok := strings.CutPrefix(line, "0::"); ok {
			return strings.TrimSuffix(path, "\n"), nil
		}
	}
	return "", errors.New("this kernel has no cgroup2")
}

func (p *Place) cgroup(id ID) string { return filepath.Join(p.Cgroup, id.String()) }

// scope returns the cgroup or session of a run. Without a readable pid file, the session is the zero value, which is
// always empty.
func (p *Place) scope(id ID) scope {
	if p.Cgroup != "" {
		return cgroup(p.cgroup(id))
	}
	main, err := readMain(p.file(id, "pid"))
	if err != nil {
		return session{}
	}
	return session(main)
}

// RunsProgram reports whether the cgroup of a run has a process with a name. Without cgroups it returns false.
func (p *Place) RunsProgram(id ID, name string) bool {
	hasName := func(pid int) bool { return procfs.Command(procfs.New("/").Process(pid)) == name }
	return p.Cgroup != "" && slices.ContainsFunc(cgroup(p.cgroup(id)).procs(), hasName)
}

// Sweep stops the processes in cgroups or sessions that belong to no known run, because their record was lost. It
// sends SIGTERM, and SIGKILL after half of limit. It waits up to limit for them to exit, and returns the names of
// these runs.
func (p *Place) Sweep(known []ID, limit time.Duration) []string {
	scopes := p.allScopes()
	// Skip the known runs, and remove the scopes that are already empty.
	maps.DeleteFunc(scopes, func(name string, s scope) bool { return isKnown(name, known) || s.remove() })
	names := slices.Sorted(maps.Keys(scopes))
	for _, s := range scopes {
		s.signal(unix.SIGTERM)
	}
	for began := time.Now(); len(scopes) > 0 && time.Since(began) < limit; time.Sleep(pollInterval) {
		for name, s := range scopes {
			if s.remove() {
				delete(scopes, name)
			} else if time.Since(began) > limit/2 {
				s.kill()
			}
		}
	}
	p.removeStaleFiles(known, scopes)
	return names
}

// allScopes returns the cgroups or sessions that certainly belong to this Place, by the names of their runs.
func (p *Place) allScopes() map[string]scope {
	scopes := make(map[string]scope)
	if p.Cgroup == "" {
		files, _ := os.ReadDir(p.dir)
		for _, f := range files {
			path := filepath.Join(p.dir, f.Name())
			if name, ok := strings.CutSuffix(f.Name(), ".pid"); ok && isFromThisBoot(path) {
				if main, err := readMain(path); err == nil {
					scopes[name] = session(main)
				}
			}
		}
	} else if !p.shared {
		entries, _ := os.ReadDir(p.Cgroup)
		for _, e := range entries {
			if e.IsDir() {
				scopes[e.Name()] = cgroup(filepath.Join(p.Cgroup, e.Name()))
			}
		}
	}
	return scopes
}

// removeStaleFiles removes the files of runs that are neither known nor still running.
func (p *Place) removeStaleFiles(known []ID, running map[string]scope) {
	files, err := os.ReadDir(p.dir)
	if err != nil {
		return
	}
	for _, f := range files {
		if name := strings.TrimSuffix(f.Name(), filepath.Ext(f.Name())); !isKnown(name, known) && running[name] == nil {
			_ = runfiles.Spares(p.dir).Remove(filepath.Join(p.dir, f.Name()))
		}
	}
}

func isKnown(name string, known []ID) bool {
	return slices.ContainsFunc(known, func(id ID) bool { return name == id.String() })
}

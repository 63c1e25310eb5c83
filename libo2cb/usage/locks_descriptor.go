// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

// This file finds the locks that a process has open, from its descriptors in /proc.
//
// libo2dlm publishes two more facts through memfds (anonymous files, whose names /proc shows): the lock that a
// process waits for, and the locks that it has released but keeps open for reuse. It also opens a lock with O_PATH
// while it waits, which does not take the lock.

// lock is a lock file or a domain's directory that a process has open.
type lock struct {
	domain   string
	resource string    // empty for the domain's directory
	open     LockLevel // the level at which the lock was opened; empty for O_PATH
	flocked  LockLevel // of the flock(2) that the descriptor has; empty for none
	cached   bool      // the process has released the lock, and keeps it for a moment
	listing  bool      // the process only lists the directory
	request  string    // for a helper lock or the directory: the lock that the process waits for, if known
}

// eachLock calls do for each file that a process has open on dlmfs, wherever that is or was
// mounted and whatever the process's root directory is. It sees only the processes whose
// descriptors it may read: all for root. If wanted is not nil, it examines only the paths that wanted accepts.
func (v *View) eachLock(ctx context.Context, mounts *procfs.Mounts, wanted func(string) bool, do func(pid int, l lock)) error {
	if !v.proc.Knows(dlmfsType) {
		return nil
	}
	return v.proc.Programs(ctx, func(p procfs.Program) {
		var locks []lock
		// links[i] is the path in /proc of the descriptor of locks[i]. The other two hold what libo2dlm's memfds
		// show.
		var links, cachedLists, waitNames []string
		p.DescriptorsTo(wanted, func(d procfs.Descriptor) {
			if strings.HasPrefix(d.Path, cachedFile) {
				cachedLists = append(cachedLists, d.Link)
			} else if name, is := strings.CutPrefix(d.Path, waitingFile); is {
				waitNames = append(waitNames, name)
			} else if l, ok := v.lockOf(d, mounts); ok {
				locks, links = append(locks, l), append(links, d.Link)
			}
		})
		for _, l := range nameQueues(locks, waitNames) {
			do(p.PID, l)
		}
		kept := keptGates(locks)
		for i, l := range locks {
			// These belong to a hold that is reported anyway, and would look like requests.
			if dlmfs.IsFlag(l.resource) || kept[[2]string{l.domain, l.resource}] {
				continue
			}
			l.cached = slices.ContainsFunc(cachedLists, func(list string) bool { return isCached(list, links[i]) })
			do(p.PID, l)
		}
		// A working directory or root directory in a domain keeps it joined too.
		for _, name := range []string{"cwd", "root"} {
			if domain := v.domainAt(filepath.Join(p.Dir, name), mounts); domain != "" {
				do(p.PID, lock{domain: domain})
			}
		}
	})
}

// keptGates returns the domains and gates of the locks that a process holds exclusively. It keeps such a gate for the
// first moments of the hold.
func keptGates(locks []lock) map[[2]string]bool {
	gates := map[[2]string]bool{}
	for _, l := range locks {
		if l.flocked == ExclusiveLock && !dlmfs.IsGate(l.resource) {
			gates[[2]string{l.domain, dlmfs.Gate(l.resource)}] = true
		}
	}
	return gates
}

// mayBeLock returns a function that reports whether a path can lead to dlmfs, or to a memfd of libo2dlm.
// It misses a domain's folder that was bound under another name by a mount that is not in Kept.
// So a decision to stop a heartbeat must not rely on it.
func mayBeLock(mounts *procfs.Mounts, domains map[string]*Domain) func(string) bool {
	var folders []string
	for _, m := range mounts.Kept {
		if m.Type == dlmfsType {
			folders = append(folders, m.Path)
		}
	}
	return func(path string) bool {
		if strings.HasPrefix(path, cachedFile) || strings.HasPrefix(path, waitingFile) {
			return true
		}
		path = strings.TrimSuffix(path, " (deleted)")
		dir, name := filepath.Split(path)
		// After a lazy unmount, the path is /DOMAIN/LOCK or shorter.
		mayBeUnmounted := strings.Count(path, "/") <= 2 && path != os.DevNull
		namesDomain := domains[name] != nil || domains[filepath.Base(dir)] != nil
		return mayBeUnmounted || namesDomain ||
			slices.ContainsFunc(folders, func(folder string) bool { return procfs.Within(path, folder) })
	}
}

// waitingFile begins the path of a memfd that names the lock for which a process waits.
const waitingFile = "/memfd:" + dlmfs.Waiting

// nameQueues works out which locks a process is waiting for, and returns them. locks are its open files on dlmfs,
// and waitNames the DOMAIN/LOCK names of its memfds. It also sets the field request in the elements of locks that
// belong to such a wait: the helper locks of the queue, and the domain's directory. The directory is included
// because a request that has bypassed the queue has nothing else open.
//
// The candidates are the names of the memfds and the O_PATH descriptors. Any user can create a memfd, so a name
// counts only if the process also has the domain's directory or a helper lock of the queue open.
func nameQueues(locks []lock, waitNames []string) (requested []lock) {
	var candidates []lock
	for _, name := range waitNames {
		domain, resource := split(name)
		candidates = append(candidates, lock{domain: domain, resource: resource})
	}
	for _, l := range locks {
		if l.open == "" && l.resource != "" {
			candidates = append(candidates, l)
		}
	}
	for n, c := range candidates {
		queue := dlmfs.Queue(c.resource)
		fromMemfd := n < len(waitNames) // those candidates were added first
		for i, l := range locks {
			matches := strings.HasPrefix(l.resource, queue) || (l.resource == "" && fromMemfd)
			if l.domain == c.domain && matches {
				locks[i].request = c.resource
				requested = append(requested, c)
			}
		}
	}
	return requested
}

// cachedFile begins the path of a memfd that lists the locks which a process only caches.
const cachedFile = "/memfd:" + dlmfs.CachedList

// isCached reports whether the memfd list marks the descriptor link as cached. Both must be in one descriptor table.
func isCached(list, link string) bool {
	fd, err := strconv.ParseInt(filepath.Base(link), 10, 32)
	if err != nil || filepath.Dir(list) != filepath.Dir(link) {
		return false
	}
	f, err := os.Open(list)
	if err != nil {
		return false
	}
	defer f.Close()
	// The list has four bytes for each descriptor number. They are not zero if that descriptor is cached.
	var word [4]byte
	_, err = f.ReadAt(word[:], 4*fd)
	return err == nil && word != [4]byte{}
}

// domainAt returns the domain to which a process's link cwd or root leads, or "".
func (v *View) domainAt(link string, mounts *procfs.Mounts) string {
	path, err := os.Readlink(link)
	containsPath := func(m procfs.Mount) bool { return m.Type == dlmfsType && procfs.Within(path, m.Path) }
	if err != nil || !slices.ContainsFunc(mounts.Kept, containsPath) {
		return "" // do not touch other file systems, which may hang
	}
	id, err := procfs.MountOf(link)
	if err != nil {
		return ""
	}
	l, _ := v.lockOf(procfs.Descriptor{Link: link, Path: path, Mount: id}, mounts)
	return l.domain
}

// lockOf returns the lock of a descriptor, if it is on dlmfs. An O_PATH descriptor does not hold its lock.
// Package libo2dlm opens one to show which lock it waits for.
func (v *View) lockOf(d procfs.Descriptor, mounts *procfs.Mounts) (l lock, ok bool) {
	// m is nil for a mount of a type that was not asked for, and for one that is in no mount table. Info.Place means
	// O_PATH.
	m := mounts.ByID(d.Mount)
	if d.Info.Place() && m == nil {
		return l, false
	}
	if m != nil && m.Type != dlmfsType {
		return l, false
	}
	if m != nil && procfs.Within(d.Path, m.Path) {
		// The usual case. m.Root matters if only one domain's directory is mounted there.
		belowMount := strings.TrimPrefix(d.Path, strings.TrimSuffix(m.Path, "/"))
		l.domain, l.resource = split(strings.TrimSuffix(m.Root, "/") + belowMount)
	} else if m != nil || !mounts.Listed(d.Mount) {
		// The path is not below its mount point, or the mount was removed while in use (umount -l).
		l.domain, l.resource = v.unmounted(d)
	}
	if d.Info.Place() {
		return l, l.domain != ""
	}
	l.open, l.flocked = levels(d.Info)
	l.listing = dlmfs.IsListing(d.Info.Flags)
	return l, l.domain != ""
}

// split splits a path in dlmfs into domain and resource. It ignores the suffix " (deleted)", because an unlinked file
// still holds its lock.
func split(path string) (domain, resource string) {
	domain, resource, _ = strings.Cut(strings.Trim(strings.TrimSuffix(path, " (deleted)"), "/"), "/")
	return domain, resource
}

// unmounted returns the domain and the resource of a lock file whose mount is in no mount table, or whose path is not
// below its mount point. It ignores directories.
func (v *View) unmounted(d procfs.Descriptor) (domain, resource string) {
	if !v.proc.Own() {
		return "", ""
	}
	f, ok := procfs.OnMagic(d.Link, dlmfs.Magic)
	if !ok {
		return "", ""
	}
	defer f.Close()
	var st unix.Stat_t
	if unix.Fstat(int(f.Fd()), &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return "", ""
	}
	dir, resource := filepath.Split(strings.TrimSuffix(d.Path, " (deleted)"))
	domain = filepath.Base(dir)
	if domain == "/" {
		domain = unknownDomain
	}
	return domain, resource
}

// unknownDomain is shown if the name of a domain cannot be determined.
const unknownDomain = "(unknown)"

// levels returns the level that a lock was opened at and that of the flock(2).
func levels(i procfs.Info) (open, flocked LockLevel) {
	open = ExclusiveLock
	if i.Flags&unix.O_ACCMODE == unix.O_RDONLY {
		open = SharedLock
	}
	switch {
	case i.WriteLock:
		flocked = ExclusiveLock
	case i.ReadLock:
		flocked = SharedLock
	}
	return open, flocked
}

// SPDX-License-Identifier: Apache-2.0

package guesthook

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/libvirt/guestlock"
	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
)

// This file takes and releases a guest's flock(2) locks. The holder holds all of them shared, except for the host
// file. To "prove" a lock is to take it exclusively for a moment, which shows that no other process has it. The gate
// is a lock file on each volume that lets only one holder at a time change such a lock.

// mode says why a holder takes locks.
type mode string

const (
	starting mode = "start"    // no other host may have the locks
	incoming mode = "incoming" // the source of the migration has them too
	adopting mode = "adopt"    // the guest already uses the files, so a conflict can only be reported
)

// kind is the role of a locked file.
type kind string

const (
	guestFile   kind = "guest"   // UUID/lock, which stands for the guest itself
	hostFile    kind = "host"    // UUID/host.HOST, which shows that this host has the guest
	imageFile   kind = "image"   // an image that the guest writes
	backingFile kind = "backing" // a file behind such an image
)

// lock is a file that a holder has locked.
type lock struct {
	Path     string
	Kind     kind
	Volume   guestlock.Volume
	Unproven bool // it is not known whether this guest is the only user of the image
	Conflict bool // another guest or program has a lock on the image
	file     *os.File
}

// lockSet is all locks of one guest on this host.
type lockSet struct {
	Domain guestlock.Domain
	Locks  []*lock
	host   Host
}

// wanted returns the locks that the guest needs, in the order in which to take them.
func (s *lockSet) wanted() (locks []*lock, err error) {
	images, err := s.host.Locate(s.Domain.Writable)
	if err != nil {
		return nil, err
	}
	backing, err := s.host.Locate(s.Domain.Backing)
	if err != nil {
		return nil, err
	}
	volumes := guestlock.VolumesOf(images)
	for _, v := range volumes {
		if v.LocalFlocks {
			return nil, fmt.Errorf("%s is mounted with localflocks, so other hosts do not see its locks: mount it without this option", v.Dir)
		}
		locks = append(locks, &lock{Path: v.Path(s.Domain.UUID, "lock"), Kind: guestFile, Volume: v})
	}
	for _, f := range images {
		locks = append(locks, &lock{Path: f.Path, Kind: imageFile, Volume: f.Volume})
	}
	for _, f := range backing {
		if find(locks, f.Path) == nil { // the target of a block commit is both
			locks = append(locks, &lock{Path: f.Path, Kind: backingFile, Volume: f.Volume})
		}
	}
	for _, v := range volumes {
		locks = append(locks, &lock{
			Path:   v.Path(s.Domain.UUID, guestlock.HostPrefix+s.host.Name()),
			Kind:   hostFile,
			Volume: v,
		})
	}
	return locks, nil
}

// update takes the locks that the guest lacks, and then releases those that it no longer needs.
// It reports whether the set of open files has changed. After an error it releases nothing.
func (s *lockSet) update(m mode) (changed bool, err error) {
	wanted, err := s.wanted()
	if err != nil {
		return false, err
	}
	for _, l := range wanted {
		if held := find(s.Locks, l.Path); held != nil {
			held.Kind = l.Kind // a snapshot turns an image into a backing file
			continue
		}
		// A start ends at the first failure. A guest that already runs gets as many of its locks as possible.
		if failed := s.take(l, m); failed != nil {
			err = errors.Join(err, failed)
			if m != adopting {
				break
			}
			continue
		}
		s.Locks = append(s.Locks, l)
		changed = true
	}
	if err != nil {
		return changed, err
	}
	var kept []*lock
	for _, l := range s.Locks {
		if find(wanted, l.Path) != nil || s.stillNeeds(l) {
			kept = append(kept, l)
		} else {
			l.file.Close()
			changed = true
		}
	}
	s.Locks = kept
	return changed, nil
}

// stillNeeds reports whether a lock belongs to an image that the guest still has. An image that was
// renamed or deleted is no longer found, but QEMU continues to write to it.
func (s *lockSet) stillNeeds(l *lock) bool {
	attached := func(l *lock) bool {
		return slices.ContainsFunc(s.Domain.Writable, func(i guestlock.Image) bool { return s.host.Path(i) == l.Path })
	}
	if l.Kind == imageFile || l.Kind == backingFile {
		return attached(l)
	}
	// The guest file and the host file are needed while any image on their volume is.
	return slices.ContainsFunc(s.Locks, func(other *lock) bool {
		return other.Volume.Dir == l.Volume.Dir && attached(other)
	})
}

func find(locks []*lock, path string) *lock {
	if i := slices.IndexFunc(locks, func(l *lock) bool { return l.Path == path }); i >= 0 {
		return locks[i]
	}
	return nil
}

// take opens and locks a file.
func (s *lockSet) take(l *lock, m mode) (err error) {
	switch l.Kind {
	case guestFile:
		l.file, err = create(l.Volume, s.Domain.UUID, "lock")
	case hostFile:
		l.file, err = create(l.Volume, s.Domain.UUID, guestlock.HostPrefix+s.host.Name())
	default:
		l.file, err = os.Open(l.Path)
	}
	if err != nil {
		return err
	}
	switch l.Kind {
	case hostFile: // wait, because Host.Hosts locks the file for a moment to test it
		err = l.wait(unix.LOCK_EX,
			fmt.Errorf("another host that is also named %s has the guest: give each host its own name", s.host.Name()))
	case backingFile: // it needs no gate, so its volume can be read-only
		err = l.wait(unix.LOCK_SH,
			fmt.Errorf("another program has locked the backing file %s: wait until it has finished", l.Path))
	default:
		err = s.share(l, m)
	}
	if err != nil {
		l.file.Close()
		return err
	}
	if l.Kind == imageFile {
		_ = hide(l.file) // after a failure, the survey reports the image
	}
	return nil
}

// wait locks a file that other processes lock only briefly. how is a mode of flock(2). After 20 seconds, it fails
// with timeoutErr.
func (l *lock) wait(how int, timeoutErr error) error {
	ctx, cancel := context.WithTimeoutCause(context.Background(), 20*time.Second, timeoutErr)
	defer cancel()
	return lockfile.Wait(ctx, l.file, how)
}

// share takes a shared lock. For a start, it first proves that the file has no other user.
func (s *lockSet) share(l *lock, m mode) error {
	l.Unproven = m == adopting && l.Kind == imageFile
	alone, locked, err := l.relock(m == starting)
	switch {
	case err != nil:
		return err
	case alone && locked:
		return nil
	case l.Kind != guestFile:
		return fmt.Errorf("another guest or program uses %s: run \"o2cb_ctl libvirt status\" on each host to find it",
			l.Path)
	}
	// Another host holds the guest's lock. Find its name for the message. That may take a moment, because a host
	// that has just been granted its start locks its host file last.
	for range 10 {
		if hosts, _ := guestlock.HostsOn([]guestlock.Volume{l.Volume}, s.Domain.UUID); len(hosts) > 0 {
			return fmt.Errorf("it runs on %s: shut it down there, or migrate it", strings.Join(hosts, " and "))
		}
		time.Sleep(50 * time.Millisecond)
	}
	return errors.New("another host is starting or stopping it: try again")
}

// relock takes a shared lock. If prove is set, it first tries an exclusive one. The gate keeps other hosts out in
// between.
//
// alone is false if the exclusive lock was refused, and is always true without prove. locked reports whether the
// holder now holds the shared lock.
func (l *lock) relock(prove bool) (alone, locked bool, err error) {
	gate, err := create(l.Volume, "gate")
	if err != nil {
		return false, false, err
	}
	defer gate.Close()
	if err := lockfile.Wait(context.Background(), gate, unix.LOCK_EX); err != nil {
		return false, false, err
	}
	alone = true
	if prove {
		if alone, err = guestlock.TryLock(l.file, unix.LOCK_EX); err != nil {
			return false, false, err
		}
	}
	if !alone && !l.Unproven {
		// The start is refused. Take no shared lock, because that could make the next start fail too. A guest that
		// already runs (Unproven) needs its shared lock in spite of the conflict.
		return false, false, nil
	}
	locked, err = guestlock.TryLock(l.file, unix.LOCK_SH)
	return alone, locked, err
}

// prove looks for other users of the images that were locked while the guest was already running. An image with a
// conflict stays unproven, so the next call tests it again.
func (s *lockSet) prove() {
	for _, l := range s.Locks {
		if !l.Unproven {
			continue
		}
		if l.Kind != imageFile { // it has become a backing file, which guests may share
			l.Conflict = false
			continue
		}
		if others, err := s.otherHosts(); err != nil || len(others) > 0 {
			return // the guest's own locks on the other host would look like a conflict
		}
		alone, locked, err := l.relock(true)
		if err == nil {
			l.Conflict = !alone || !locked
			l.Unproven = l.Conflict
		}
	}
}

// volumes returns the volumes on which the guest has its lock file.
func (s *lockSet) volumes() (volumes []guestlock.Volume) {
	for _, l := range s.Locks {
		if l.Kind == guestFile {
			volumes = append(volumes, l.Volume)
		}
	}
	return volumes
}

// otherHosts returns the hosts other than this one that have the guest now.
func (s *lockSet) otherHosts() ([]string, error) {
	hosts, err := guestlock.HostsOn(s.volumes(), s.Domain.UUID)
	return slices.DeleteFunc(hosts, func(name string) bool { return name == s.host.Name() }), err
}

// release releases all locks, and the host files last. So once no host file is locked, no other lock can prevent a
// start.
func (s *lockSet) release() {
	for _, last := range []bool{false, true} {
		for _, l := range s.Locks {
			if (l.Kind == hostFile) == last {
				l.file.Close()
			}
		}
	}
	s.Locks = nil
}

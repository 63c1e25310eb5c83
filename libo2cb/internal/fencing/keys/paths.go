// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/watch"
)

// This file keeps this node's key valid on all paths to a disk. A disk can list a key and still refuse some writes of
// its node: through a new path, or because of a fault of the Linux iSCSI target. The cure for both is to register the
// key again. That must never give a key back to a node that has been fenced.

// needsRenewal reports whether the disk may refuse this node although it lists its key. See [reservation.Disk.Renew].
// removedEarlierBoot says that the caller has just removed the key of an earlier boot of this node.
func (g *guard) needsRenewal(s situation, f facts, removedEarlierBoot bool) bool {
	aboutToUse := s.refusesWrites != nil
	if !aboutToUse {
		return false
	}
	// A renewal would bring back a key that another machine has removed.
	if !f.hasKey() {
		return false
	}
	// A node that uses the disk never renews its key, because that could undo a fence.
	if _, inUse := useOf(g.Machine, g.disk); inUse {
		return false
	}
	// Removing the key of an earlier boot triggers fault 20 in docs/kernel-faults.md. A test write could miss that fault,
	// because it tries only one path, and shows nothing before the disk is reserved.
	if removedEarlierBoot {
		return true
	}
	return f.protected() && s.refusesWrites()
}

// maintain registers this node's key on new paths, and brings the disk's record up to date.
func (g *guard) maintain(f facts, old record) error {
	// On a new path, a key that the disk no longer has would undo a fence.
	if !slices.Contains(f.keys, old.Key) {
		return nil
	}
	r := old
	r.Disk = g.disk.Name
	r.Reserved = f.wasReserved || f.protected()
	r.Protected = f.protected()

	var err error
	if len(missingPaths(g.disk, r)) > 0 {
		err = g.addPaths(&r)
	}
	changed := r.Disk != old.Disk || r.Reserved != old.Reserved || r.Protected != old.Protected || !slices.Equal(r.Paths, old.Paths)
	if changed {
		if contents := g.disk.Contents(); len(contents) > 0 {
			r.Device = contents[0]
		}
		err = errors.Join(err, g.save(r))
	}
	return err
}

// addPaths registers the key of a record on the paths that lack it, and updates r.Paths. Its error is a [pathError].
func (g *guard) addPaths(r *record) error {
	paths, err := g.disk.AddPaths(uint64(r.Key), r.Paths)
	r.Paths = paths
	missing := len(missingPaths(g.disk, *r))
	if err != nil {
		return &pathError{err}
	}
	if missing > 0 {
		return &pathError{fmt.Errorf("%d of its %d paths cannot be reached", missing, len(g.disk.Paths()))}
	}
	return nil
}

// updateMultipathd gives multipathd each key that this node has on a disk, and retries until the daemon accepts it or ctx
// ends. The daemon may have been busy or stopped during the registration. It would then remove the key from a path that
// fails and returns. This has its own goroutine, because a daemon that hangs must not delay a fence.
func (s *Service) updateMultipathd(ctx context.Context, id string) {
	var accepted key
	for range s.Every(ctx, watch.IdleInterval) {
		s.mu.Lock()
		disk, found := s.storage.disk(id)
		state := s.states[id]
		s.mu.Unlock()
		// On a returning path, a key that the disk no longer has could undo a fence.
		isOnDisk := slices.Contains(state.keys, state.own)
		if !found || !isOnDisk || state.own == accepted {
			continue
		}
		if err := disk.TellMultipathd(uint64(state.own)); err != nil {
			_ = s.Sleep(ctx, retryTime)
			continue
		}
		accepted = state.own
	}
}

// missingPaths returns the paths to a disk on which the key of a record is not registered.
func missingPaths(d host.Disk, r record) []string {
	return slices.DeleteFunc(d.Paths(), func(path string) bool { return slices.Contains(r.Paths, path) })
}

// pathError says that a path has no key. The node can write through its other paths, so this fails no mount and no fence.
type pathError struct{ error }

func (e *pathError) Error() string { return "a path has no key: " + e.error.Error() }

func isPathError(err error) bool {
	_, is := errors.AsType[*pathError](err)
	return is
}

// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
)

// The mode automatic reserves a disk with LVM only if it is full: all its space belongs to volumes of this cluster that
// are active here. An administrator can change that at any time. This file then ends the reservation, because it would
// lock out the user of a new logical volume, and a healthy node could lose its key beside one.

const (
	// layoutTime is the time between two checks of the logical volumes on a disk.
	layoutTime = 3 * time.Second
	// fullDir has an empty file for each disk that this node has found full in the mode automatic.
	fullDir = "/var/lib/clinit/full-disks"
)

// hasLogicalVolumes reports whether LVM has active volumes on a disk.
func hasLogicalVolumes(m host.Machine, disk host.Disk) bool {
	return slices.ContainsFunc(disk.Contents(), func(name string) bool { return blockdev.IsOnLVM(m.Root, name) })
}

// watchLayout checks the logical volumes of a disk until ctx ends. It has its own goroutine, because a suspended volume
// blocks its readers, and must not delay a fence.
func (s *Service) watchLayout(ctx context.Context, id string) {
	defer s.layoutProblems.Delete(id)
	for range s.Every(ctx, layoutTime) {
		setup, found := s.setupOf(id)
		if !found {
			return
		}
		s.mu.Lock()
		state := s.states[id].report.State
		s.mu.Unlock()
		if err := s.followLayout(ctx, setup, state); err != nil {
			s.layoutProblems.Store(id, err.Error())
		} else {
			s.layoutProblems.Delete(id)
		}
	}
}

// followLayout clears a disk that is no longer full. It returns an error if the reservation has to stay.
func (s *Service) followLayout(ctx context.Context, setup diskSetup, state string) error {
	disk := setup.disk
	if !hasLogicalVolumes(s.Machine, disk) {
		return nil
	}
	// The file outlasts a boot, after which other volumes can be active.
	mark := s.Path(fullDir, strings.TrimSuffix(filepath.Base(string(recordOf(s.Machine, disk))), recordSuffix))
	if setup.mode != automatic {
		_ = os.Remove(mark)
		return nil
	}
	if state != Protected && state != Waiting {
		return nil
	}
	_, markErr := os.Stat(mark)
	wasFull := markErr == nil

	c := s.Online()
	reason := checkLayout(s.Machine, setup, c)
	if reason == nil {
		if !wasFull {
			_ = smallfile.MakeDirectories(filepath.Dir(mark))
			_ = smallfile.Write(mark, nil, 0o644) // the next check tries again
		}
		return nil
	}
	// A disk that cannot be read has not changed, and must keep its protection.
	if !errors.Is(reason, reservation.ErrHiddenVolumes) && !errors.Is(reason, reservation.ErrUnsupported) {
		return nil
	}
	// A disk that was never full was reserved on purpose, by a node with the setting true.
	if !wasFull || state != Protected {
		return nil
	}

	v := &diskView{Machine: s.Machine, disk: disk, cluster: c}
	return v.withLock(ctx, func(v *diskView) error {
		// Another node has been faster, or has fenced this one.
		if !v.protected() || !v.hasKey() {
			return nil
		}
		if len(v.foreign) > 0 {
			return fmt.Errorf("%w; its reservation should end, but %w", reason, errForeignKeys)
		}
		// A node without a key may be fenced and paused. Only the reservation keeps it from overwriting data.
		if missing := keyless(host.Numbers(c), v.keys); len(missing) > 0 {
			return fmt.Errorf("%w; its reservation ends when you have mounted a volume of it on %s",
				reason, strings.Join(host.Names(c, missing), ", "))
		}
		// The keys go too. A node on which all volumes are active would take them as consent, and reserve the disk again.
		if err := disk.Clear(uint64(v.own)); err != nil {
			return fmt.Errorf("%w; its reservation should end: %w", reason, err)
		}
		s.log.Warnf("storage fencing has ended on %s: %v", disk.Name, reason)
		return nil
	})
}

// checkLayout returns an error unless a disk is full.
func checkLayout(m host.Machine, setup diskSetup, c *cluster.Cluster) error {
	if err := setup.disk.Risk(); err != nil {
		return err
	}
	return checkContents(m, setup.disk, c.Name, setup.devices...)
}

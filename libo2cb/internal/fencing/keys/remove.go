// SPDX-License-Identifier: Apache-2.0

package keys

import (
	"context"
	"errors"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
)

// This file removes the keys of a node that is known to be off, without waiting for the dead time. The other nodes replay
// its journal right afterwards. The removal keeps the volumes safe if a fence device was wrong, and the node still runs.

// Remove removes a node's keys from the disks that this node uses. off reports whether the node is still known to be off.
// tell is called after each change of a disk, and may be nil.
func Remove(ctx context.Context, m host.Machine, c *cluster.Cluster, node int, off func() bool, tell func(string)) error {
	// off is called again after each reading of a disk. While a disk hangs, the node can boot and register a new key.
	// Without this check, that healthy boot would lose its key.
	choose := func(keys []key) []key {
		return filterKeys(keys, func(k key) bool { return k.node() == node && off() })
	}
	for _, disk := range guardedStorage(m, c).disks {
		// A disk that was never reserved has nothing to fence, so its failure must not prevent the fence. If the record
		// cannot be read, the disk may be reserved, and the guard returns that error.
		r, err := recordOf(m, disk).load()
		if err == nil && !r.Reserved {
			continue
		}
		if _, err := newStrictGuard(m, disk, tell).remove(ctx, c, choose); err != nil {
			return fmt.Errorf("remove its key from %s: %w", disk.Name, err)
		}
	}
	return nil
}

// remove removes some keys from the guard's disk. After each reading, choose gets the disk's keys, and returns those to
// remove. remove fails unless these keys are gone, or the disk is not protected.
func (g *guard) remove(ctx context.Context, c *cluster.Cluster, choose func([]key) []key) (outcome, error) {
	o, err := g.step(ctx, situation{cluster: c, mode: readMode(g.Machine), dead: choose})
	if o.fenced {
		// This node is fenced itself, and has removed nothing. Without an error, the caller would go on to recover
		// a node that can still write.
		return o, o.checkUsable(g.disk, err)
	}
	if isPathError(err) {
		return o, nil // the keys are gone
	}
	if !o.protected() && errors.Is(err, reservation.ErrUnsupported) {
		return o, nil // the disk has no reservations
	}
	return o, err
}

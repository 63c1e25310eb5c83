// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"context"
	"errors"
	"fmt"

	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
)

// ErrFenced means that a disk is reserved and this node cannot get a key.
var ErrFenced = errors.New("this node may not write to the disk")

// Join registers this node's key on the disks below a block device, if storage fencing is on or the cluster
// has reserved them. It also removes the keys of this node's earlier boots. So call it only when no other
// machine runs with this node's number: see package admission.
//
// Join also empties the device's page cache, so that a mount replays the journals of dead nodes from the disk.
//
// Join fails only if this cluster has reserved a disk, and it would refuse this node's writes. The service
// reports all other problems.
func Join(ctx context.Context, device string) error {
	dropCache(device)
	_, disks, err := disksBelow(device)
	if err != nil {
		return nil // it cannot be reserved
	}
	c, _, err := onlineCluster()
	if err != nil {
		return nil // the heartbeat and the mount will fail, and say why
	}
	set, err := readSettings("/")
	enabled := err == nil && set.StorageFencing
	for _, disk := range disks {
		// A mount must not get past a fence, even if the service has not noticed it yet.
		g := &guard{name: disk.Name, disk: disk, store: recordOf(disk.ID), hadKey: true}
		s := situationOf(c, enabled, disk)
		s.admitted = true
		o, err := g.step(ctx, s)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := o.lockedOut(disk, err); err != nil {
			return err
		}
	}
	return nil
}

// lockedOut returns the error for a disk that would refuse this node's writes. failure is the step's error.
func (o outcome) lockedOut(disk *reservation.Disk, failure error) error {
	switch {
	case !o.protected() || o.hasKey() && (failure == nil || errors.As(failure, new(*pathError))):
		return nil
	case o.hasKey(): // an earlier boot of this node may be paused, and can still write
		return fmt.Errorf("%w; to switch storage fencing off, see o2cb_ctl fence --help", failure)
	case o.fenced:
		return fmt.Errorf("%w: another node has removed its key from %s; reboot this node", ErrFenced, disk.Name)
	case failure == nil:
		failure = errNoKey
	}
	return fmt.Errorf("%w: %s is reserved: %w", ErrFenced, disk.Name, failure)
}

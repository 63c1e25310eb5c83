// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"

	"github.com/o2cb-go/o2cb/internal/latemount"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// disk returns the volume as package join reads it.
func (r *candidate) disk(k *Keeper) host.Volume {
	return host.VolumeAt(k.root, r.volume.Device, r.volume)
}

// handleAbort cleans up after a start that the kernel has aborted. It replaces the cause of the failure if it finds one,
// because the kernel returns EIO for every cause.
func (k *Keeper) handleAbort(ctx context.Context, r candidate, c *cluster.Cluster, before join.Members, failure error) error {
	halfStarted := errors.Is(failure, configfs.ErrHalfStarted)
	explained := failure
	if !halfStarted && join.ReadMembers(c, r.disk(k)).ExplainAbort(before) {
		explained = &Error{Op: "start", Cluster: r.Cluster, Region: r.volume.UUID, Device: r.Device,
			Err:  abortError{latemount.ErrMembersChanged, failure},
			Mend: "repeat the command when they have finished; to see them, type: o2cb_ctl heartbeat status"}
	}
	if r.Trust {
		return explained
	}
	leftover, _ := r.ownBlock(c) // an unreadable block is not cleared
	switch err := k.watchAfterAbort(ctx, r, c); {
	case errors.Is(err, admission.ErrNumberTaken) && halfStarted: // the failure says what to do about the region
		return withCleanup(startError(r.Request, r.volume.UUID, err), failure)
	case errors.Is(err, admission.ErrNumberTaken):
		return startError(r.Request, r.volume.UUID, abortError{err, failure})
	case err == nil && !halfStarted:
		return withCleanup(explained, k.clearBlock(r, c, leftover))
	}
	return explained
}

// abortError prints only the cause of an abort. It wraps the kernel's error too, by which a late mount knows that it may try again.
type abortError struct{ cause, kernel error }

func (e abortError) Error() string   { return e.cause.Error() }
func (e abortError) Unwrap() []error { return []error{e.cause, e.kernel} }

// watchAfterAbort finds a machine with this node's number that has started at the same time.
func (k *Keeper) watchAfterAbort(ctx context.Context, r candidate, c *cluster.Cluster) error {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), liveness.QuietTime) // a cancelled start must clear its block too
	defer stop()
	device, err := volume.FileDevice(r.dev)
	if err != nil {
		return err
	}
	err = k.watchIntruders(ctx, device, r.volume, c)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// clearBlock marks this node's block as stopped, which the kernel omits after an aborted start. Otherwise the other
// nodes, and this node's next start, would wait for the dead time. A block that differs from leftover has another writer.
func (k *Keeper) clearBlock(r candidate, c *cluster.Cluster, leftover volume.Slot) error {
	if !leftover.Valid || leftover.Generation == 0 {
		return nil
	}
	if block, err := r.ownBlock(c); err != nil || block != leftover {
		return err
	}
	return r.disk(k).EditBlock(leftover.Number, func(raw []byte) bool {
		hbblock.Stop(raw)
		return true
	})
}

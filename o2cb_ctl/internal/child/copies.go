// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/copies"
)

// findCopies is the job of DevicesForMount and DevicesForStatus. Its argument is forMount or forStatus.
const findCopies = "o2cb_ctl find-copies"

const (
	forMount  = "mount"
	forStatus = "status"
)

func init() {
	register(findCopies, func(ctx context.Context, root string, args []string) ([]copies.Device, error) {
		read := func(_ context.Context, name string) (*volume.Volume, error) { return readMountable(root, name) }
		if len(args) == 1 && args[0] == forMount {
			return copies.Search{Root: root, Quiet: 1500 * time.Millisecond, Read: read}.Devices(ctx)
		}
		// The status is taken every minute. The lock lets at most one process block on a disk. Only root can take it.
		readInTurn := func(ctx context.Context, name string) (*volume.Volume, error) {
			if turn, err := beat.TakeTurn(ctx, filepath.Join(turnDir, "copies-"+name)); err == nil {
				defer turn.Close()
			} else if ctx.Err() != nil {
				return nil, err
			}
			return read(ctx, name)
		}
		return copies.Search{Root: root, Quiet: 600 * time.Millisecond, Read: readInTurn}.Devices(ctx)
	})
}

// readMountable returns the volume on a device, unless the device has another owner.
func readMountable(root, name string) (*volume.Volume, error) {
	path, err := volume.Node(root, name)
	if err != nil {
		return nil, err
	}
	v, err := volume.Open(path)
	if err != nil {
		return nil, err
	}
	// Only the whole disk shows that a partition belongs to DRBD or a RAID that is not running.
	if blockdev.ByName(root, name).IsPartition() {
		if _, err := volume.Locate(root, path); errors.Is(err, volume.ErrOccupied) {
			return nil, err
		}
	}
	return v, nil
}

// DevicesForMount returns this machine's devices that hold a volume. A disk that hangs delays it by 1.5 seconds.
func DevicesForMount(ctx context.Context) ([]copies.Device, error) {
	return ask[[]copies.Device](ctx, "look for copies", findCopies, "/", []string{forMount})
}

// DevicesForStatus is like DevicesForMount, for a caller that runs often and must answer within a second.
func DevicesForStatus(ctx context.Context) ([]copies.Device, error) {
	ctx, stop := context.WithTimeout(ctx, readLimit)
	defer stop()
	return ask[[]copies.Device](ctx, "look for copies", findCopies, "/", []string{forStatus})
}

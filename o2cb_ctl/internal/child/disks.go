// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Disks reads the heartbeats and the sizes of this machine's volumes for one command. It starts at most one child
// process for each disk. It is safe for concurrent use, and the caller must close it.
type Disks struct {
	root     string // has the lock files
	children beat.Disks
	findPath func(device string) (string, error)

	mu    sync.Mutex        // guards paths
	paths map[string]string // the results of findPath
}

// NewDisks returns Disks that keep their lock files below root. It starts no process.
func NewDisks(root string) *Disks {
	return &Disks{root: root, findPath: devicePath, paths: map[string]string{}}
}

// Close kills the child processes without waiting for them.
func (d *Disks) Close() { d.children.Close() }

// path returns the path for the kernel's name of a device.
func (d *Disks) path(device string) (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if path, known := d.paths[device]; known {
		return path, nil
	}
	path, err := d.findPath(device)
	if err == nil {
		d.paths[device] = path
	}
	return path, err
}

// open returns a reader for a region. For purpose, see turnFile.
func (d *Disks) open(device, region, purpose string) (*beat.BlockReader, error) {
	path, err := d.path(device)
	if err != nil {
		return nil, err
	}
	turn, err := turnFile(d.root, region, purpose)
	if err != nil {
		return nil, err
	}
	return d.children.Blocks(path, region, turn)
}

// startLimit is how long Start waits. The start of a process takes that long only on an overloaded machine.
const startLimit = 5 * time.Second

// Start starts the children for the running regions, and waits until they accept requests. It reads no disk.
func (d *Disks) Start(ctx context.Context, regions []libo2cb.RegionStatus) {
	ctx, stop := context.WithTimeout(ctx, startLimit)
	defer stop()
	var wait sync.WaitGroup
	for _, r := range regions {
		if path, err := d.path(r.Device); err == nil {
			wait.Go(func() { _ = d.children.Start(ctx, path) }) // the first read gets the error too
		}
	}
	wait.Wait()
}

// ReadBeating is [libo2cb.ReadBeating]. Of many commands that call it, only one hangs on a disk that does not respond.
func (d *Disks) ReadBeating(ctx context.Context, c *libo2cb.ClusterStatus) {
	libo2cb.ReadBeatingFrom(ctx, c, func(device, region string) (*beat.BlockReader, error) {
		return d.open(device, region, "read-")
	})
}

// ReadSizes fills in the sizes of the mounted volumes whose disks answer. It reads the superblocks,
// because statfs(2) takes a cluster lock, and would keep the volume busy while it waits for a dead node.
func (d *Disks) ReadSizes(ctx context.Context, volumes []libo2cb.VolumeStatus) {
	ctx, stop := context.WithTimeout(ctx, readLimit)
	defer stop()
	var wait sync.WaitGroup
	for i := range volumes {
		if v := &volumes[i]; v.DiskBytes > 0 {
			wait.Go(func() {
				if usage, err := d.children.Usage(ctx, v.Source, superblockTurn(d.root, v.Source)); err == nil {
					v.Bytes = usage.Size
					v.UsedBytes = usage.Used
					v.ReservedBytes = usage.Reserved
					v.Indexed = usage.Indexed
					v.UncheckedSince = reset.UncheckedAt(d.root).Since(usage.UUID, usage.LastCheck)
				}
			})
		}
	}
	wait.Wait()
}

// superblockTurn returns the lock file for reading the superblock of a device.
func superblockTurn(root, device string) string {
	return filepath.Join(rootpath.Join(root, turnDir), "read-"+filepath.Base(device))
}

// PeerOptions is like [PeerOptionsAt], but reads the heartbeat blocks through the children of d.
func (d *Disks) PeerOptions() libo2cb.PeerOptions { return peerOptions(d.blocksOf) }

// blocksOf reads the heartbeat blocks of a region once.
func (d *Disks) blocksOf(ctx context.Context, r cluster.Region) ([]volume.Slot, error) {
	reader, err := d.open(r.Device, r.Name, "ask-") // its own lock, so that it does not compete with a watch
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	reading, err := reader.Read(ctx)
	return reading.Slots, err
}

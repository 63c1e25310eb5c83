// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/internal/sys/rootpath"
	"github.com/o2cb-go/o2cb/internal/sys/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// devicePath returns the path of a device of this machine. name is the kernel's name, such as sdb1.
func devicePath(name string) (string, error) { return beat.DevicePath("/", name) }

// Reader returns the command that reads the heartbeat blocks of a region of this machine. name is the kernel's name
// of the region's device, such as sdb1.
func Reader(name, region string) (*exec.Cmd, error) {
	path, err := devicePath(name)
	if err != nil {
		return nil, err
	}
	return beat.ReaderCommand(path, region), nil
}

// turnDir has the lock files with which the processes that read a disk take turns.
const turnDir = "/run/o2cb"

// turnFile returns the lock file for reading a region, or "" unless this is root's process. With that lock, only one
// of many commands hangs on a disk that does not respond. purpose begins the name of the file, so reads with
// different purposes do not wait for each other.
func turnFile(root, region, purpose string) (string, error) {
	if os.Geteuid() != 0 {
		return "", nil
	}
	dir, err := filepath.Abs(rootpath.Join(root, turnDir))
	if err != nil {
		return "", err
	}
	if _, err := smallfile.MakeDirectory(dir); err != nil { // other users look for the journal there
		return "", err
	}
	return filepath.Join(dir, purpose+filepath.Base(region)), nil
}

// askPeers is the job that exchanges configurations with the other nodes. It reads a request from its standard
// input.
const askPeers = "o2cb_ctl ask-peers"

func init() {
	reexec.Register(askPeers, func([]string) error {
		const asking, changing = 3, 4 // the inherited descriptors of two lock files: see peers.Asker and libo2cb.Manager.Peers
		return peers.Serve(os.Stdin, os.Stdout, asking, changing)
	})
}

// PeerOptions returns the options with which a Manager queries the other nodes through a child process.
func PeerOptions() libo2cb.PeerOptions { return PeerOptionsAt("/") }

// PeerOptionsAt is like PeerOptions, but keeps its lock files below root.
func PeerOptionsAt(root string) libo2cb.PeerOptions {
	return peerOptions(func(ctx context.Context, r cluster.Region) ([]volume.Slot, error) {
		disks := NewDisks(root)
		defer disks.Close()
		return disks.blocksOf(ctx, r)
	})
}

// peerOptions returns the options for querying the other nodes. read reads the heartbeat blocks of a region.
func peerOptions(read func(context.Context, cluster.Region) ([]volume.Slot, error)) libo2cb.PeerOptions {
	return libo2cb.PeerOptions{Path: reexec.Program, Args: reexec.Command(askPeers).Args, Blocks: remember(read)}
}

// Republish shows the other nodes a change of this node's files, if it has published its configuration before.
func Republish(ctx context.Context, m *libo2cb.Manager) {
	o := PeerOptions()
	o.OnlyIfJoined = true
	_, _ = m.Publish(ctx, o) // the next status publishes again
}

// remember wraps read with a cache that keeps each region's blocks for a second, because a read can start a
// process.
func remember(read func(context.Context, cluster.Region) ([]volume.Slot, error)) func(context.Context, cluster.Region) ([]volume.Slot, error) {
	type reading struct {
		slots []volume.Slot
		until time.Time
	}
	last := map[string]reading{}
	return func(ctx context.Context, r cluster.Region) ([]volume.Slot, error) {
		if known := last[r.Name]; time.Now().Before(known.until) {
			return known.slots, nil
		}
		slots, err := read(ctx, r)
		if err == nil {
			last[r.Name] = reading{slots, time.Now().Add(time.Second)}
		}
		return slots, err
	}
}

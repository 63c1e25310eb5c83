// SPDX-License-Identifier: Apache-2.0

package child

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/internal/rootpath"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// readBlocks is the job that reads the heartbeat blocks of a region once for each line of its input. Its arguments
// are the device, the region and an optional lock file. The job takes that lock first, so that only one of many
// such processes can hang on the disk.
const readBlocks = "o2cb_ctl read-blocks"

func init() {
	reexec.Register(readBlocks, func(args []string) error {
		if len(args) != 2 && len(args) != 3 {
			return errors.New("only o2cb_ctl calls this program")
		}
		if len(args) == 3 {
			lock, err := beat.TakeTurn(context.Background(), args[2])
			if err != nil {
				return err
			}
			defer lock.Close()
		}
		debug.SetGCPercent(25) // by default, even a small process keeps 4 MiB of garbage
		return beat.ServeBlocks(args[0], args[1], os.Stdin, os.Stdout)
	})
}

// Reader returns the command that reads the heartbeat blocks of a region of this machine. name is the kernel's name
// of the region's device, such as sdb1.
func Reader(name, region string) (*exec.Cmd, error) {
	path, err := beat.DevicePath("/", name)
	if err != nil {
		return nil, err
	}
	return reexec.Command(readBlocks, path, region), nil
}

// turnDir has the lock files with which the processes that read a disk take turns.
const turnDir = "/run/o2cb"

// TurnReader is like Reader, but the process first waits for a lock. So of many calls of "o2cb_ctl status", only
// one hangs on a disk that does not respond. Only root's processes take the lock.
func TurnReader(device, region string) (*exec.Cmd, error) {
	return readInTurn("/", device, region, "read-")
}

// readInTurn implements TurnReader. purpose begins the name of the lock file, so processes with different purposes
// do not wait for each other.
func readInTurn(root, device, region, purpose string) (*exec.Cmd, error) {
	cmd, err := Reader(device, region)
	if err != nil || os.Geteuid() != 0 {
		return cmd, err
	}
	dir, err := filepath.Abs(rootpath.Join(root, turnDir))
	if err != nil {
		return nil, err
	}
	if _, err := smallfile.MakeDirectory(dir); err != nil { // other users look for the journal there
		return nil, err
	}
	cmd.Args = append(cmd.Args, filepath.Join(dir, purpose+filepath.Base(region)))
	return cmd, nil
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
	read := func(ctx context.Context, r cluster.Region) ([]volume.Slot, error) { return blocksOf(ctx, root, r) }
	return libo2cb.PeerOptions{Path: reexec.Program, Args: reexec.Command(askPeers).Args, Blocks: remember(read)}
}

// Republish shows the other nodes a change of this node's files, if it has published its configuration before.
func Republish(ctx context.Context, m *libo2cb.Manager) {
	o := PeerOptions()
	o.OnlyIfJoined = true
	_, _ = m.Publish(ctx, o) // the next status publishes again
}

// remember wraps read with a cache that keeps each region's blocks for a second, because each read starts a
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

// blocksOf reads the heartbeat blocks of a region once, in a child process. At most one of these processes hangs on
// a disk.
func blocksOf(ctx context.Context, root string, r cluster.Region) ([]volume.Slot, error) {
	cmd, err := readInTurn(root, r.Device, r.Name, "ask-") // its own lock, because status reads the same disk for longer
	if err != nil {
		return nil, err
	}
	reader, err := beat.StartBlockReader(cmd)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	reading, err := reader.Read(ctx)
	return reading.Slots, err
}

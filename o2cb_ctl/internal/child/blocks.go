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

// readBlocks is the job that reads a region's heartbeat blocks for each line of its input. Its
// arguments are the device, the region and perhaps a file. It locks that first, so that only one of
// many such processes can hang.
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

// Reader makes the command that reads the blocks of a region of this machine
// whose device the kernel calls name.
func Reader(name, region string) (*exec.Cmd, error) {
	path, err := beat.DevicePath("/", name)
	if err != nil {
		return nil, err
	}
	return reexec.Command(readBlocks, path, region), nil
}

// turnDir is where the processes that read disks for status queue up.
const turnDir = "/run/o2cb"

// TurnReader is Reader for a process that waits its turn, so that of many calls
// of status only one hangs over a disk. Only root's queue up.
func TurnReader(device, region string) (*exec.Cmd, error) {
	return readInTurn("/", device, region, "read-")
}

// readInTurn has the processes of each purpose in a queue of their own.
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

// askPeers is the job that asks the other nodes. It wants a request on its standard input.
const askPeers = "o2cb_ctl ask-peers"

func init() {
	reexec.Register(askPeers, func([]string) error {
		const asking, changing = 3, 4 // descriptors of lock files: peers.Asker, libo2cb.Manager.Peers
		return peers.Serve(os.Stdin, os.Stdout, asking, changing)
	})
}

// PeerOptions has this program ask the other nodes.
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

// remember has a region read once where it is asked for twice in a second: each reading is a process.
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

// blocksOf reads the blocks of a region once, in a process that may hang. Only one of many does.
func blocksOf(ctx context.Context, root string, r cluster.Region) ([]volume.Slot, error) {
	cmd, err := readInTurn(root, r.Device, r.Name, "ask-") // status reads the disk for longer at the same time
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

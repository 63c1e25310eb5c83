// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"sync"

	"github.com/o2cb-go/o2cb/internal/lockfile"
	"github.com/o2cb-go/o2cb/internal/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

const lookAheadJob = "o2cb_ctl watch-volumes"

// watchOtherVolumes lets the dead time pass on the machine's other volumes while the start on v waits. Otherwise
// mount -a would wait once for each. An unrelated disk can hang, so a child process reads them. It ends after the dead time.
func (k *Keeper) watchOtherVolumes(c *cluster.Cluster, v *volume.Volume) {
	if k.root != "/" || c.Mode() == cluster.GlobalHeartbeat || reexec.MoreRights() {
		return
	}
	child := reexec.Command(lookAheadJob, v.UUID)
	child.Dir = "/"
	if stream, err := reexec.StartStream(child, nil); err == nil { // a failure only costs time
		stream.Abandon()
	}
}

func init() {
	reexec.Register(lookAheadJob, func(args []string) error {
		if len(args) != 1 {
			return errors.New("only o2cb_ctl calls this program")
		}
		return lookAhead(context.Background(), host.Linux("/"), args[0])
	})
}

// lookAhead watches all volumes of the cluster on which this node runs no heartbeat, except for one.
func lookAhead(ctx context.Context, m host.Machine, except string) error {
	lock, err := lockfile.Open(m.Path(host.RunDir, "lookahead.lock"))
	if err != nil {
		return err
	}
	defer lock.Close()
	if lockfile.LockSole(lock) != nil {
		return nil // the child of another start does the work
	}
	c, err := m.Cluster()
	if err != nil {
		return err
	}
	survey, err := volume.Scan(ctx, m.Root)
	if err != nil {
		return err
	}
	var all sync.WaitGroup
	for _, v := range survey.Volumes {
		if v.UUID != except && !isRunning(c, v.UUID) && Fits(v, c) == nil {
			// Errors are reported when the heartbeat on that volume starts.
			all.Go(func() { _ = newWatch(m, c, v, new(join.Group), func(string) {}).Prepare(ctx) })
		}
	}
	all.Wait()
	return nil
}

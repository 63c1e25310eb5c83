// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file shortens a boot with several volumes after another node has died.
//
// A start must watch the heartbeat of a silent node for the whole dead time, about a minute by default, before it may
// regard that node as dead. mount -a would wait that long for each volume in turn. So the first start that waits also
// has the other volumes watched, and their starts continue that count. This only saves time, and writes to no volume.

import (
	"context"
	"errors"
	"sync"

	"github.com/o2cb-go/o2cb/internal/sys/lockfile"
	"github.com/o2cb-go/o2cb/internal/sys/reexec"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/join"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// lookAheadJob is the name of the child process that watches the other volumes.
const lookAheadJob = "o2cb_ctl watch-volumes"

// watchOtherVolumes starts a child process that watches all volumes except v, and ends after the dead time. It is a
// separate process because an unrelated disk can hang.
func (k *Keeper) watchOtherVolumes(c *cluster.Cluster, v *volume.Volume) {
	if k.root != "/" {
		return // The child would read the real machine.
	}
	if c.Mode() == cluster.GlobalHeartbeat {
		return // Global regions start together, so they wait only once.
	}
	if reexec.MoreRights() {
		return // A program with more rights than its user, such as a setuid one, starts no such child.
	}
	child := reexec.Command(lookAheadJob, v.UUID)
	child.Dir = "/"
	stream, err := reexec.StartStream(child, nil)
	if err != nil {
		return // The other starts then wait by themselves.
	}
	stream.Abandon()
}

func init() {
	reexec.Register(lookAheadJob, func(args []string) error {
		if len(args) != 1 {
			return errors.New("only o2cb_ctl calls this program")
		}
		return lookAhead(context.Background(), host.Linux("/"), args[0])
	})
}

// lookAhead is the work of the child. It watches all volumes of the cluster on which this node runs no heartbeat,
// apart from the one whose UUID is except.
func lookAhead(ctx context.Context, m host.Machine, except string) error {
	lock, err := lockfile.Open(m.Path(host.RunDir, "lookahead.lock"))
	if err != nil {
		return err
	}
	defer lock.Close()
	if lockfile.LockSole(lock) != nil {
		return nil // The child of another start does the work.
	}
	c, err := m.Cluster()
	if err != nil {
		return err
	}
	survey, err := volume.Scan(ctx, m.Root)
	if err != nil {
		return err
	}
	var watches sync.WaitGroup
	for _, v := range survey.Volumes {
		mayStartLater := v.UUID != except && !isRunning(c, v.UUID) && Fits(v, c) == nil
		if !mayStartLater {
			continue
		}
		watches.Go(func() {
			// Messages and errors are dropped. The start on that volume reports its own.
			watch := newPeerWatch(m, c, v, new(join.Group), func(string) {})
			_ = watch.Prepare(ctx)
		})
	}
	watches.Wait()
	return nil
}

// SPDX-License-Identifier: Apache-2.0

package join

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// BeforeMount waits like [PeerWatch.AfterStart] for the running heartbeat of a device, which another program may have started without
// a wait. With a global heartbeat, it returns as soon as one region passes, because the disk of another may hang.
//
// tell receives progress messages, and an empty string after each successful read. It must be safe for concurrent use.
func BeforeMount(ctx context.Context, m host.Machine, device string, tell func(string)) error {
	c, err := m.Cluster()
	if err != nil {
		return err
	}
	regions := host.Regions(c)
	if c.Mode() != cluster.GlobalHeartbeat {
		regions = slices.DeleteFunc(regions, func(r cluster.Region) bool { return r.Device != device })
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, results := new(Group), make(chan error, len(regions))
	for _, r := range regions {
		go func() {
			v, err := m.Volume(r.Device)
			if err == nil {
				w := &PeerWatch{Machine: m, Cluster: c, Volume: v, Device: r.Device, Group: group, Tell: tell}
				w.onRead = func() { tell("") }
				err = w.awaitKernel(ctx)
			}
			results <- err
		}()
	}
	for range regions {
		select {
		case err = <-results:
			if err == nil {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

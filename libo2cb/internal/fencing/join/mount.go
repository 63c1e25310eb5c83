// SPDX-License-Identifier: Apache-2.0

package join

import (
	"context"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
)

// BeforeMount waits like [PeerWatch.AfterStart] for the running heartbeat of a device. Another program may have started that
// heartbeat without a wait, so that the kernel has overlooked a silent node. The mount would then replay the journal of a
// node that may still be alive.
//
// tell receives progress messages, and an empty string after each successful read. It must be safe for concurrent use.
func BeforeMount(ctx context.Context, m host.Machine, device string, tell func(string)) error {
	c, err := m.Cluster()
	if err != nil {
		return err
	}
	regions := host.Regions(c)
	if c.Mode() != cluster.GlobalHeartbeat {
		// Each volume has its own heartbeat. The others do not show who uses this one.
		regions = slices.DeleteFunc(regions, func(r cluster.Region) bool { return r.Device != device })
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group := new(Group)
	awaitRegion := func(r cluster.Region) error {
		v, err := m.Volume(r.Device)
		if err != nil {
			return err
		}
		w := &PeerWatch{Machine: m, Cluster: c, Volume: v, Device: r.Device, Group: group, Tell: tell}
		w.onRead = func() { tell("") }
		return w.awaitKernel(ctx)
	}
	results := make(chan error, len(regions))
	for _, r := range regions {
		go func() { results <- awaitRegion(r) }()
	}

	// With a global heartbeat, the first region that passes is enough, because the disk of another may hang.
	var lastErr error
	for range regions {
		select {
		case err := <-results:
			if err == nil {
				return nil
			}
			lastErr = err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return lastErr
}

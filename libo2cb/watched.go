// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"errors"
	"os"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// Watched returns what a [beat.Monitor] on this machine must watch, or nil if there is nothing.
func Watched() (*beat.Running, error) {
	c, _, err := host.Online("/")
	if errors.Is(err, host.ErrOffline) || errors.Is(err, os.ErrNotExist) { // the cluster may have gone just now
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	running := &beat.Running{Node: c.Local().Number, DeadTime: c.Timing.DeadTime(), Regions: c.Regions, Cluster: c.Name, Nodes: host.Numbers(c),
		Names: map[int]string{}, IdleTimeout: c.Timing.IdleTimeout}
	for _, n := range c.Nodes {
		running.Names[n.Number] = n.Name
	}
	if running.DebugFS, err = stack.New("/", nil).DebugFS(); errors.Is(err, stack.ErrNotMounted) {
		err = nil
	}
	return running, err
}

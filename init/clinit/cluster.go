// SPDX-License-Identifier: Apache-2.0

package clinit

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	"github.com/o2cb-go/o2cb/init/clinit/internal/member"
	"github.com/o2cb-go/o2cb/init/clinit/internal/placement"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/fence"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
	"github.com/o2cb-go/o2cb/libo2cb/stall"
	"github.com/o2cb-go/o2cb/libo2dlm"
)

// lookPause lies between two looks at the cluster.
const lookPause = time.Second

// wishDirectory is where the copies of typed commands outlive a reboot.
const wishDirectory = "/var/lib/clinit"

// verdictFile has the reasons for which this node has reset itself.
const verdictFile = "verdict"

// resetNode resets this machine, so that another node can take over.
func (c *Config) resetNode(why string) {
	if err := reset.Keep(filepath.Join(c.wishDir, verdictFile), why); err != nil {
		c.Log.Warnf("the reason of the reset is not kept: %v", err)
	}
	reset.Now(why)
}

// inCluster fills in the defaults that are about the cluster.
func (c Config) inCluster() Config {
	system := c.Dir == DefaultDir
	if c.join == nil {
		c.join = func(ctx context.Context) (*libo2dlm.Domain, error) { return libo2dlm.Join(ctx, owner.DomainName, nil) }
	}
	if c.wishDir == "" {
		c.wishDir = wishDirectory
		if !system {
			c.wishDir = filepath.Join(c.Dir, "wishes")
		}
	}
	c.poll = cmp.Or(c.poll, lookPause)
	if c.node == "" {
		c.node = member.NodeName()
	}
	if c.reset == nil {
		c.reset = func(string) {}
		if system {
			c.reset = c.resetNode
		}
	}
	if c.stalls == nil && system {
		c.stalls = stall.Watch
	}
	if system {
		c.overload = procfs.New("/").Overload
	}
	if c.members == nil {
		c.members = member.KernelNodes
	}
	return c
}

// setUpCluster makes this node a member that has not joined yet. was has the groups of the last daemon.
func (d *daemon) setUpCluster(was *state) {
	regions := ""
	var confirm func(context.Context, func(string)) error
	if d.Dir == DefaultDir {
		regions = filepath.Join(d.Dir, "regions")
		confirm = func(ctx context.Context, tell func(string)) error { return fence.Confirm(ctx, "", tell) }
	}
	d.member = member.New(member.Options{Node: d.node, Look: d.poll, Join: d.join, Nodes: d.members, Dir: d.wishDir, Use: regions, Fence: confirm, Log: d.Log,
		Free: func(lost bool) (free bool) {
			d.do(func() { free = d.placement.Free(lost) })
			return free
		},
		Alive: d.pulse.alive,
		Changed: func() {
			select {
			case d.heard <- struct{}{}:
			default: // the loop will look
			}
		}})
	d.placement = placement.New(placement.Options{Node: d.node, Table: d.Table, Look: d.poll, Steady: d.steadyFor, Log: d.Log, Engine: d.engine, Member: d.member,
		Now: time.Now, Uptime: procfs.SinceBoot, Reset: d.reset, Changed: d.change}, was.Owned)
	if d.halting {
		d.placement.End(d.keepsFrozen, was.Kept...)
	}
}

// change has the state and the status written.
func (d *daemon) change() { d.dirty = true }

// releaseLimit is how long the cluster may take to answer a daemon that ends.
const releaseLimit = 10 * time.Second

// release gives up the groups that a killed daemon had from the cluster, and that this one has ended
// without having their leases. Else no other node could run them.
func (d *daemon) release() error {
	if names := d.placement.Orphans(); len(names) > 0 {
		return d.member.Release(context.Background(), names)
	}
	return nil
}

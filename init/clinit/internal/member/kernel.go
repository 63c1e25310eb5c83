// SPDX-License-Identifier: Apache-2.0

package member

import (
	"context"
	"os"
	"path/filepath"

	"github.com/sirupsen/logrus"

	"github.com/o2cb-go/o2cb/init/clinit/internal/split"
	"github.com/o2cb-go/o2cb/init/clinit/owner"
	"github.com/o2cb-go/o2cb/internal/sys/debugfs"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// kernel is what a join reads and changes in this node's kernel, apart from the lock domain that Options.Join opens.
// It decides nothing, so that tests can replace it and still reach every decision about a heartbeat.
type kernel interface {
	// readCluster returns the registered cluster, or nil if there is none.
	readCluster() (*cluster.Cluster, error)
	// liveNodes returns the numbers of the nodes that are alive in each region of c. It finds none without debugfs.
	liveNodes(c *cluster.Cluster) liveNodes
	// checkConnections returns an error if a join could split the domain; see split.Members.CheckJoin.
	checkConnections(ctx context.Context, c *cluster.Cluster, network split.Network, self string) error

	// isInDomain reports whether the kernel has joined clinit's lock domain. It stays there when the daemon exits.
	isInDomain() bool
	leaveDomain(ctx context.Context) error

	// startHeartbeat adds a reference to the region on a device. device is the kernel's name for it.
	startHeartbeat(ctx context.Context, device string) error
	// heartbeats returns the manager that drops references.
	heartbeats() heartbeatManager
}

// realKernel is the kernel of this machine.
type realKernel struct {
	log     logrus.FieldLogger
	members split.Members // the daemons that have answered before a join
}

func (*realKernel) readCluster() (*cluster.Cluster, error) { return readKernelCluster() }

func (k *realKernel) liveNodes(c *cluster.Cluster) liveNodes {
	mount, _ := stack.New("/", k.log).DebugFS()
	live := liveNodes{}
	for _, r := range c.Regions {
		live[r.Name] = debugfs.Nodes(mount, "o2hb/"+r.Name+"/livenodes")
	}
	return live
}

func (k *realKernel) checkConnections(ctx context.Context, c *cluster.Cluster, network split.Network, self string) error {
	return k.members.CheckJoin(ctx, c, network, self)
}

func (k *realKernel) isInDomain() bool {
	mount, err := stack.New("/", k.log).DLMFS()
	if err == nil {
		_, err = os.Stat(filepath.Join(mount, owner.DomainName))
	}
	return err == nil
}

func (k *realKernel) leaveDomain(ctx context.Context) error {
	_, err := usage.New("/", stack.New("/", k.log)).Leave(ctx, []string{owner.DomainName})
	return err
}

func (*realKernel) startHeartbeat(ctx context.Context, device string) error {
	path, err := beat.DevicePath("/", device)
	if err != nil {
		return err
	}
	// This only adds a user to a running region, and is repeated after a failure. With a child process for each attempt,
	// a hung disk would collect processes.
	keeper, err := libo2cb.New(libo2cb.Options{}).Keeper()
	if err != nil {
		return err
	}
	_, err = libo2cb.New(libo2cb.Options{Starter: keeper}).StartHeartbeat(ctx, path, nil)
	return err
}

func (k *realKernel) heartbeats() heartbeatManager {
	// The stop of the last region leaves idle lock domains, and may have warnings about that.
	return libo2cb.New(libo2cb.Options{WarnOfHandOver: func(message string) { k.log.Warn(message) }})
}

// kernelCluster returns the registered cluster, or nil if there is none or it cannot be read.
func (m *Member) kernelCluster() *cluster.Cluster {
	c, err := m.kernel.readCluster()
	if err != nil {
		return nil
	}
	return c
}

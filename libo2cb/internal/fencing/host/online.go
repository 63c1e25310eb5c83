// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// This file reads the running cluster from configfs. Fencing has to use the kernel's nodes and timeouts, because the
// configuration files can differ from them.

// Online returns the kernel's cluster with its timing, and where configfs is mounted. It blocks while a region starts.
//
// It returns [ErrOffline] only if this machine certainly is no node of a running cluster, because the service ends on that error.
func Online(root string) (c *cluster.Cluster, mountPoint string, err error) {
	mountPoint, err = stack.New(root, nil).ConfigFS()
	if err != nil {
		return nil, "", offlineIfNotLoaded(err)
	}
	kernel := configfs.New(mountPoint)
	names, err := kernel.Clusters()
	if err != nil {
		return nil, "", offlineIfNotLoaded(err)
	}
	if len(names) == 0 {
		return nil, "", ErrOffline
	}

	c, err = kernel.Cluster(names[0])
	if err != nil {
		return nil, "", err
	}
	if c.Local() == nil {
		return nil, "", ErrOffline
	}
	timing, err := kernel.Timing(c.Name)
	if err != nil {
		return nil, "", err
	}
	c.Timing = timing.Or(cluster.DefaultTiming())
	return c, mountPoint, nil
}

// offlineIfNotLoaded returns ErrOffline if err says that configfs or the cluster stack is missing. Otherwise it returns err.
func offlineIfNotLoaded(err error) error {
	if errors.Is(err, stack.ErrNotMounted) || errors.Is(err, fs.ErrNotExist) {
		return ErrOffline
	}
	return err
}

func (l *linux) Cluster() (*cluster.Cluster, error) {
	c, mountPoint, err := Online(l.root)
	if err != nil {
		return nil, err
	}
	l.configFS.Store(mountPoint)
	return c, nil
}

// configFSPath returns the mount point of configfs. A call of Cluster must have succeeded before.
func (l *linux) configFSPath() string { return l.configFS.Load().(string) }

func (l *linux) Changed(c *cluster.Cluster) bool {
	current, err := configfs.New(l.configFSPath()).Outline(c.Name)
	if err != nil {
		return true // the caller then reads the whole cluster, and finds out whether it is offline
	}
	return len(current.Nodes) != len(c.Nodes) || !slices.Equal(current.Regions, c.Regions)
}

func (l *linux) Runs(c *cluster.Cluster, region string) bool {
	_, err := os.Stat(filepath.Join(l.configFSPath(), "cluster", c.Name, "heartbeat", region))
	return err == nil
}

// SPDX-License-Identifier: Apache-2.0

// Package operation carries out every change of the kernel's cluster, which is
// the cluster that is registered in configfs. [Runner.Do] excludes other
// changes, recovers an interrupted one, and asks the caller for a plan. It
// takes the steps, and undoes them if one fails. Each operation is recorded in
// a journal under /run before its first step, so a process can be killed at any
// moment and the next one continues.
//
// The package uses these words:
//   - A plan is a list of steps from package plan, such as "add node b".
//   - The commit of an operation saves the same change in the configuration
//     file, after the last step.
//   - A region is a disk area to which the nodes write heartbeats. In local
//     mode each mounted volume has one. In global mode the cluster has a fixed
//     list.
//   - The stack is the kernel modules and pseudo file systems that a cluster
//     needs.
//   - The C programs are those of ocfs2-tools. They change configfs too, and do
//     not take this package's lock.
//
// This package exists for the product itself. Other programs should start at package libo2cb.
//
// Do not use it to read the kernel's cluster: that needs neither exclusion nor privilege.
package operation

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// Starter starts heartbeat regions. [*heartbeat.Keeper] implements it, and documents what an
// implementation must do.
type Starter interface {
	Start(ctx context.Context, r heartbeat.Request) (*heartbeat.Result, error)
	StartAll(
		ctx context.Context, clusterName string, requests []heartbeat.Request, progress func([]heartbeat.Progress),
	) ([]heartbeat.Result, error)
}

// Runner changes the kernel's cluster of one system. All fields except Starter, Notify, Progress and NodeCache
// are required.
type Runner struct {
	Root   string // the root of the system, usually "/"
	Config string // the configuration file, which a commit changes
	Stack  *stack.Stack
	Users  *usage.View
	// Observe is called before and after each step is taken or undone. If it fails, the step fails.
	Observe func(plan.Event) error
	// Progress is called while the kernel starts regions in global mode.
	Progress func([]heartbeat.Progress)
	// Find finds volumes by UUID.
	Find func(ctx context.Context, root string, uuids []string) ([]*volume.Volume, error)
	// Starter starts regions. If it is nil, a child process does.
	Starter Starter
	// Notify gets a message when the child process waits for another node. If it is nil, Log gets a warning.
	Notify func(message string)
	// TrustDisks starts regions even if a disk seems to belong to another cluster or program.
	TrustDisks bool
	// Wait is how long to wait for changes by other processes.
	Wait time.Duration
	Log  logrus.FieldLogger
	// NodeCache is used for each reading of the kernel's cluster.
	NodeCache *configfs.NodeCache
}

func (r *Runner) path(rel string) string { return filepath.Join(r.Root, rel) }

// Kernel returns the system's configfs. It fails with [stack.ErrNotMounted].
func (r *Runner) Kernel() (*configfs.FS, error) {
	mountPoint, err := r.Stack.ConfigFS()
	if err != nil {
		return nil, err
	}
	return configfs.New(mountPoint).WithCache(r.NodeCache), nil
}

// Running returns the kernel's configfs and its cluster. Both are nil if configfs is not mounted.
func (r *Runner) Running() (*configfs.FS, *cluster.Cluster, error) {
	kernel, err := r.Kernel()
	if errors.Is(err, stack.ErrNotMounted) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	have, err := ReadCluster(kernel)
	return kernel, have, err
}

// ReadCluster returns the kernel's cluster with its timing. It returns nil if there is no cluster
// or no node manager.
func ReadCluster(kernel plan.Reader) (*cluster.Cluster, error) {
	c, err := plan.Read(kernel)
	if errors.Is(err, unix.ENOENT) {
		return nil, nil
	}
	return c, err
}

// CheckUsers fails if the cluster is in use. Otherwise it returns the lock domains that no process
// has open.
func (r *Runner) CheckUsers(ctx context.Context, have *cluster.Cluster) (idle []string, err error) {
	e, idle, err := r.Users.Find(ctx)
	if err != nil {
		return nil, err
	}
	e.Cluster = have.Name
	// In global mode, the regions stop with the cluster. In local mode, each region belongs to a
	// mount and stops with it. If no mount is visible, either the region was forgotten, or its
	// mount is in a place that we cannot see.
	if have.Mode() != cluster.GlobalHeartbeat && len(e.Mounts) == 0 {
		e.Regions = have.Regions
	}
	if !e.Empty() {
		return nil, e
	}
	return idle, nil
}

// Vacate leaves all lock domains of this node. It fails if a process holds a lock.
func (r *Runner) Vacate(ctx context.Context, clusterName string) error {
	err := r.Users.Vacate(ctx, clusterName)
	if _, is := errors.AsType[*usage.InUseError](err); is {
		return fmt.Errorf("without this heartbeat other nodes would take over the locks of this node, and %w", err)
	}
	return err
}

// SPDX-License-Identifier: Apache-2.0

// Package heartbeat starts and stops heartbeat regions, and counts the users of each. The
// count is a System V semaphore set for each region, the same one that the C programs of
// ocfs2-tools use. So mount.ocfs2, an ocfs2_hb_ctl that the kernel runs at an unmount and this
// package can share a region, and the last user stops it.
//
// In local mode each volume has its own region, and Start and Stop count its users. In global
// mode the regions belong to the cluster and serve all volumes: StartAll and StopAll start and
// stop them together, and the count of each is one.
//
// A semaphore set belongs to an IPC namespace: a container with its own namespace does not see
// the count of the host.
//
// This package differs from the C programs: a query never creates a semaphore set, the count goes down only
// after the kernel has removed the region, a set without a region is removed, and a wait for
// the set ends with its context.
//
// Do not use this package
//   - to find the disks of regions: use package volume;
//   - to mount a volume: mount.ocfs2 takes its own reference.
//
// The protocol is the same as in libo2cb of ocfs2-tools 1.8, file o2cb_abi.c.
package heartbeat

import (
	"context"
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fencing/host"
	"github.com/o2cb-go/o2cb/libo2cb/internal/overlap"
)

// Kernel is a Keeper's interface to the kernel. *configfs.FS implements it.
type Kernel interface {
	// Cluster reads a cluster with its mode, nodes and regions. A region whose
	// Device is empty has no heartbeat.
	Cluster(name string) (*cluster.Cluster, error)
	// StartRegion starts a region and waits until it is steady. On failure the region is removed
	// or, if that would crash the kernel, left without a device.
	StartRegion(cluster, name string, a cluster.Area, dev *os.File) error
	// RemoveRegion stops a region. It fails with EBUSY if a lock domain has the region's name, as
	// it does while the volume is mounted. It removes a region without a device only if that is
	// safe.
	RemoveRegion(cluster, name string) error
	// RegionPID returns the PID of a region's kernel thread, or 0 if there is none or the kernel
	// does not report it.
	RegionPID(cluster, name string) (int, error)
}

// Keeper starts and stops heartbeat regions and counts their users. It has no state of its own: the
// regions and the semaphores are in the kernel. It is safe for concurrent use by goroutines and
// processes. Calls for the same region are serialized.
type Keeper struct {
	// Warn, if not nil, is called when the Keeper has repaired a region's semaphores that another
	// user created. Set it before the first call.
	Warn func(error)
	// Notify, if not nil, gets a message when a start has to wait for another node, or has fenced
	// one. Several goroutines may call it at once. Set it before the first call.
	Notify func(message string)
	// Domains, if not nil, reports whether this node has joined a lock domain, and whether a process uses one. It only saves
	// work: without it, the Keeper assumes a domain and asks vacate about its users. Set it before the first call.
	Domains func(ctx context.Context) (joined, used bool)

	kernel Kernel
	vacate func(ctx context.Context) error
	root   string      // of sysfs
	system host.System // nil except in tests

	share, exclude Guard // nil for none

	// findOverlap is overlap.Find, or nil on a node without lock domains.
	findOverlap func(context.Context, string, []cluster.Node, cluster.Region, []cluster.Region, overlap.Rule) overlap.Comparison
}

// New returns a Keeper for the clusters of kernel.
//
// The function vacate is called, with the region's mutex held, before a region is removed that lock
// domains may need (see [Keeper.Stop]). If it returns an error, the region stays. It must make sure
// that the node is in no lock domain afterwards. The kernel allows such a region to stop while a dlmfs
// domain is joined, and two seconds later other nodes would get the locks that are held here. It may
// be nil on a node without such domains.
func New(kernel Kernel, vacate func(ctx context.Context) error) *Keeper {
	if vacate == nil {
		return &Keeper{kernel: kernel, vacate: func(context.Context) error { return nil }, root: "/"}
	}
	return &Keeper{kernel: kernel, vacate: vacate, findOverlap: overlap.Find, root: "/"}
}

func (k *Keeper) machine() host.Machine {
	if k.system != nil {
		return host.Machine{System: k.system, Root: k.root}
	}
	return host.Linux(k.root)
}

// RegionState describes a region of the kernel and counts its users.
type RegionState struct {
	cluster.Region
	References int  // the number of users
	Counted    bool // false if the region has no count, because it was started by hand
}

// Regions returns the regions of a cluster, in the kernel's order. Counting their users needs root.
// Without it the regions are returned together with an error that matches EACCES.
func (k *Keeper) Regions(clusterName string) ([]RegionState, error) {
	c, err := k.kernel.Cluster(clusterName)
	if err != nil {
		return nil, &Error{Op: "list", Cluster: clusterName, Err: err}
	}
	var states []RegionState
	var hidden error
	for _, r := range c.Regions {
		n, ok, err := k.References(r.Name)
		if errors.Is(err, unix.EACCES) {
			hidden, err = err, nil
		}
		if err != nil {
			return nil, err
		}
		states = append(states, RegionState{Region: r, References: n, Counted: ok})
	}
	return states, hidden
}

// References returns the number of a region's users on this machine. If the region has no count, n
// is 0 and ok is false. Unlike ocfs2_hb_ctl -I, the query creates nothing. A running region with 0
// references was left by a process that died.
//
// The error is an *Error that wraps the errno, which is EACCES without root.
func (k *Keeper) References(region string) (n int, ok bool, err error) {
	n, ok, err = countReferences(region)
	if err != nil {
		return 0, false, &Error{Op: "count", Region: region, Err: err}
	}
	return n, ok, nil
}

// isRunning reports whether c has a region called name with a heartbeat.
func isRunning(c *cluster.Cluster, name string) bool {
	r := c.Region(name)
	return r != nil && r.Device != ""
}

// Guard acquires a short-lived lock and returns the function that releases it.
type Guard func(ctx context.Context) (release func(), err error)

// Guarded returns a Keeper that takes locks at two critical points. Start holds share while it
// passes a new region to the kernel, so that the cluster cannot be removed at that moment. Stop
// holds exclude while it removes a region that lock domains need, so that no process joins one.
// With a guard held, only that region's disk can block the Keeper. StartAll and StopAll
// leave both locks to their caller.
func (k *Keeper) Guarded(share, exclude Guard) *Keeper {
	guarded := *k
	guarded.share, guarded.exclude = share, exclude
	return &guarded
}

// discard removes a region that an interrupted start has left without a device, if that is safe on this kernel.
// The caller holds the region's mutex, so no start is in progress.
func (k *Keeper) discard(op, clusterName, region string) error {
	err := k.kernel.RemoveRegion(clusterName, region)
	if err == nil || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return &Error{
		Op: op, Cluster: clusterName, Region: region, Err: ErrHalfStarted,
		Found: "it exists in the kernel without a device",
		Mend:  "reboot this node; removing its directory in configfs can crash this kernel",
	}
}

// Aliases for the types of package beat, which reads heartbeats.
type (
	Blocks         = beat.Blocks
	BlockReader    = beat.BlockReader
	Reading        = beat.Reading
	Running        = beat.Running
	Monitor        = beat.Monitor
	MonitorOptions = beat.MonitorOptions
)

// See the functions of package beat.
var (
	ErrReaderEnded   = beat.ErrReaderEnded
	OpenBlocks       = beat.OpenBlocks
	ServeBlocks      = beat.ServeBlocks
	StartBlockReader = beat.StartBlockReader
	Beating          = beat.Beating
	DevicePath       = beat.DevicePath
	NewMonitor       = beat.NewMonitor
)

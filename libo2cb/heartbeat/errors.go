// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"errors"

	"github.com/o2cb-go/o2cb/libo2cb/beat"
)

// Reasons why a region is not started or stopped. An [*Error] wraps one of
// them, an error of the packages volume or configfs, an errno, or a context's
// error.
var (
	// ErrStack means that the volume is for a cluster stack other than o2cb.
	ErrStack = errors.New("the volume is for another cluster stack")

	// ErrNoCluster means that the volume is for a single node, which needs no heartbeat.
	ErrNoCluster = errors.New("the volume belongs to no cluster")

	// ErrOtherCluster means that the volume has the name of another cluster.
	ErrOtherCluster = errors.New("the volume belongs to another cluster")

	// ErrOtherVolume means that the device holds a volume other than the requested one.
	ErrOtherVolume = beat.ErrOtherVolume

	// ErrMode means that the volume and the kernel have different heartbeat modes.
	ErrMode = errors.New("the volume is for another heartbeat mode")

	// ErrGlobal means that the kernel's heartbeat is global: its regions start and stop with the
	// cluster, not with a volume.
	ErrGlobal = errors.New("the cluster's heartbeat is global")

	// ErrLocal means that the kernel's heartbeat is local: each volume has its own region, which
	// starts and stops with its users.
	ErrLocal = errors.New("the cluster's heartbeat is local")

	// ErrTooManyRegions means that the kernel's limit on regions would be exceeded.
	ErrTooManyRegions = errors.New("too many heartbeat regions")

	// ErrNoLocalNode means that the kernel does not know which node it is.
	ErrNoLocalNode = errors.New("the cluster has no local node")

	// ErrHalfStarted means that a process was killed while it was starting the region.
	ErrHalfStarted = errors.New("the start of the region was interrupted")

	// ErrNotRunning means that the kernel has no such region.
	ErrNotRunning = errors.New("the region is not running")
)

// Error is the type of the errors that a Keeper returns.
type Error = beat.Error

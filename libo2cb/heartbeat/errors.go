// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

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

// startError returns the error of a failed start. It adds advice for two errnos whose own text does not show the cause.
func startError(r Request, region string, err error) error {
	e := &Error{Op: "start", Cluster: r.Cluster, Region: region, Device: r.Device, Err: err}
	if errors.Is(err, unix.EBADE) {
		e.Mend = "the disk is reserved, and refuses this node's writes; to see its keys: o2cb_ctl fence --disk " + r.Device
	}
	if errors.Is(err, unix.EBUSY) {
		// See bdev_may_open in block/bdev.c, since Linux 6.8.
		e.Mend = "if the volume is mounted, the kernel may let no other program write to it; boot with bdev_allow_write_mounted=1"
	}
	return e
}

// stopError returns the error of a failed stop.
func stopError(clusterName, region string, err error) error {
	return &Error{Op: "stop", Cluster: clusterName, Region: region, Err: err}
}

// withCleanup appends the error of a cleanup to err, on the same line. Only an *Error can carry it, so any other
// err is returned unchanged.
func withCleanup(err, cleanup error) error {
	if cleanup == nil {
		return err
	}
	var e *Error
	if !errors.As(err, &e) {
		return err
	}
	joined := *e
	joined.Err = fmt.Errorf("%w; then, while cleaning up: %w", e.Err, cleanup)
	return &joined
}

// withReason puts the reason for a cancellation before the error of a start.
func withReason(err, reason error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	explained := *e
	explained.Err = fmt.Errorf("%w: %w", reason, e.Err)
	return &explained
}

// SPDX-License-Identifier: Apache-2.0

package heartbeat

// This file answers which heartbeat regions the kernel has, and how many users each has. It also removes a
// half started region, which an interrupted start has left without a device.

import (
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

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
	var denied error
	for _, r := range c.Regions {
		n, counted, err := k.References(r.Name)
		if errors.Is(err, unix.EACCES) {
			denied = err // The region is still listed, without its count.
		} else if err != nil {
			return nil, err
		}
		states = append(states, RegionState{Region: r, References: n, Counted: counted})
	}
	return states, denied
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

// kernelState is what the kernel shows of a region. The package comment lists the transitions.
//
// The kernel shows the device from the moment at which it accepts it, before the region is steady. So regionRunning
// includes most of a start. inTransition tells the two apart.
type kernelState int

const (
	regionAbsent kernelState = iota
	// regionWithoutDevice means that the region has no heartbeat. Another process may be starting it. For the holder of
	// the region's mutex, it is half started.
	regionWithoutDevice
	regionRunning
)

// stateOf returns the state of the region called name in c.
func stateOf(c *cluster.Cluster, name string) kernelState {
	region := c.Region(name)
	switch {
	case region == nil:
		return regionAbsent
	case region.Device == "":
		return regionWithoutDevice
	}
	return regionRunning
}

// isRunning reports whether c has a region called name with a heartbeat.
func isRunning(c *cluster.Cluster, name string) bool {
	return stateOf(c, name) == regionRunning
}

// runningRegions returns the names of the regions of c that have a heartbeat.
func runningRegions(c *cluster.Cluster) []string {
	var names []string
	for _, r := range c.Regions {
		if r.Device != "" {
			names = append(names, r.Name)
		}
	}
	return names
}

// selectRegions returns those regions of c that are in names, or all if names is nil.
func selectRegions(c *cluster.Cluster, names []string) []string {
	var found []string
	for _, r := range c.Regions {
		if names == nil || slices.Contains(names, r.Name) {
			found = append(found, r.Name)
		}
	}
	return found
}

// discardHalfStarted removes a half started region, if that is safe on this kernel. The caller holds the region's
// mutex, so no start is in progress. op is the operation that an error names.
func (k *Keeper) discardHalfStarted(op, clusterName, region string) error {
	err := k.kernel.RemoveRegion(clusterName, region)
	if err == nil || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return &Error{
		Op:      op,
		Cluster: clusterName,
		Region:  region,
		Err:     ErrHalfStarted,
		Found:   "it exists in the kernel without a device",
		Mend:    "reboot this node; removing its directory in configfs can crash this kernel",
	}
}

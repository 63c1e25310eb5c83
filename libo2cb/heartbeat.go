// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/startlock"
	"github.com/o2cb-go/o2cb/internal/sys/blockdev"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/heartbeat"
	"github.com/o2cb-go/o2cb/libo2cb/internal/kept"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// ErrNoCluster means that the kernel has no cluster in which a heartbeat could run.
var ErrNoCluster = errors.New("no cluster is online (o2cb_ctl online)")

// Heartbeat describes a running region of the kernel's cluster and counts its users.
type Heartbeat struct {
	Region     string `json:"region"`             // the volume's UUID
	Device     string `json:"device,omitempty"`   // the kernel's short name; empty while the region is starting
	References int    `json:"references"`         // the count that the C helpers share
	Leftover   bool   `json:"leftover,omitempty"` // one reference belongs to a mount that has ended, because locks needed the region
}

// StartHeartbeat adds a user to the heartbeat of a volume in local mode, and starts the heartbeat
// for the first user. The target is a device or a volume's UUID. The kernel needs about 10 seconds
// for the start, or 6 if another region is running. If progress is not nil, it is called once a
// second during that time. A node that has crashed or is paused delays the start by up to the dead
// time. StartHeartbeat needs root.
//
// Use it for a lock domain without a mount: a mounted volume is already a user. The count is shared
// with the C program ocfs2_hb_ctl, and the user remains until [Manager.StopHeartbeat]. If this process
// is killed during the start, the start is undone: see [Options].Starter.
//
// StartHeartbeat waits for a running change of the cluster ([ErrLocked]). It blocks other changes
// only while it passes the region to the kernel, so a slow disk does not delay them. It also fails
// with [ErrNoCluster], with an error of [heartbeat.Keeper.Start], or if it cannot find the volume.
func (m *Manager) StartHeartbeat(
	ctx context.Context, target string, progress func(elapsed, expected time.Duration),
) (*heartbeat.Result, error) {
	keeper, name, err := m.keeper()
	if err != nil {
		return nil, fmt.Errorf("start heartbeat on %s: %w", target, err)
	}
	request, err := m.startRequest(ctx, name, target)
	if err != nil {
		return nil, err
	}
	request.Progress = progress
	return m.operations.StarterOr(keeper).Start(ctx, request)
}

// startRequest returns the request that starts a heartbeat on target. For a UUID it searches for
// the device.
func (m *Manager) startRequest(ctx context.Context, name, target string) (heartbeat.Request, error) {
	named := targetOf(target)
	request := heartbeat.Request{Cluster: name, Device: named.Device, Trust: m.operations.TrustDisks}
	if named.Device == "" {
		found, err := m.operations.Find(ctx, m.root, []string{named.Region})
		if err != nil {
			return request, fmt.Errorf("start heartbeat: %w", err)
		}
		request.Device, request.UUID = found[0].Device, found[0].UUID
	}
	return request, nil
}

// Keeper returns the Keeper for the regions of the kernel's cluster. As [Options].Starter, it
// starts them in this process. It fails with [ErrNoCluster] if no
// cluster is online.
func (m *Manager) Keeper() (*heartbeat.Keeper, error) {
	keeper, _, err := m.keeper()
	return keeper, err
}

// StopHeartbeat removes one user of a region, and stops the region when no user remains. The target
// is a device or a volume's UUID. The result stopped reports whether the region is gone.
// The device need not hold that volume any more. StopHeartbeat needs root.
//
// While the region's volume is mounted, the kernel refuses with EBUSY and the user remains. The
// kernel does not protect dlmfs lock domains in this way, so other nodes would get the locks that
// are held here. While processes have domains open, StopHeartbeat therefore keeps this node's last
// region, one region that each live node uses, and all that a node which is off has used.
// It returns an [*InUseError], which also matches EBUSY.
//
// Like [Manager.Offline], it leaves the domains that no process has open, even if the kernel then
// refuses the stop. Programs that use libo2dlm wait with their joins until the stop has ended. A C program can still
// join between the check and the stop, and so can a program that stalls just before its join.
//
// If the volume is being mounted, StopHeartbeat first waits for the end of that mount.
//
// It waits for other changes of the cluster ([ErrLocked]) only for a region that lock domains may need.
func (m *Manager) StopHeartbeat(ctx context.Context, target string) (region string, stopped bool, err error) {
	keeper, name, err := m.keeper()
	if err != nil {
		return "", false, fmt.Errorf("stop heartbeat on %s: %w", target, err)
	}
	region, err = m.regionToStop(target)
	if err != nil {
		return "", false, fmt.Errorf("stop heartbeat: %w", err)
	}
	if m.notifyOfWait != nil && startlock.IsHeld(m.root, region) {
		m.notifyOfWait("waiting for the end of a mount or a start of " + region)
	}
	stopped, err = keeper.Stop(ctx, name, region, heartbeat.Persistent)
	return region, stopped, err
}

// regionToStop is [RegionOf], but also finds the region that still runs on an overwritten or failed device. If regions
// run on the device and none has the UUID on its disk, it returns the first of them.
func (m *Manager) regionToStop(target string) (string, error) {
	region, err := RegionOf(target)
	device := targetOf(target).Device
	if device == "" {
		return region, err
	}
	if other := m.otherRegionOn(blockdev.ByPath(device).Number(), region); other != "" {
		return other, nil
	}
	return region, err
}

// otherRegionOn returns the first region that runs on the device with a number such as "8:1". It returns "" if there is
// none, or if the given region runs there.
func (m *Manager) otherRegionOn(number, region string) string {
	running, _ := m.Heartbeats() // the stop reports such an error
	onDevice := slices.DeleteFunc(running, func(h Heartbeat) bool {
		return number == "" || h.Device == "" || blockdev.ByName(m.root, h.Device).Number() != number
	})
	if len(onDevice) == 0 || slices.ContainsFunc(onDevice, func(h Heartbeat) bool { return h.Region == region }) {
		return ""
	}
	return onDevice[0].Region
}

// Heartbeats returns the running regions and the number of users of each. The list is empty if
// there is no cluster. The counts need root: without it, the regions are returned together with an
// error that matches unix.EACCES.
func (m *Manager) Heartbeats() ([]Heartbeat, error) {
	keeper, name, err := m.keeper()
	if errors.Is(err, ErrNoCluster) {
		return []Heartbeat{}, nil
	}
	if err != nil {
		return nil, err
	}
	states, err := keeper.Regions(name)
	if err != nil && !errors.Is(err, unix.EACCES) {
		return nil, err
	}
	all := make([]Heartbeat, len(states))
	for i, s := range states {
		all[i] = Heartbeat{Region: s.Name, Device: s.Device, References: s.References, Leftover: kept.HasLeftover(m.root, s.Name)}
	}
	return all, err
}

// References returns the number of users of a region, using the count that is shared with the C
// helpers. The target is a device or a UUID. A region that is not running has no users, and no
// cluster need be online. References needs root.
func (m *Manager) References(target string) (region string, n int, err error) {
	region, err = RegionOf(target)
	if err != nil {
		return "", 0, err
	}
	n, _, err = heartbeat.New(nil, nil).References(region)
	return region, n, err
}

// keeper returns the Keeper for the regions of the kernel's cluster, and the cluster's name.
func (m *Manager) keeper() (*heartbeat.Keeper, string, error) {
	kernel, name, err := m.onlineCluster()
	if err != nil {
		return nil, "", err
	}
	return m.operations.Keeper(kernel, name), name, nil
}

// onlineCluster returns the kernel's configfs and the name of the cluster in it,
// or ErrNoCluster.
func (m *Manager) onlineCluster() (*configfs.FS, string, error) {
	kernel, err := m.operations.Kernel()
	if errors.Is(err, stack.ErrNotMounted) {
		return nil, "", ErrNoCluster
	}
	if err != nil {
		return nil, "", err
	}
	names, err := kernel.Clusters()
	if err != nil {
		return nil, "", err
	}
	if len(names) == 0 {
		return nil, "", ErrNoCluster
	}
	return kernel, names[0], nil
}

// Arguments of ioprio_set(2), from include/uapi/linux/ioprio.h.
const (
	ioprioWhoProcess = 1
	ioprioClassRT    = 1
	ioprioClassShift = 13
)

// PrioritizeHeartbeat moves the kernel's heartbeat thread of a region to the real-time I/O class,
// so that other I/O on this node does not delay its writes. The target is a device or a volume's
// UUID. The priority ranges from 0, the highest, to 7.
//
// It fails with [ErrNoCluster], with the kernel's error if there is no such region, with unix.ESRCH
// while the region has no thread in this PID namespace, and with unix.EPERM without CAP_SYS_ADMIN.
func (m *Manager) PrioritizeHeartbeat(target string, priority int) (err error) {
	defer explain(fmt.Sprintf("raise the I/O priority of the heartbeat on %s to %d", target, priority), &err)
	kernel, name, err := m.onlineCluster()
	if err != nil {
		return err
	}
	region, err := RegionOf(target)
	if err != nil {
		return err
	}
	pid, err := kernel.RegionPID(name, region)
	if err != nil {
		return err
	}
	if !procfs.New(m.root).HasHostPIDs() {
		return fmt.Errorf("its thread is outside this PID namespace: %w; repeat the command on the host", unix.ESRCH)
	}
	if pid == 0 { // to ioprio_set, 0 means the caller
		return fmt.Errorf("region %s has no heartbeat thread: %w", region, unix.ESRCH)
	}
	_, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioWhoProcess, uintptr(pid),
		uintptr(ioprioClassRT<<ioprioClassShift|priority))
	if errno != 0 {
		return fmt.Errorf("ioprio_set of process %d: %w", pid, errno)
	}
	return nil
}

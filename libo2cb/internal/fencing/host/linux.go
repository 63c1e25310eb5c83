// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/o2cb-go/o2cb/internal/blockdev"
	"github.com/o2cb-go/o2cb/internal/diskserver"
	"github.com/o2cb-go/o2cb/internal/klog"
	"github.com/o2cb-go/o2cb/internal/patience"
	"github.com/o2cb-go/o2cb/internal/ping"
	"github.com/o2cb-go/o2cb/internal/procfs"
	"github.com/o2cb-go/o2cb/internal/smallfile"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
)

// mountsDir has a folder for each mounted volume, in any mount namespace, with the name of its device.
const mountsDir = "sys/fs/ocfs2"

type linux struct {
	root     string
	configFS atomic.Value               // its mount point, as Cluster has found it
	devices  map[int]*fenceagent.Device // of the last call of FenceFiles
	// lateRemoval is set before Linux 4.17, which frees a mount's slot first and removes its folder afterwards.
	lateRemoval bool
}

// Linux returns the real machine. root is usually "/".
func Linux(root string) Machine {
	kernel, err := kernelfault.Running(root)
	return Machine{&linux{root: root, lateRemoval: err != nil || !kernel.Version.AtLeast(4, 17)}, root}
}

// Now counts the time of a suspend too, so that a proof expires during one.
func (*linux) Now() time.Time { return time.Unix(0, int64(procfs.SinceBoot())) }

func (*linux) Wall() time.Time                                  { return time.Now() }
func (*linux) Sleep(ctx context.Context, d time.Duration) error { return patience.Sleep(ctx, d) }

func (l *linux) Cluster() (*cluster.Cluster, error) {
	c, mountPoint, err := Online(l.root)
	if err == nil {
		l.configFS.Store(mountPoint)
	}
	return c, err
}

// Online returns the kernel's cluster with its timing, and where configfs is mounted. It blocks while a region starts.
func Online(root string) (c *cluster.Cluster, mountPoint string, err error) {
	var names []string
	mountPoint, err = stack.New(root, nil).ConfigFS()
	kernel := configfs.New(mountPoint)
	if err == nil {
		names, err = kernel.Clusters()
	}
	notLoaded := errors.Is(err, stack.ErrNotMounted) || errors.Is(err, fs.ErrNotExist)
	noCluster := err == nil && len(names) == 0
	if notLoaded || noCluster {
		return nil, "", ErrOffline
	}
	if err == nil {
		c, err = kernel.Cluster(names[0])
	}
	if err == nil && c.Local() == nil {
		err = ErrOffline
	} else if err == nil {
		c.Timing, err = kernel.Timing(c.Name)
		c.Timing = c.Timing.Or(cluster.DefaultTiming())
	}
	if err != nil {
		return nil, "", err
	}
	return c, mountPoint, nil
}

func (l *linux) Changed(c *cluster.Cluster) bool {
	now, err := configfs.New(l.configFS.Load().(string)).Outline(c.Name)
	return err != nil || len(now.Nodes) != len(c.Nodes) || !slices.Equal(now.Regions, c.Regions)
}

func (l *linux) Runs(c *cluster.Cluster, region string) bool {
	_, err := os.Stat(filepath.Join(l.configFS.Load().(string), "cluster", c.Name, "heartbeat", region))
	return err == nil
}

func (l *linux) Mounts() (all []Mount) {
	devices, _ := smallfile.Directories(filepath.Join(l.root, mountsDir)) // it is missing until the first mount
	for _, device := range devices {
		if m := l.mountOf(device); m.Inode != 0 {
			all = append(all, m)
		}
	}
	return all
}

func (l *linux) mountOf(device string) Mount {
	info, err := os.Stat(filepath.Join(l.root, mountsDir, device))
	if err != nil {
		return Mount{}
	}
	return Mount{device, uint64(info.Sys().(*syscall.Stat_t).Ino)}
}

func (l *linux) Lasts(m Mount) bool {
	if exists := l.mountOf(m.Device) == m; !exists || !l.lateRemoval {
		return exists
	}
	number := blockdev.ByName(l.root, m.Device).Number()
	mounts, _ := procfs.New(l.root).Here("ocfs2") // a mount leaves this table before it frees its slot
	return slices.ContainsFunc(mounts, func(m procfs.Mount) bool { return m.Device == number })
}

func (l *linux) FollowLog(ctx context.Context, line func(string)) error {
	return klog.Follow(ctx, filepath.Join(l.root, "dev/kmsg"), func(l klog.Line) { line(l.Text) })
}

func (*linux) Reset(why string) {
	_ = reset.Keep(reset.DefaultFile, why) // the kernel's log gets the reason too
	reset.Now(why)
}

func (l *linux) Below(device string) (disks []Disk, err error) {
	below, err := reservation.Below(l.root, device)
	for _, d := range below {
		disks = append(disks, Disk{d.ID, d.Name, d})
	}
	return disks, err
}

func (l *linux) Servers(device string) (addresses []netip.Addr, local bool) {
	addresses = diskserver.Addresses(l.root, device)
	return addresses, slices.ContainsFunc(addresses, diskserver.Local)
}

// FenceFiles rejects both files if two name the same machine: one of them would switch the wrong node off.
func (l *linux) FenceFiles(c *cluster.Cluster) map[int]FenceFile {
	files, devices := map[int]FenceFile{}, map[int]*fenceagent.Device{}
	for _, n := range c.Nodes {
		d, err := fenceagent.Load(l.root, n.Name)
		if err != nil {
			if !errors.Is(err, fs.ErrNotExist) {
				files[n.Number] = FenceFile{Err: err}
			}
			continue
		}
		if old := l.devices[n.Number]; d.Same(old) {
			d = old
		}
		files[n.Number] = FenceFile{Device: d, Path: d.Path, Agent: d.Agent, Target: d.Target()}
		for _, m := range c.Nodes {
			if other := devices[m.Number]; other.SameTarget(d) {
				twice := FenceFile{Err: fmt.Errorf("%s and %s name the same machine; correct the plug or the address in one of them", other.Path, d.Path)}
				files[n.Number], files[m.Number] = twice, twice
			}
		}
		devices[n.Number] = d
	}
	l.devices = devices
	return files
}

func (*linux) Links(c *cluster.Cluster) (map[int]time.Duration, error) { return o2net.Silences(c) }
func (*linux) Send(to netip.Addr, message []byte) error                { return ping.Post(to, message) }
func (*linux) Receive(ctx context.Context, got func([]byte)) error     { return ping.Receive(ctx, got) }

func (*linux) Ping(to []netip.Addr, limit time.Duration, answered func(netip.Addr)) error {
	return ping.Send(to, time.Now().Add(limit), answered)
}

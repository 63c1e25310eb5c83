// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"net/netip"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/o2cb-go/o2cb/internal/nbd/diskserver"
	"github.com/o2cb-go/o2cb/internal/sys/klog"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/internal/sys/ping"
	"github.com/o2cb-go/o2cb/internal/sys/procfs"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/internal/o2net"
	"github.com/o2cb-go/o2cb/libo2cb/internal/reservation"
	"github.com/o2cb-go/o2cb/libo2cb/kernelfault"
	"github.com/o2cb-go/o2cb/libo2cb/reset"
)

// This file and its neighbours implement [System] for a real machine. The methods here only pass a call on to another
// package. The others are in online.go, mounts.go, volume.go, fencefiles.go, softdog.go and stuck.go.

// linux is the real machine.
type linux struct {
	root     string
	configFS atomic.Value               // the mount point of configfs, as Cluster has found it
	devices  map[int]*fenceagent.Device // the fence devices of the last call of FenceFiles, by node
	// freesSlotFirst is set for a kernel whose unmount frees the slot before it removes the mount's folder in sysfs.
	// Linux did that before 4.17. An unknown version counts as such a kernel. See StillMounted.
	freesSlotFirst bool
}

// Linux returns the real machine. root is usually "/".
func Linux(root string) Machine {
	kernel, err := kernelfault.Running(root)
	system := &linux{root: root, freesSlotFirst: err != nil || !kernel.Version.AtLeast(4, 17)}
	return Machine{System: system, Root: root}
}

// Now counts the time of a suspend too. Without that, a node could resume and still trust an old proof that another node is off.
func (*linux) Now() time.Time { return time.Unix(0, int64(procfs.SinceBoot())) }

func (*linux) Wall() time.Time { return time.Now() }

func (*linux) Sleep(ctx context.Context, d time.Duration) error { return patience.Sleep(ctx, d) }

func (l *linux) FollowLog(ctx context.Context, line func(string)) error {
	return klog.Follow(ctx, filepath.Join(l.root, "dev/kmsg"), func(entry klog.Line) { line(entry.Text) })
}

func (*linux) Reset(why string) {
	// The reset must happen even if the reason cannot be saved. The kernel's log gets the reason too.
	_ = reset.Keep(reset.DefaultFile, why)
	reset.Now(why)
}

func (l *linux) Below(device string) (disks []Disk, err error) {
	below, err := reservation.Below(l.root, device)
	for _, d := range below {
		disks = append(disks, Disk{ID: d.ID, Name: d.Name, Reservations: d})
	}
	return disks, err
}

func (l *linux) Servers(device string) (addresses []netip.Addr, local bool) {
	addresses = diskserver.Addresses(l.root, device)
	return addresses, slices.ContainsFunc(addresses, diskserver.Local)
}

func (*linux) Links(c *cluster.Cluster) (map[int]time.Duration, error) { return o2net.Silences(c) }

func (*linux) Send(to netip.Addr, message []byte) error { return ping.Post(to, message) }

func (*linux) Receive(ctx context.Context, got func([]byte)) error { return ping.Receive(ctx, got) }

func (*linux) Ping(to []netip.Addr, limit time.Duration, answered func(netip.Addr)) error {
	return ping.Send(to, time.Now().Add(limit), answered)
}

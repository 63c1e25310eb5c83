// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// changePlace makes the Keeper see another location for one device.
func changePlace(k *Keeper, device string, change func(*volume.Place) error) {
	k.locate = func(root, path string) (*volume.Place, error) {
		place, err := volume.Locate(root, path)
		if err == nil && path == device {
			err = change(place)
		}
		if err != nil {
			return nil, err
		}
		return place, nil
	}
}

// The disk of one global region has a fault. The volume to be mounted is on another disk.
func TestCheckReadsGlobalRegions(t *testing.T) {
	for name, tt := range map[string]struct {
		fault func(t *testing.T, k *Keeper, device string)
		want  error
	}{
		"no fault": {fault: func(*testing.T, *Keeper, string) {}},
		"an unknown node": {want: admission.ErrOtherNodes, fault: func(t *testing.T, _ *Keeper, device string) {
			keepWriting(t, device, volume.Slot{Number: 7, Node: 7, Generation: 9, Sequence: 100})
		}},
		"another program owns the disk": {want: volume.ErrOccupied, fault: func(_ *testing.T, k *Keeper, device string) {
			changePlace(k, device, func(*volume.Place) error { return volume.ErrOccupied })
		}},
		"the region runs below a RAID": {want: admission.ErrOtherDevice, fault: func(_ *testing.T, k *Keeper, device string) {
			changePlace(k, device, func(p *volume.Place) error { p.Device = "md0"; return nil })
		}},
		"the disk fails": {fault: func(_ *testing.T, k *Keeper, device string) {
			changePlace(k, device, func(*volume.Place) error { return unix.EIO })
		}},
		"the check is cancelled": {want: context.DeadlineExceeded, fault: func(t *testing.T, _ *Keeper, device string) {
			recent := volume.Slot{Number: 7, Node: 7, Generation: 9, Sequence: uint64(time.Now().Unix()), DeadTime: time.Minute}
			imagetest.Beat(t, device, recent)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				kernel, volumes := newGlobalKernel(), newGlobalVolumes(t, 3)
				kernel.cluster.Regions = []cluster.Region{{Name: volumes[0].UUID, Device: "sda"}, {Name: volumes[1].UUID, Device: "sdb"}}
				k := bootKeeper(t, kernel)
				k.devicePath = func(_, name string) (string, error) {
					return map[string]string{"sda": volumes[0].Device, "sdb": volumes[1].Device}[name], nil
				}
				tt.fault(t, k, volumes[1].Device)
				ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
				defer cancel()
				if err := k.Check(ctx, Request{Cluster: "web", Device: volumes[2].Device}); !errors.Is(err, tt.want) {
					t.Errorf("error %v, want %v", err, tt.want)
				}
			})
		})
	}
}

// The refusal comes before this node registers a key or writes to any disk.
func TestUnsuitablePlaceIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kernel, requests := newGlobalKernel(), newGlobalVolumes(t, 2)
		k := bootKeeper(t, kernel)
		changePlace(k, requests[1].Device, func(p *volume.Place) error { p.Cached = "loop0"; return nil })
		if err := k.Check(t.Context(), Request{Cluster: "web", Device: requests[1].Device}); !errors.Is(err, admission.ErrCached) {
			t.Errorf("Check: %v", err)
		}
		if _, err := k.StartAll(t.Context(), "web", requests, nil); !errors.Is(err, admission.ErrCached) || kernel.starts != 0 {
			t.Errorf("StartAll: %d starts and the error %v", kernel.starts, err)
		}
	})
}

// A heartbeat on a single path would reset the node when that path fails.
func TestStartUsesTopmostDevice(t *testing.T) {
	playSite(t, "multipath", func(t *testing.T, s *site) {
		top := s.Device + "-multipath"
		if err := os.Link(s.Device, top); err != nil {
			t.Fatal(err)
		}
		changePlace(s.keeper, s.Device, func(p *volume.Place) error {
			p.Volume.Device = top
			p.Device = "dm-0"
			return nil
		})
		result, err := s.keeper.Start(t.Context(), s.Request)
		if err != nil || result.Device != "dm-0" || s.kernel.cluster.Regions[0].Device != "disk-multipath" {
			t.Errorf("%+v, %v; the kernel has %v", result, err, s.kernel.cluster.Regions)
		}
	})
}

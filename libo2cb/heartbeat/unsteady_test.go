// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"errors"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestStartWhileNodesJoin(t *testing.T) {
	for name, tt := range map[string]struct {
		joining  []int // the nodes that join during each failed attempt
		failure  error
		failures int
		starts   int
	}{
		"the second attempt succeeds": {[]int{0, 2}, unix.EIO, 1, 2},
		"nodes never stop joining":    {[]int{0, 2}, unix.EIO, 9, 3},
		"one node is not the cause":   {[]int{0}, unix.EIO, 1, 1},
		"the region was not removed":  {[]int{0, 2}, errors.Join(unix.EIO, configfs.ErrHalfStarted), 1, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			kernel := newFakeKernel()
			kernel.cluster.Nodes = append(kernel.cluster.Nodes, cluster.Node{Name: "third", Number: 2})
			device, _ := newVolume(t)
			kernel.onStart = func() {
				kernel.startErr = nil
				if kernel.starts > tt.failures {
					return
				}
				kernel.startErr = tt.failure
				for _, number := range tt.joining {
					imagetest.Beat(t, device, volume.Slot{Number: number, Generation: uint64(kernel.starts), Sequence: 100})
				}
			}
			_, err := bootKeeper(t, kernel).Start(t.Context(), Request{Cluster: "web", Device: device})
			var want error
			if tt.starts <= tt.failures {
				want = unix.EIO
			}
			if kernel.starts != tt.starts || !errors.Is(err, want) {
				t.Errorf("%s: %d starts and the error %v, want %d and %v", name, kernel.starts, err, tt.starts, want)
			}
		})
	}
}

// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/mounts/latemount"
	"github.com/o2cb-go/o2cb/internal/sys/patience"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/internal/liveness"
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

// TestRetryInLargeCluster: the nodes never stop joining, so the limit or the caller ends the start.
func TestRetryInLargeCluster(t *testing.T) {
	for deadline, want := range map[time.Duration]struct {
		err  error
		took time.Duration // at least
	}{time.Hour: {unix.EIO, 4 * time.Minute}, 100 * time.Second: {context.DeadlineExceeded, 100 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			kernel := newFakeKernel()
			for number := 2; number < 6; number++ {
				kernel.cluster.Nodes = append(kernel.cluster.Nodes, cluster.Node{Name: fmt.Sprint("node", number), Number: number})
			}
			device, _ := newVolume(t)
			kernel.startErr = unix.EIO
			kernel.onStart = func() {
				for _, number := range []int{0, 2} {
					imagetest.Beat(t, device, volume.Slot{Number: number, Generation: uint64(kernel.starts % 2), Sequence: 100})
				}
			}
			keeper, retries := bootKeeper(t, kernel), 0
			keeper.Notify = func(message string) { retries += strings.Count(message, "again") }
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			began := time.Now()
			_, err := keeper.Start(ctx, Request{Cluster: "web", Device: device})
			if took := time.Since(began); !errors.Is(err, want.err) || took < want.took || took > want.took+90*time.Second || retries != 1 {
				t.Fatalf("%d starts in %v, with %d messages and the error %v", kernel.starts, took, retries, err)
			}
			text := err.Error()
			if want.err == unix.EIO && (!errors.Is(err, latemount.ErrMembersChanged) || kernel.starts <= 3 || strings.Count(text, device) != 1 || !strings.Contains(text, "kept joining or leaving; ")) {
				t.Errorf("%d starts, and the error %q", kernel.starts, text)
			}
		})
	}
}

// abortingKernel aborts its first start while two nodes join. Like Linux, it leaves this node's last heartbeat on the disk.
func abortingKernel(t *testing.T, device string, aborted func(own volume.Slot)) *fakeKernel {
	kernel := newFakeKernel()
	kernel.cluster.Nodes = append(kernel.cluster.Nodes, cluster.Node{Name: "third", Number: 2})
	kernel.onStart = func() {
		if kernel.startErr = nil; kernel.starts > 1 {
			return
		}
		kernel.startErr = unix.EIO
		own := volume.Slot{Number: 1, Generation: 9, Sequence: uint64(time.Now().Unix()), DeadTime: time.Minute}
		imagetest.Beat(t, device, own)
		keepWriting(t, device, volume.Slot{Number: 0, Generation: 7, Sequence: 100})
		keepWriting(t, device, volume.Slot{Number: 2, Generation: 8, Sequence: 100})
		aborted(own)
	}
	return kernel
}

// keepWriting writes the heartbeats of a block until the test ends.
func keepWriting(t *testing.T, device string, block volume.Slot) {
	imagetest.Beat(t, device, block)
	go func() {
		for patience.Sleep(t.Context(), liveness.Interval+time.Millisecond) == nil {
			block.Sequence++
			imagetest.Beat(t, device, block)
		}
	}()
}

func TestRetryDoesNotWaitForOwnBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		device, _ := newVolume(t)
		kernel := abortingKernel(t, device, func(volume.Slot) {})
		began := time.Now()
		_, err := bootKeeper(t, kernel).Start(t.Context(), Request{Cluster: "web", Device: device})
		if took := time.Since(began); err != nil || kernel.starts != 2 || took > 30*time.Second {
			t.Errorf("%d starts in %v with the error %v, want 2 in half the dead time", kernel.starts, took, err)
		}
	})
}

func TestNoRetryWithTakenNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		device, _ := newVolume(t)
		kernel := abortingKernel(t, device, func(own volume.Slot) { keepWriting(t, device, own) })
		_, err := bootKeeper(t, kernel).Start(t.Context(), Request{Cluster: "web", Device: device})
		if !errors.Is(err, admission.ErrNumberTaken) || kernel.starts != 1 {
			t.Errorf("%d starts and the error %v, want 1 and %v", kernel.starts, err, admission.ErrNumberTaken)
		}
	})
}

func TestCancelledStartAllDoesNotRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		requests := newGlobalVolumes(t, 1)
		kernel := abortingKernel(t, requests[0].Device, func(volume.Slot) { cancel() })
		kernel.cluster.HeartbeatMode = cluster.GlobalHeartbeat
		if _, err := bootKeeper(t, kernel).StartAll(ctx, "web", requests, nil); err == nil || kernel.starts != 1 {
			t.Errorf("%d starts and the error %v, want 1 and a failure", kernel.starts, err)
		}
	})
}

// TestStartAllWhileNodesJoin: the service o2cb knows by this error that a later start can succeed.
func TestStartAllWhileNodesJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests, kernel := newGlobalVolumes(t, 1), newFakeKernel()
		kernel.cluster.Nodes = append(kernel.cluster.Nodes, cluster.Node{Name: "third", Number: 2})
		kernel.cluster.HeartbeatMode, kernel.startErr = cluster.GlobalHeartbeat, unix.EIO
		kernel.onStart = func() {
			for _, number := range []int{0, 2} {
				imagetest.Beat(t, requests[0].Device, volume.Slot{Number: number, Generation: uint64(kernel.starts), Sequence: 100})
			}
		}
		if _, err := bootKeeper(t, kernel).StartAll(t.Context(), "web", requests, nil); !errors.Is(err, latemount.ErrMembersChanged) || kernel.starts != 3 {
			t.Errorf("%d starts and the error %v, want 3 and %v", kernel.starts, err, latemount.ErrMembersChanged)
		}
	})
}

func TestRetryWaitsUntilNodesStopJoining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		device, _ := newVolume(t)
		const joining = 20 * time.Second
		kernel := abortingKernel(t, device, func(volume.Slot) {
			go func() {
				for round := range uint64(joining / liveness.Interval) {
					_ = patience.Sleep(t.Context(), liveness.Interval)
					imagetest.Beat(t, device, volume.Slot{Number: 3, Generation: (round + 1) % 2, Sequence: 100 + round})
				}
			}()
		})
		kernel.cluster.Nodes = append(kernel.cluster.Nodes, cluster.Node{Name: "fourth", Number: 3})
		began := time.Now()
		_, err := bootKeeper(t, kernel).Start(t.Context(), Request{Cluster: "web", Device: device})
		if took := time.Since(began); err != nil || took < joining+4*liveness.Interval {
			t.Errorf("it has ended after %v with the error %v, but nodes joined and left for %v", took, err, joining)
		}
	})
}

func TestCancelledStartClearsOwnBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		device, _ := newVolume(t)
		keeper := bootKeeper(t, abortingKernel(t, device, func(volume.Slot) { cancel() }))
		request, began := Request{Cluster: "web", Device: device}, time.Now()
		if _, err := keeper.Start(ctx, request); err == nil {
			t.Fatal("the cancelled start has succeeded")
		}
		_, err := keeper.Start(t.Context(), request)
		if took := time.Since(began); err != nil || took > 30*time.Second {
			t.Errorf("the next start ends after %v with the error %v, want half the dead time", took, err)
		}
	})
}

// The user must learn both facts: the number is taken, and the region is still in the kernel.
func TestTakenNumberAndHalfStartedRegion(t *testing.T) {
	playSite(t, "both", func(t *testing.T, s *site) {
		s.kernel.startErr = errors.Join(unix.EIO, configfs.ErrHalfStarted)
		s.kernel.onStart = func() { keepWriting(t, s.Device, s.write(1, 9)) }
		err := s.start(t.Context())
		if !errors.Is(err, admission.ErrNumberTaken) || !strings.Contains(err.Error(), configfs.ErrHalfStarted.Error()) {
			t.Errorf("the error is %v", err)
		}
	})
}

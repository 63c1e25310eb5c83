// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"context"
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/kept"
	"github.com/o2cb-go/o2cb/libo2cb/internal/overlap"
	"github.com/o2cb-go/o2cb/libo2cb/internal/regiontest"

	"github.com/o2cb-go/o2cb/internal/sys/semaphore"
)

// started returns a kernel with a running region that has n references.
func started(t *testing.T, n int) (*fakeKernel, string) {
	t.Helper()
	kernel := newFakeKernel()
	device, region := newVolume(t)
	for range n {
		if _, err := New(kernel, nil).Start(t.Context(), Request{Cluster: "web", Device: device}); err != nil {
			t.Fatal(err)
		}
	}
	return kernel, region
}

func TestStopBusy(t *testing.T) {
	kernel, region := started(t, 1)
	kernel.busy = true
	stopped, err := New(kernel, nil).Stop(t.Context(), "web", region, Persistent)
	if stopped || !errors.Is(err, unix.EBUSY) {
		t.Errorf("%t, %v, want EBUSY", stopped, err)
	}
	wantReferences(t, region, 1)
	wantUnlocked(t, region)
	kernel.busy = false
	if stopped, err := New(kernel, nil).Stop(t.Context(), "web", region, Persistent); !stopped || err != nil {
		t.Errorf("%t, %v", stopped, err)
	}
	wantReferences(t, region, -1)
}

// After ocfs2_hb_ctl -K on a mounted volume, or the death of its starter, a
// region runs without references.
func TestStopWithoutReferences(t *testing.T) {
	kernel, region := started(t, 1)
	s, err := lockSet(t.Context(), region, baseWait)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.dropReference(Persistent), s.unlock()); err != nil {
		t.Fatal(err)
	}
	wantReferences(t, region, 0)
	if stopped, err := New(kernel, nil).Stop(t.Context(), "web", region, Persistent); !stopped || err != nil {
		t.Errorf("%t, %v", stopped, err)
	}
	wantReferences(t, region, -1)
}

func TestStopUncounted(t *testing.T) {
	kernel, region := newFakeKernel(), regiontest.New(t)
	kernel.cluster.Regions = []cluster.Region{{Name: region, Device: "sda"}}
	if stopped, err := New(kernel, nil).Stop(t.Context(), "web", region, Persistent); !stopped || err != nil {
		t.Errorf("%t, %v", stopped, err)
	}
	wantReferences(t, region, -1)
}

func TestStopNotRunning(t *testing.T) {
	region := regiontest.New(t)
	if _, err := New(newFakeKernel(), nil).Stop(t.Context(), "web", region, Persistent); !errors.Is(err, ErrNotRunning) {
		t.Errorf("error %v, want ErrNotRunning", err)
	}
	wantReferences(t, region, -1)
}

// Semaphores without region, as ocfs2_hb_ctl -I leaves them, are cleaned away.
func TestStopLeftover(t *testing.T) {
	kernel, region := started(t, 2)
	kernel.cluster.Regions = nil
	if _, err := New(kernel, nil).Stop(t.Context(), "web", region, Persistent); !errors.Is(err, ErrNotRunning) {
		t.Errorf("error %v, want ErrNotRunning", err)
	}
	wantReferences(t, region, -1)
}

func TestStopGlobal(t *testing.T) {
	kernel, region := started(t, 1)
	kernel.cluster.HeartbeatMode = cluster.GlobalHeartbeat
	_, err := New(kernel, nil).Stop(t.Context(), "web", region, Persistent)
	if !errors.Is(err, ErrGlobal) || !strings.Contains(err.Error(), "heartbeat stop --all") {
		t.Errorf("error %v, want ErrGlobal", err)
	}
	wantReferences(t, region, 1)
}

// dieBeforeStop makes another holder's reference go after Stop has counted.
func dieBeforeStop(t *testing.T, kernel *fakeKernel, region string) {
	reads := 0
	kernel.onRead = func() {
		if reads++; reads != 2 { // the second time with the mutex held
			return
		}
		id, err := semaphore.Find(setKey(region))
		if err != nil {
			t.Error(err)
		}
		if err := (&semaphoreSet{id: id}).dropReference(Persistent); err != nil {
			t.Error(err)
		}
	}
}

func TestStopWhileOtherUsersExit(t *testing.T) {
	kernel, region := started(t, 2)
	dieBeforeStop(t, kernel, region)
	if stopped, err := New(kernel, nil).Stop(t.Context(), "web", region, Persistent); !stopped || err != nil {
		t.Errorf("%t, %v", stopped, err)
	}
	if kernel.regions() != 0 {
		t.Error("the region is still in the kernel")
	}
	wantReferences(t, region, -1)
}

func TestStopBusyWhileOtherUsersExit(t *testing.T) {
	kernel, region := started(t, 2)
	kernel.busy = true
	dieBeforeStop(t, kernel, region)
	if stopped, err := New(kernel, nil).Stop(t.Context(), "web", region, Persistent); stopped || !errors.Is(err, unix.EBUSY) {
		t.Errorf("%t, %v, want EBUSY", stopped, err)
	}
	wantReferences(t, region, 1)
	wantUnlocked(t, region)
}

// inUse is a node with a lock domain that is not to be left; it notes that the
// mutex of the region was held when it was asked.
func inUse(t *testing.T, region string, asked *int) func(context.Context) error {
	return func(context.Context) error {
		*asked++
		id, err := semaphore.Find(setKey(region))
		if err != nil {
			t.Error(err)
		}
		if v, err := semaphore.Value(id, semMutex); err != nil || v != 1 {
			t.Errorf("asked with the mutex %d (%v)", v, err)
		}
		return unix.EBUSY
	}
}

func TestStopLastRegionWithDomain(t *testing.T) {
	for _, references := range []int{0, 1} {
		kernel, region := started(t, references)
		if references == 0 { // started by hand
			kernel.cluster.Regions = []cluster.Region{{Name: region, Device: "sda"}}
		}
		asked := 0
		stopped, err := New(kernel, inUse(t, region, &asked)).Stop(t.Context(), "web", region, Persistent)
		if stopped || !errors.Is(err, unix.EBUSY) || asked != 1 || kernel.regions() != 1 {
			t.Errorf("%d references: %t, %v, asked %d times, %d regions", references, stopped, err, asked, kernel.regions())
		}
		wantReferences(t, region, references)
		wantUnlocked(t, region)
	}
}

func TestStopWithDomainWhileOtherUsersExit(t *testing.T) {
	kernel, region := started(t, 2)
	dieBeforeStop(t, kernel, region)
	asked := 0
	if stopped, err := New(kernel, inUse(t, region, &asked)).Stop(t.Context(), "web", region, Persistent); stopped || !errors.Is(err, unix.EBUSY) || asked != 1 {
		t.Errorf("%t, %v, asked %d times", stopped, err, asked)
	}
	wantReferences(t, region, 1)
	wantUnlocked(t, region)
}

// vacate is not called while another user or another shared region remains.
func TestStopOneOfSeveralWithDomain(t *testing.T) {
	kernel, region := started(t, 2)
	asked := 0
	keeper := New(kernel, inUse(t, region, &asked))
	if stopped, err := keeper.Stop(t.Context(), "web", region, Persistent); stopped || err != nil || asked != 0 {
		t.Errorf("with another user: %t, %v, asked %d times", stopped, err, asked)
	}
	kernel.cluster.Regions = append(kernel.cluster.Regions, cluster.Region{Name: "silent"})
	if _, err := keeper.Stop(t.Context(), "web", region, Persistent); !errors.Is(err, unix.EBUSY) || asked != 1 {
		t.Errorf("beside a region without a heartbeat: %v, asked %d times", err, asked)
	}
	kernel.cluster.Regions = append(kernel.cluster.Regions, cluster.Region{Name: "other", Device: "missing"})
	_, err := keeper.Stop(t.Context(), "web", region, Persistent)
	if !errors.Is(err, unix.EBUSY) || !strings.Contains(err.Error(), "shared with other") {
		t.Errorf("beside an unreadable region: %v", err)
	}
	wantReferences(t, region, 1)
	keeper.findOverlap = func(context.Context, string, []cluster.Node, cluster.Region, []cluster.Region, overlap.Rule) overlap.Comparison {
		return alternatives("other")
	}
	if stopped, err := keeper.Stop(t.Context(), "web", region, Persistent); !stopped || err != nil || asked != 2 {
		t.Errorf("beside a shared region: %t, %v, asked %d times", stopped, err, asked)
	}
}

// The alternative stops while the disks are read. The result then depends on the third region.
func TestStopAfterAlternativeHasStopped(t *testing.T) {
	for _, third := range []string{"shared", "private"} {
		kernel, region := started(t, 1)
		kernel.cluster.Regions = append(kernel.cluster.Regions, cluster.Region{Name: "second", Device: "sdb"}, cluster.Region{Name: third, Device: "sdc"})
		keeper := New(kernel, inUse(t, region, new(int)))
		keeper.findOverlap = func(context.Context, string, []cluster.Node, cluster.Region, []cluster.Region, overlap.Rule) overlap.Comparison {
			if kernel.RemoveRegion("web", "second") == nil {
				return alternatives("second")
			}
			return alternatives("shared")
		}
		if stopped, err := keeper.Stop(t.Context(), "web", region, Persistent); stopped != (third == "shared") {
			t.Errorf("beside a %s region: %t, %v", third, stopped, err)
		}
	}
}

// A domain that was joined while the start was being cancelled keeps the region.
func TestStartCancelledWithDomain(t *testing.T) {
	kernel := newFakeKernel()
	ctx, cancel := context.WithCancel(t.Context())
	kernel.onStart = cancel
	device, region := newVolume(t)
	asked := 0
	keeper := New(kernel, inUse(t, region, &asked))
	keeper.root = t.TempDir()
	_, err := keeper.Start(ctx, Request{Cluster: "web", Device: device})
	if !errors.Is(err, context.Canceled) || !errors.Is(err, unix.EBUSY) || asked != 1 || kernel.regions() != 1 {
		t.Errorf("%v, asked %d times, %d regions", err, asked, kernel.regions())
	}
	wantReferences(t, region, 1)
	if !kept.HasLeftover("/", region) {
		t.Error("nothing would report or end the region")
	}
}

// alternatives returns a comparison in which the other node finds this one in the given regions.
func alternatives(regions ...string) overlap.Comparison {
	return overlap.Comparison{Alternatives: map[string][]string{"other": regions}}
}

// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// failingKernel fails one reading of the cluster.
type failingKernel struct {
	Kernel
	failAt int32 // the first reading has the number 1
	reads  atomic.Int32
}

func (k *failingKernel) Cluster(name string) (*cluster.Cluster, error) {
	if k.reads.Add(1) == k.failAt {
		return nil, unix.ESTALE
	}
	return k.Kernel.Cluster(name)
}

// Each reading of the cluster fails in turn. The call then either succeeds, or reports that failure and changes nothing.
func TestUnreadableClusterChangesNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		global        bool
		before, after int // the number of running regions
		call          func(t *testing.T, k *Keeper, r Request) error
	}{
		"Start": {after: 1, call: func(t *testing.T, k *Keeper, r Request) error {
			_, err := k.Start(t.Context(), r)
			return err
		}},
		"Stop": {before: 1, call: func(t *testing.T, k *Keeper, r Request) error {
			_, err := k.Stop(t.Context(), "web", r.UUID, Persistent)
			return err
		}},
		"StopAfterUnmount": {before: 1, call: func(t *testing.T, k *Keeper, r Request) error {
			_, err := k.StopAfterUnmount(t.Context(), "web", r.UUID)
			return err
		}},
		"StartAll": {global: true, after: 1, call: func(t *testing.T, k *Keeper, r Request) error {
			_, err := k.StartAll(t.Context(), "web", []Request{r}, nil)
			return err
		}},
		"StopAll": {global: true, before: 1, call: func(t *testing.T, k *Keeper, _ Request) error {
			_, err := k.StopAll(t.Context(), "web", nil)
			return err
		}},
		"Check": {call: func(t *testing.T, k *Keeper, r Request) error { return k.Check(t.Context(), r) }},
	} {
		for failAt, reached := int32(1), true; reached; failAt++ {
			reached = false
			t.Run(fmt.Sprint(name, failAt), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					fake, request := newFakeKernel(), Request{}
					if tt.global {
						fake, request = newGlobalKernel(), newGlobalVolumes(t, 1)[0]
					} else {
						request.Device, request.UUID = newVolume(t)
					}
					request.Cluster = "web"
					k := bootKeeper(t, fake)
					if tt.before == 1 {
						firstHeartbeat(t, k, fake, false, request.Device)
					}
					kernel := &failingKernel{Kernel: fake, failAt: failAt}
					k.kernel = kernel

					err := tt.call(t, k, request)
					reached = kernel.reads.Load() >= failAt
					want := tt.after
					if err != nil {
						want = tt.before
					}
					if err != nil && !errors.Is(err, unix.ESTALE) || fake.regions() != want {
						t.Errorf("%d regions and the error %v", fake.regions(), err)
					}
					if n, _, _ := k.References(request.UUID); n != want {
						t.Errorf("%d references and the error %v", n, err)
					}
					wantUnlocked(t, request.UUID)
				})
			})
		}
	}
}

// Without a reading, Settle cannot know that the region is still half started.
func TestUnreadableClusterDiscardsNothing(t *testing.T) {
	for failAt := int32(1); failAt <= 4; failAt++ {
		fake := newGlobalKernel()
		fake.forgiving = true
		fake.cluster.Regions = []cluster.Region{{Name: newGlobalVolumes(t, 1)[0].UUID}}
		err := New(&failingKernel{Kernel: fake, failAt: failAt}, nil).Settle(t.Context(), "web")
		if (err != nil) != (fake.regions() == 1) {
			t.Errorf("reading %d fails: %d regions and the error %v", failAt, fake.regions(), err)
		}
	}
}

// Without a reading, the heartbeats with this node's number must count as those of another machine.
func TestUnreadableClusterKeepsRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake, requests := newGlobalKernel(), newGlobalVolumes(t, 1)
		keepWriting(t, requests[0].Device, volume.Slot{Number: 1, Node: 1, Generation: 9, Sequence: 100})
		k := bootKeeper(t, fake)
		k.kernel = &failingKernel{Kernel: fake, failAt: 3} // The first two readings precede the checks.
		if _, err := k.StartAll(t.Context(), "web", requests, nil); !errors.Is(err, admission.ErrNumberTaken) || fake.starts != 0 {
			t.Errorf("%d starts and the error %v", fake.starts, err)
		}
	})
}

func TestUnreadableClusterKeepsGuard(t *testing.T) {
	playSite(t, "the first poll fails", func(t *testing.T, s *site) {
		s.keeper.kernel = &failingKernel{Kernel: s.kernel, failAt: 1}
		var released atomic.Bool
		finish := s.keeper.releaseWhenRegionExists(s.candidate, func() { released.Store(true) })
		defer finish()
		time.Sleep(time.Second)
		if released.Load() {
			t.Error("the cluster could be removed before the region exists")
		}
	})
}

// Without a reading, the heartbeat on the other volume must count as that of a crash.
func TestUnreadableClusterKeepsCrash(t *testing.T) {
	playSite(t, "two volumes", func(t *testing.T, s *site) {
		other, _ := newVolume(t)
		imagetest.Beat(t, other, volume.Slot{Number: 1, Node: 1, Generation: 8})
		fixture.Write(t, s.keeper.root, map[string]string{"etc/fstab": s.Device + " /a ocfs2 _netdev 0 0\n" + other + " /b ocfs2 _netdev 0 0\n"})
		s.keeper.kernel = &failingKernel{Kernel: s.kernel, failAt: 1}
		if crashes, _ := s.keeper.findCrashes(t.Context(), &s.kernel.cluster, s.volume, volume.Scan); len(crashes) != 1 {
			t.Errorf("%d crashes, want 1", len(crashes))
		}
	})
}

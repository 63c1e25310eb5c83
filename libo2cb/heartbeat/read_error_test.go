// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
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

// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/o2cb-go/o2cb/libo2cb/admission"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// After a power cut all machines start at once, and each finds the disk quiet.
func TestIntruderStartsAtTheSameMoment(t *testing.T) { synctest.Test(t, intruderStartsAtTheSameMoment) }

func intruderStartsAtTheSameMoment(t *testing.T) {
	for name, tt := range map[string]struct {
		number int
		trust  bool
		want   error
	}{
		"an unknown node":       {7, false, admission.ErrOtherNodes},
		"a node of the cluster": {0, false, nil},
		"with trust":            {7, true, nil},
	} {
		for _, mode := range []cluster.HeartbeatMode{cluster.LocalHeartbeat, cluster.GlobalHeartbeat} {
			kernel := newFakeKernel()
			kernel.cluster.HeartbeatMode = mode
			device, region := newVolume(t, func(image []byte) {
				if mode == cluster.GlobalHeartbeat {
					image[stackFlags] = 1
				}
			})
			kernel.onStart = func() {
				imagetest.Beat(t, device, volume.Slot{Number: tt.number, Node: tt.number, Generation: 9, Sequence: 100})
			}
			r := Request{Cluster: "web", Device: device, UUID: region, Trust: tt.trust}
			var err error
			if mode == cluster.GlobalHeartbeat {
				_, err = bootKeeper(t, kernel).StartAll(t.Context(), "web", []Request{r}, nil)
			} else {
				_, err = bootKeeper(t, kernel).Start(t.Context(), r)
			}
			if !errors.Is(err, tt.want) {
				t.Errorf("%s, %s heartbeat: error %v, want %v", name, mode, err, tt.want)
			}
			if tt.want != nil {
				wantReferences(t, region, -1)
				if kernel.regions() != 0 {
					t.Errorf("%s, %s heartbeat: the region still runs", name, mode)
				}
			}
		}
	}
}

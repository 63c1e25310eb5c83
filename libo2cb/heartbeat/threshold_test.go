// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// doctor and "heartbeat check" call Check. After a boot, only they and the kernel's log can show the refusal.
func TestOtherThresholdIsDiagnosed(t *testing.T) {
	const ours, other, refusal = 62 * time.Second, 122 * time.Second, "THRESHOLD is 61 on other and 31 here"
	for name, tt := range map[string]struct {
		block                          volume.Slot
		dead, running, global, refused bool
		took                           time.Duration
	}{
		"another threshold":    {block: volume.Slot{Generation: 7, DeadTime: other}, refused: true, took: 2 * time.Second},
		"a global heartbeat":   {block: volume.Slot{Generation: 7, DeadTime: other}, global: true, refused: true, took: 2 * time.Second},
		"the same threshold":   {block: volume.Slot{Generation: 7, DeadTime: ours}},
		"a dead node":          {block: volume.Slot{Generation: 7, DeadTime: other}, dead: true, took: 5 * time.Second},
		"a clean stop":         {block: volume.Slot{DeadTime: other}, dead: true},
		"this node came first": {block: volume.Slot{Generation: 7, DeadTime: other}, running: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			kernel := newFakeKernel()
			device, region := newVolume(t, func(image []byte) {
				if tt.global {
					image[stackFlags], kernel.cluster.HeartbeatMode = 1, cluster.GlobalHeartbeat
				}
			})
			imagetest.Beat(t, device, tt.block)
			if !tt.dead {
				keepWriting(t, device, tt.block)
			}
			if tt.running {
				kernel.cluster.Regions = []cluster.Region{{Name: region, Device: "disk"}}
			}
			k, request, began := bootKeeper(t, kernel), Request{Cluster: "web", Device: device}, time.Now()
			err := k.Check(t.Context(), request)
			took := time.Since(began).Truncate(time.Second)
			if (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), refusal) || took != tt.took {
				t.Errorf("%s: %v after %v", name, err, took)
			}
			if tt.refused && !tt.global {
				fixture.Write(t, k.root, map[string]string{"dev/kmsg": ""})
				_, err = k.Start(t.Context(), request)
				if log, _ := os.ReadFile(k.root + "/dev/kmsg"); err == nil || !strings.Contains(string(log), refusal) {
					t.Errorf("%s: the start returns %v, and logs %q", name, err, log)
				}
			}
		})
	}
}

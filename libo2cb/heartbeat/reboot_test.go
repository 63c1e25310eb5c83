// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// timedKernel has a dead time of two minutes.
type timedKernel struct{ *fakeKernel }

func (timedKernel) Timing(string) (cluster.Timing, error) {
	return cluster.Timing{DeadThreshold: 61}, nil
}

// The machine has no disks. recovered.TestQuickReboot has a second volume that is not in fstab.
func TestRebootWait(t *testing.T) {
	const first, second = "LABEL=a /a ocfs2 _netdev 0 0\n", "LABEL=b /b ocfs2 _netdev 0 0\n"
	for name, tt := range map[string]struct {
		fstab                  string
		uptime                 time.Duration
		stopped, alone, global bool
		regions                []cluster.Region
		want                   time.Duration
	}{
		"two volumes":               {want: 126 * time.Second},
		"a slow boot":               {uptime: 126 * time.Second},
		"a clean stop":              {stopped: true},
		"all nodes have crashed":    {alone: true},
		"a global heartbeat":        {global: true},
		"the other one is mounted":  {regions: []cluster.Region{{Name: "B", Device: "sdb"}}},
		"one volume":                {fstab: first + "/dev/sda1 / ext4 defaults 0 1\n"},
		"one volume in two folders": {fstab: first + "LABEL=a /c ocfs2 _netdev 0 0\n/a/d /d ocfs2 bind 0 0\n"},
		"a volume for backups":      {fstab: first + "LABEL=b /b ocfs2 noauto 0 0\n"},
	} {
		root := t.TempDir()
		if err := os.Mkdir(filepath.Join(root, "etc"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, "etc/fstab"), []byte(cmp.Or(tt.fstab, first+second)), 0o644); err != nil {
			t.Fatal(err)
		}
		kernel := timedKernel{newFakeKernel()}
		k, c := New(kernel, nil), kernel.cluster
		k.root, c.Regions = root, tt.regions
		if tt.global {
			c.HeartbeatMode = cluster.GlobalHeartbeat
		}
		other, own := volume.Slot{Valid: true, Generation: 7, Sequence: 100}, volume.Slot{Number: 1, Node: 1, Valid: true, Generation: 8, Sequence: 90}
		if tt.stopped {
			own.Generation = 0
		}
		before := []volume.Slot{other, own}
		if !tt.alone {
			other.Sequence += 4
		}
		if got := k.rebootWait(t.Context(), &c, &volume.Volume{UUID: "A"}, before, []volume.Slot{other, own}, tt.uptime); got != tt.want {
			t.Errorf("%s: waits until %v after the boot, want %v", name, got, tt.want)
		}
	}
}

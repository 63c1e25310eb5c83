// SPDX-License-Identifier: Apache-2.0

package heartbeat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// The machine has no disks to scan. recovered.TestQuickReboot has a second volume that is not in fstab.
func TestFindCrashes(t *testing.T) {
	const first, second = "$a /a ocfs2 _netdev 0 0\n", "$b /b ocfs2 _netdev 0 0\n"
	for name, tt := range map[string]struct{ fstab, crashed, want string }{
		"two volumes":               {first + second, "ab", "ab"},
		"the type auto":             {first + "$b /b auto _netdev 0 0\n", "ab", "ab"},
		"the first was unmounted":   {first + second, "b", "b"},
		"the second was unmounted":  {first + second, "a", ""},
		"a clean stop":              {first + second, "", ""},
		"the second disk is late":   {first + "/nowhere /b ocfs2 _netdev 0 0\n", "a", "a"},
		"one volume":                {first + "/nowhere / ext4 defaults 0 1\n", "a", ""},
		"one volume in two folders": {first + "$a /c ocfs2 _netdev 0 0\n/a/d /d ocfs2 bind 0 0\n", "a", ""},
		"a volume for backups":      {first + "/nowhere /b ocfs2 noauto 0 0\n", "a", ""},
		"one late disk":             {"/nowhere /b ocfs2 _netdev 0 0\n", "a", ""},
	} {
		kernel := newFakeKernel()
		k, devices, names := New(kernel, nil), map[string]string{}, map[string]string{}
		for _, v := range []string{"a", "b"} {
			devices[v], _ = newVolume(t)
			names[devices[v]] = v
			if strings.Contains(tt.crashed, v) {
				imagetest.Beat(t, devices[v], volume.Slot{Number: 1, Node: 1, Generation: 8, Sequence: 90})
			}
		}
		k.root = t.TempDir()
		if err := os.Mkdir(filepath.Join(k.root, "etc"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(k.root, "etc/fstab"), []byte(os.Expand(tt.fstab, func(v string) string { return devices[v] })), 0o644); err != nil {
			t.Fatal(err)
		}
		v, err := volume.Open(devices["a"])
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		crashes, _ := k.findCrashes(t.Context(), &kernel.cluster, v, volume.Scan)
		for _, crash := range crashes {
			got += names[crash.Volume.Device]
		}
		if got != tt.want {
			t.Errorf("%s: watches %q, want %q", name, got, tt.want)
		}
		if tt.want == "b" {
			before := kernel.cluster
			kernel.cluster.Regions = []cluster.Region{{Name: crashes[0].Volume.UUID, Device: "b"}}
			if crashes, _ := k.findCrashes(t.Context(), &before, v, volume.Scan); len(crashes) > 0 {
				t.Errorf("%s: a heartbeat that has just started counts as a crash", name)
			}
		}
	}
}

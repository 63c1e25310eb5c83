// SPDX-License-Identifier: Apache-2.0

package child

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

// writeImage writes the image of a volume to path.
func writeImage(t *testing.T, path string) *volume.Volume {
	t.Helper()
	packed, err := os.Open("../../../libo2cb/volume/testdata/classic-1024.img.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer packed.Close()
	r, err := gzip.NewReader(packed)
	if err != nil {
		t.Fatal(err)
	}
	image, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, image, 0o600); err != nil {
		t.Fatal(err)
	}
	v, err := volume.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// readersOf returns the directories in /proc of the processes that read a device.
func readersOf(device string) (dirs []string) {
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range all {
		if line, _ := os.ReadFile(dir + "/cmdline"); strings.HasPrefix(string(line), "o2cb_ctl\x00read-blocks\x00"+device+"\x00") {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// TestOneChildForEachDisk makes the reads of doctor. All of them use the process that the first one has started.
func TestOneChildForEachDisk(t *testing.T) {
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, "run"), 0o755); err != nil {
		t.Fatal(err)
	}
	device := filepath.Join(root, "disk")
	v := writeImage(t, device)
	d := NewDisks(root)
	defer d.Close()
	d.findPath = func(name string) (string, error) { return filepath.Join(root, name), nil }

	regions := []libo2cb.RegionStatus{{Name: v.UUID, Device: "disk"}}
	d.Start(t.Context(), regions)
	first := readersOf(device)
	for range 2 {
		c := &libo2cb.ClusterStatus{Regions: slices.Clone(regions)}
		d.ReadBeating(t.Context(), c)
		if r := c.Regions[0]; r.Beating == nil || r.Problem != "" {
			t.Errorf("the region was not read: %+v", r)
		}
		volumes := []libo2cb.VolumeStatus{{Source: device, DiskBytes: 1}}
		d.ReadSizes(t.Context(), volumes)
		if got := volumes[0]; got.Bytes != v.Size() || got.UsedBytes == 0 {
			t.Errorf("the size was not read: %+v", got)
		}
		if _, err := d.PeerOptions().Blocks(t.Context(), cluster.Region{Name: v.UUID, Device: "disk"}); err != nil {
			t.Errorf("the blocks for the comparison: %v", err)
		}
	}
	if now := readersOf(device); len(first) != 1 || !slices.Equal(now, first) {
		t.Errorf("the processes were %v, and are %v; want the same single one", first, now)
	}
}

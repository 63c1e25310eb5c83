// SPDX-License-Identifier: Apache-2.0

package overlap

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbrecord"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

var twoNodes = []cluster.Node{{Name: "alpha", Number: 2, Local: true}, {Name: "beta", Number: 1}}

func TestReadDevice(t *testing.T) {
	region := cluster.Region{Name: "00000000000000000000000000000103"}
	const hash = 1<<5 ^ 3
	q := query{Root: t.TempDir(), Stopping: region}
	dead := volume.Slot{Number: 1, Node: 1, Sequence: 100, Generation: 7, DeadTime: time.Minute, Valid: true}
	for _, c := range []struct {
		hash   uint32
		silent time.Duration
		want   bool
	}{{hash, time.Minute, true}, {hash + 1, time.Second, false}, {0, time.Minute, true}} {
		path := imagetest.Write(t, region.Name, func(image []byte) { binary.LittleEndian.PutUint32(image[imagetest.Superblock+0x104:], c.hash) })
		imagetest.Beat(t, path, dead)
		if err := hbrecord.Ended(q.Root).Save(region.Name, hbrecord.Record{Block: dead, Silent: c.silent}); err != nil {
			t.Fatal(err)
		}
		r, err := q.readDevice(path, region)
		if err != nil || r.blocks[1] != dead || r.original != c.want || slices.Contains(r.expired, 1) != c.want || len(r.mounted) > 0 {
			t.Errorf("%+v: %+v, %v", c, r, err)
		}
		if _, err := q.readDevice(path, cluster.Region{Name: "another"}); err == nil {
			t.Error("the blocks of another volume were read")
		}
	}
}

// The device of a stopped region may be about to be removed.
func TestStoppedRegionIsNotOpened(t *testing.T) {
	q := query{Root: t.TempDir()}
	fixture.Write(t, q.Root, map[string]string{
		"proc/self/mountinfo":                           "1 0 0:20 / " + q.Root + "/sys/kernel/config rw - configfs none rw\n",
		"sys/kernel/config/cluster/web/heartbeat/A/dev": "sda\n",
	})
	for name, want := range map[string]bool{"A": false, "B": true} {
		_, err := q.read(cluster.Region{Name: name, Device: "sda"})
		if errors.Is(err, errStopped) != want {
			t.Errorf("region %s: %v", name, err)
		}
	}
}

func TestFindWithoutAnswer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, remaining := range [][]cluster.Region{nil, {{Name: "B"}}} {
		got := Find(ctx, t.TempDir(), twoNodes, cluster.Region{Name: "A"}, remaining, AnyShared)
		if !slices.Equal(got.Dependents(remaining), []string{"beta"}) || got.Gone != nil {
			t.Errorf("beside %v: %+v", remaining, got)
		}
	}
}

func TestSourceOfSnapshot(t *testing.T) {
	root := t.TempDir()
	records := hbrecord.Started(root)
	for i, c := range []struct {
		region string
		before uint64 // the generation in this node's block
		want   string
	}{{"main", 0, ""}, {"copy", 1, "main"}, {"copy", 0, "main"}, {"other", 99, ""}, {"main", 1, ""}} {
		source := records.FindSource(c.region, volume.Slot{Number: 2, Generation: c.before, Valid: true})
		err := records.Save(c.region, hbrecord.Record{Block: volume.Slot{Number: 2, Generation: uint64(i + 1), Valid: true}, Source: source})
		if q := newQuery(root, twoNodes, cluster.Region{Name: c.region}, nil, AnyShared); err != nil || q.Source != c.want || q.Own != 2 {
			t.Errorf("%+v: %+v, %v", c, q, err)
		}
	}
}

// A disk that cannot be read must not look like one that no node uses.
func TestUnreadableDisk(t *testing.T) {
	q := query{Root: t.TempDir()}
	region := cluster.Region{Name: "A", Device: "sda"}
	if _, err := q.read(region); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an unknown device: %v", err)
	}
	if _, err := q.readDevice(q.Root+"/missing", region); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	if _, err := q.readDevice(fixture.FileIn(t, q.Root, "zeros", string(make([]byte, 1<<16))), region); err == nil {
		t.Error("a disk without a volume was read")
	}
	if IsOriginal(strings.NewReader(""), &volume.Volume{}) {
		t.Error("an unreadable volume counts as an original")
	}
}

// A record of an expired heartbeat counts only in the stopping region, and only if the kernel's list is missing.
func TestKernelOutranksTheRecord(t *testing.T) {
	region := cluster.Region{Name: "00000000000000000000000000000103"}
	block := volume.Slot{Number: 1, Node: 1, Sequence: 100, Generation: 7, DeadTime: time.Minute, Valid: true}
	path := imagetest.Write(t, region.Name)
	imagetest.Beat(t, path, block)
	root := fixture.Lay(t, fixture.Online(), nil)
	fixture.Must(t, hbrecord.Ended(root).Save(region.Name, hbrecord.Record{Block: block, Silent: time.Minute}))
	if r, err := (query{Root: root}).readDevice(path, region); err != nil || len(r.expired) > 0 {
		t.Errorf("a remaining region: %+v, %v", r, err)
	}
	fixture.FileIn(t, root, "sys/kernel/debug/o2hb/"+region.Name+"/livenodes", "1 2 \n")
	r, err := query{Root: root, Stopping: region}.readDevice(path, region)
	if err != nil || len(r.expired) > 0 || !slices.Equal(r.liveNodes, []int{1, 2}) {
		t.Errorf("with debugfs: %+v, %v", r, err)
	}
}

// The image ends before its slot map. In the zeros that extend it, node 0 has each slot.
func TestMountedNodes(t *testing.T) {
	region := cluster.Region{Name: "00000000000000000000000000000103"}
	path := imagetest.Write(t, region.Name)
	fixture.Must(t, os.Truncate(path, 64<<20))
	if r, err := (query{Root: t.TempDir()}).readDevice(path, region); err != nil || !slices.Contains(r.mounted, 0) {
		t.Errorf("%+v, %v", r, err)
	}
}

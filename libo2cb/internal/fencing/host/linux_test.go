// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/internal/fenceagent"
	"github.com/o2cb-go/o2cb/libo2cb/internal/hbblock"
	"github.com/o2cb-go/o2cb/libo2cb/internal/imagetest"
	"github.com/o2cb-go/o2cb/libo2cb/volume"
)

func TestLinux(t *testing.T) {
	if _, err := Linux(fixture.Lay(t, fixture.Machine(), nil)).Cluster(); !errors.Is(err, ErrOffline) {
		t.Errorf("without the stack: %v", err)
	}
	m := Linux(fixture.Lay(t, fixture.Online(), nil))
	c, err := m.Cluster()
	if err != nil || c.Timing.DeadThreshold == 0 || m.Changed(c) || m.Runs(c, "absent") {
		t.Fatalf("%+v, %v", c, err)
	}
	fixture.Write(t, m.Root, map[string]string{mountsDir + "/sdx/filecheck": ""})
	mounts := m.Mounts()
	i := slices.IndexFunc(mounts, func(m Mount) bool { return m.Device == "sdx" })
	if i < 0 || m.Lasts(Mount{"sdx", mounts[i].Inode + 1}) {
		t.Errorf("the mounts are %v", mounts)
	}
}

func TestFenceFiles(t *testing.T) {
	m := Linux(t.TempDir())
	c := &cluster.Cluster{Nodes: []cluster.Node{{Name: "a"}, {Name: "b", Number: 1}, {Name: "c", Number: 2}}}
	write := func(node, text string) map[int]FenceFile {
		if err := errors.Join(os.MkdirAll(m.Path(fenceagent.Dir), 0o700), os.WriteFile(m.Path(fenceagent.Dir, node), []byte("agent=fence_test\nip=192.0.2.1\n"+text), 0o600)); err != nil {
			t.Fatal(err)
		}
		return m.FenceFiles(c)
	}
	first := write("a", "plug=1\npassword=one\n")[0]
	if files := write("b", "plug=2\n"); len(files) != 2 || first.Err != nil || files[0] != first || files[1].Target == first.Target {
		t.Errorf("with a second file: %v", files)
	}
	if f := write("a", "plug=1\npassword=two\n")[0]; f.Device == first.Device || f.Target != first.Target {
		t.Errorf("with another password: %v", f)
	}
	if files := write("b", "plug=1\n"); files[0].Err == nil || files[1].Err == nil {
		t.Errorf("with the same plug: %v", files)
	}
}

func TestDiskVolume(t *testing.T) {
	v := &diskVolume{path: imagetest.Write(t, strings.Repeat("A", 32))}
	imagetest.Beat(t, v.path, volume.Slot{Number: 0, Sequence: 4, Generation: 5, Valid: true}, volume.Slot{Number: 1, Node: 1, Sequence: 6, Generation: 7, Valid: true})
	var err error
	if v.super, err = volume.Open(v.path); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(v.path, 32<<20); err != nil { // the image ends before the slot map
		t.Fatal(err)
	}
	if nodes, slot, _, err := v.Slots(1); slot >= 0 || err != nil || v.DropJournals(1) != nil {
		t.Errorf("the slot map has %v: %v", nodes, err)
	}
	err = v.EditBlock(1, func(raw []byte) bool { hbblock.End(raw, hbblock.Note{Generation: 7}); return true })
	if errors.Is(err, unix.EINVAL) {
		t.Skip("this file system has no direct I/O")
	}
	blocks, failed := v.Heartbeats(2)
	if errors.Join(err, failed) != nil || len(blocks) != 2 || blocks[0].Generation != 5 || blocks[1].Fence.Generation != 7 {
		t.Errorf("%+v: %v, %v", blocks, err, failed)
	}
}

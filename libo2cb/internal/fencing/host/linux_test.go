// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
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
	if i < 0 || m.StillMounted(Mount{"sdx", mounts[i].Inode + 1}) {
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

func TestOnline(t *testing.T) {
	const web = "sys/kernel/config/cluster/web/"
	for name, change := range map[string]func(files map[string]string){
		"no local node": func(files map[string]string) { files[web+"node/a/local"] = "0\n" },
		"the module is not loaded": func(files map[string]string) {
			maps.DeleteFunc(files, func(name, _ string) bool { return strings.HasPrefix(name, web) })
		},
		"no cluster": func(files map[string]string) {
			maps.DeleteFunc(files, func(name, _ string) bool { return strings.HasPrefix(name, web) })
			files["sys/kernel/config/cluster/.keep"] = ""
		},
	} {
		files := fixture.Online()
		change(files)
		if c, _, err := Online(fixture.Lay(t, files, nil)); c != nil || !errors.Is(err, ErrOffline) {
			t.Errorf("%s: %+v, %v", name, c, err)
		}
	}
}

// The service guards a new region or node only after it has noticed the change.
func TestChanged(t *testing.T) {
	for name, change := range map[string]string{
		"a region is removed":    "heartbeat/R1",
		"a node is removed":      "node/b",
		"the cluster is removed": "",
	} {
		m := Linux(fixture.Lay(t, fixture.Online(), nil))
		c, err := m.Cluster()
		fixture.Must(t, err)
		fixture.Must(t, os.RemoveAll(m.Path("sys/kernel/config/cluster/web", change)))
		if !m.Changed(c) {
			t.Errorf("%s: no change is noticed", name)
		}
	}
}

// A mount that lasts without its slot resets the node. So an unmount must never look like that.
func TestLasts(t *testing.T) {
	for name, tt := range map[string]struct {
		release, number string // the mount table has the device 98:0
		otherInode      bool
		lasts           bool
	}{
		"mounted":                          {release: "6.1.0", number: "98:0", lasts: true},
		"mounted in another namespace":     {release: "6.1.0", number: "8:1", lasts: true},
		"mounted again":                    {release: "6.1.0", number: "98:0", otherInode: true},
		"an old kernel, mounted":           {release: "4.16.0", number: "98:0", lasts: true},
		"an old kernel, mounted again":     {release: "4.16.0", number: "98:0", otherInode: true},
		"an old kernel, at an unmount":     {release: "4.16.0", number: "8:1"},
		"an unknown kernel, at an unmount": {number: "8:1"},
	} {
		files := fixture.Online()
		files["proc/sys/kernel/osrelease"] = tt.release + "\n"
		files["proc/version"] = "Linux\n"
		files["sys/class/block/sda1/dev"] = tt.number + "\n"
		files[mountsDir+"/sda1/filecheck"] = ""
		m := Linux(fixture.Lay(t, files, nil))
		mount := m.Mounts()[0]
		if tt.otherInode {
			mount.Inode++
		}
		if got := m.StillMounted(mount); got != tt.lasts {
			t.Errorf("%s: StillMounted returns %t", name, got)
		}
	}
}

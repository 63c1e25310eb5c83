// SPDX-License-Identifier: Apache-2.0

package joinwait

import (
	"reflect"
	"testing"

	"github.com/o2cb-go/o2cb/internal/dlmfs"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

func TestRecord(t *testing.T) {
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{dlmfs.JoinWaitFile: ""})
	expect := func(state string, pending, abandoned bool) {
		t.Helper()
		if isPending(root) != pending || isAbandoned(root) != abandoned {
			t.Errorf("%s: pending %t, abandoned %t", state, isPending(root), isAbandoned(root))
		}
	}
	expect("finished", false, false)
	older, err := newRecord(root)
	if err != nil {
		t.Fatal(err)
	}
	defer older.Close()
	expect("undecided", true, false)

	newer, err := newRecord(root)
	if err != nil {
		t.Fatal(err)
	}
	if err := older.Truncate(0); err != nil || !older.isReplaced() || newer.isReplaced() {
		t.Errorf("the newer check has not taken over: %v", err)
	}
	expect("the older check has finished", true, false)

	nodes := []dlmfs.Unshared{{Node: "beta", Volume: "/srv", Fix: "mount /srv"}, {Node: "gamma"}}
	newer.write(nodes)
	newer.write(nodes[:1])
	if _, got := dlmfs.JoinWait(root); !reflect.DeepEqual(got, nodes[:1]) {
		t.Errorf("the record has %v", got)
	}
	newer.Close()
	expect("killed", true, true)
}

func TestListVolumes(t *testing.T) {
	const uuid = "0123456789ABCDEF0123456789ABCDEF"
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{
		"etc/fstab": "/dev/sda1 / ext4 defaults 0 1\nUUID=01234567-89ab-cdef-0123-456789abcdef /srv ocfs2 _netdev 0 0\n",
	})
	if hasIdleVolume(root, []cluster.Region{{Name: uuid, Device: "sdb1"}}) {
		t.Error("a node with one volume begins a check")
	}
	fixture.Write(t, root, map[string]string{"dlm/" + uuid + "/lock": ""})
	if !hasIdleVolume(root, []cluster.Region{{Name: uuid, Device: "sdb1"}}) {
		t.Error("the heartbeat of fsck.ocfs2 prevents a check")
	}
	fixture.Write(t, root, map[string]string{
		"etc/fstab":            `LABEL=data /my\040data ocfs2 noauto 0 0`,
		"etc/ocfs2/heartbeats": "/dev/sdc1\nnonsense\n" + uuid,
	})
	want := []listed{
		{name: "/my data", fix: "mount '/my data'", device: "/dev/disk/by-label/data", label: "data"},
		{name: "/dev/sdc1", fix: "o2cb_ctl heartbeat start /dev/sdc1", device: "/dev/sdc1"},
		{name: uuid, fix: "o2cb_ctl heartbeat start " + uuid, uuid: uuid},
	}
	if got := listVolumes(root); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

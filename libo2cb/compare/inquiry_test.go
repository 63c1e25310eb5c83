// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/peers"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

// compared fills a report in from a reply.
func compared(reply peers.Reply, own peers.Record, numbers ...int) []Peer {
	r := Report{}
	q := &Inquiry{own: own, report: &r, Options: Options{Patience: DefaultPatience}}
	for _, n := range numbers {
		p := Peer{Number: n, State: Unknown}
		q.compare(context.Background(), &p, reply)
		r.Peers = append(r.Peers, p)
	}
	return r.Peers
}

func TestCompareReply(t *testing.T) {
	own := peers.Record{Node: 0, Timing: cluster.Timing{DeadThreshold: 31}}
	block := func(change func(*peers.Record)) []byte {
		r := own
		r.Node = 1
		change(&r)
		b := r.Encode()
		return b[:]
	}
	own.Layout.Mode = cluster.LocalHeartbeat
	reply := peers.Reply{
		Records: map[int][]byte{
			1: block(func(*peers.Record) {}),
			2: block(func(r *peers.Record) { r.Node, r.Timing.DeadThreshold = 2, 61 }),
			3: make([]byte, peers.RecordSize),
			4: []byte("something else"),
			5: block(func(*peers.Record) {}), // belongs to node 1
		},
		Absent: map[int]bool{6: true},
		Errors: map[int]error{7: os.ErrPermission},
	}
	got := compared(reply, own, 1, 2, 3, 4, 5, 6, 7, 8)
	for i, want := range []struct {
		state  State
		reason string
	}{
		{Same, ""}, {Differs, ""}, {Unknown, "lost with a node that died"}, {Unknown, "not a record"},
		{Unknown, "belongs to node 1"}, {Unknown, "not compared yet"}, {Unknown, "permission denied"}, {Unknown, "no answer within 5s"},
	} {
		if got[i].State != want.state || !strings.Contains(got[i].Reason, want.reason) || want.reason == "" && got[i].Reason != "" {
			t.Errorf("node %d: %+v, want %+v", i+1, got[i], want)
		}
	}
	if !slices.Equal(got[1].Differences, []peers.Difference{{Setting: "dead_threshold", Own: "31", Theirs: "61"}}) {
		t.Errorf("node 2: %+v", got[1].Differences)
	}
}

// inquiry is that of a machine whose domain may be joined: the region's volume is mounted,
// and the kernel runs our program at umount.
func inquiry(t testing.TB, files map[string]string) *Inquiry {
	t.Helper()
	files["proc/sys/fs/ocfs2/nm/hb_ctl_path"] = "/sbin/ocfs2_hb_ctl\n"
	files["sbin/o2cb_ctl"] = ""
	files["sys/class/block/sda1/dev"] = "98:0\n"
	root := fixture.Lay(t, files, fixture.Descriptors)
	if err := os.Symlink("o2cb_ctl", filepath.Join(root, "sbin/ocfs2_hb_ctl")); err != nil {
		t.Fatal(err)
	}
	return &Inquiry{Root: root, Users: usage.New(root, stack.New(root, nil))}
}

func TestUnsafeToJoin(t *testing.T) {
	for name, tt := range map[string]struct {
		files  map[string]string // other than those of a guarded machine
		change func(c *cluster.Cluster)
		want   string // in the reason; empty for safe
	}{
		"our program, mounted": {nil, nil, ""},
		"the C program":        {map[string]string{"proc/sys/fs/ocfs2/nm/hb_ctl_path": "/sbin/c_hb_ctl\n", "sbin/c_hb_ctl": ""}, nil, "ocfs2_hb_ctl"},
		"no program":           {map[string]string{"proc/sys/fs/ocfs2/nm/hb_ctl_path": "/nowhere\n"}, nil, "ocfs2_hb_ctl"},
		"not mounted":          {map[string]string{"sys/class/block/sda1/dev": "98:16\n"}, nil, "heartbeat start DEVICE"},
		"unknown device":       {map[string]string{"sys/class/block/sda1/dev": ""}, nil, "heartbeat start DEVICE"},
		"no heartbeat":         {nil, func(c *cluster.Cluster) { c.Regions = nil }, "no heartbeat runs"},
		"half started":         {nil, func(c *cluster.Cluster) { c.Regions[0].Device = "" }, "no heartbeat runs"},
		"no local node":        {nil, func(c *cluster.Cluster) { c.Nodes[0].Local = false }, "not a registered node"},
		"global, the C program": {map[string]string{"proc/sys/fs/ocfs2/nm/hb_ctl_path": "/nowhere\n"},
			func(c *cluster.Cluster) { c.HeartbeatMode = cluster.GlobalHeartbeat }, ""},
	} {
		q := inquiry(t, fixture.Online())
		for name, content := range tt.files {
			if err := os.WriteFile(filepath.Join(q.Root, name), []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		have, err := plan.Read(configfs.New(filepath.Join(q.Root, "sys/kernel/config")))
		if err != nil {
			t.Fatal(err)
		}
		if tt.change != nil {
			tt.change(have)
		}
		err = q.unsafeToJoin(t.Context(), have)
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", name, err, tt.want)
		}
	}
}

func TestMountsInProgress(t *testing.T) {
	files := fixture.Online()
	q := inquiry(t, files)
	if n := q.mountsInProgress(); n != 0 {
		t.Errorf("%d mounts are under way, want none", n)
	}
	files["proc/15/comm"] = "mount.ocfs2\n"
	q = inquiry(t, files)
	if n := q.mountsInProgress(); n != 1 {
		t.Errorf("%d mounts are under way, want 1", n)
	}
	files["proc/16/comm"] = "mount.ocfs2.ocf\n" // the original program, below ours
	if n := inquiry(t, files).mountsInProgress(); n != 2 {
		t.Errorf("%d processes mount, want 2", n)
	}
}

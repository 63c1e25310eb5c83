// SPDX-License-Identifier: Apache-2.0

package compare

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/configfs"
	"github.com/o2cb-go/o2cb/libo2cb/plan"
	"github.com/o2cb-go/o2cb/libo2cb/stack"
	"github.com/o2cb-go/o2cb/libo2cb/usage"
)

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
		"no local node":        {nil, func(c *cluster.Cluster) { c.Nodes[0].Local = false }, "no registered node"},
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

func TestMounting(t *testing.T) {
	files := fixture.Online()
	q := inquiry(t, files)
	if n := q.mounting(); n != 0 {
		t.Errorf("%d mounts are under way, want none", n)
	}
	files["proc/15/comm"] = "mount.ocfs2\n"
	q = inquiry(t, files)
	if n := q.mounting(); n != 1 {
		t.Errorf("%d mounts are under way, want 1", n)
	}
	files["proc/16/comm"] = "mount.ocfs2.ocf\n" // the original program, below ours
	if n := inquiry(t, files).mounting(); n != 2 {
		t.Errorf("%d processes mount, want 2", n)
	}
}

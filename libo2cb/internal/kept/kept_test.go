// SPDX-License-Identifier: Apache-2.0

package kept

import (
	"fmt"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

func TestDescribe(t *testing.T) {
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{
		"sys/fs/ocfs2/sdb/slot_num":        "0\n",
		"sys/fs/ocfs2/cciss!c0d0/slot_num": "0\n",
		"sys/class/block/dm-3/dm/name":     "data\n",
	})
	for name, tt := range map[string]struct {
		mode   cluster.HeartbeatMode
		device string
		disk   string // the disk that the warning names; empty for no warning
	}{
		"not mounted":             {cluster.LocalHeartbeat, "sda", "/dev/sda"},
		"a device of the mapper":  {cluster.LocalHeartbeat, "dm-3", "/dev/mapper/data"},
		"mounted":                 {cluster.LocalHeartbeat, "sdb", ""},
		"mounted, with a slash":   {cluster.LocalHeartbeat, "cciss/c0d0", ""},
		"a global heartbeat":      {cluster.GlobalHeartbeat, "sda", ""},
		"a region without a disk": {cluster.LocalHeartbeat, "", ""},
	} {
		want := ""
		if tt.disk != "" {
			want = "do not detach or reuse " + tt.disk + ", whose heartbeat keeps running without a mount"
		}
		if got := Describe(root, tt.mode, cluster.Region{Name: "A", Device: tt.device}); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestHalfStartedRegionWithoutModule(t *testing.T) {
	if got := Describe(t.TempDir(), cluster.LocalHeartbeat, cluster.Region{Name: "A"}); got != "" {
		t.Errorf("a region without a disk gets the warning %q", got)
	}
}

func TestHasLeftover(t *testing.T) {
	root := t.TempDir()
	fixture.Write(t, root, map[string]string{
		"proc/sysvipc/sem": fmt.Sprintf("key semid perms\n%d 1 610\n%d 2 600\n", SetKey("flagged"), SetKey("unflagged")),
	})
	for region, want := range map[string]bool{"flagged": true, "unflagged": false, "absent": false} {
		if got := HasLeftover(root, region); got != want {
			t.Errorf("%s: %t, want %t", region, got, want)
		}
	}
}

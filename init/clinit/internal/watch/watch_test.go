// SPDX-License-Identifier: Apache-2.0

package watch

import (
	"slices"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestVolumeFaults(t *testing.T) {
	const (
		volume   = "5 1 8:16 / /srv/data rw - ocfs2 /dev/sdb rw\n"
		readOnly = "5 1 8:16 / /srv/data ro - ocfs2 /dev/sdb ro\n"
	)
	for name, c := range map[string]struct {
		mounts, options string
		fault           Kind
		held            bool
	}{
		"mounted":              {volume, "", 0, true},
		"unmounted":            {"", "", Unmounted, false},
		"a local disk":         {"5 1 8:2 / /srv/data rw - ext4 /dev/sda2 rw\n", "", Unmounted, false},
		"an idle automount":    {"4 1 0:9 / /srv/data rw - autofs systemd-1 rw\n", "", 0, false},
		"an active automount":  {"4 1 0:9 / /srv/data rw - autofs systemd-1 rw\n5 4 8:16 / /srv/data rw - ocfs2 /dev/sdb rw\n", "", 0, true},
		"covered":              {volume + "6 5 0:9 / /srv/data rw - tmpfs none rw\n", "", Covered, false},
		"by another volume":    {volume + "6 5 8:32 / /srv/data rw - ocfs2 /dev/sdc rw\n", "", Covered, false},
		"its parent covered":   {volume + "6 1 0:9 / /srv rw - tmpfs none rw\n", "", Covered, false},
		"inside another mount": {"4 1 0:9 / /srv rw - tmpfs none rw\n5 4 8:16 / /srv/data rw - ocfs2 /dev/sdb rw\n", "", 0, true},
		"a mount inside":       {volume + "6 5 0:9 / /srv/data/tmp rw - tmpfs none rw\n", "", 0, true},
		"bound to itself":      {volume + "6 5 8:16 / /srv/data rw - ocfs2 /dev/sdb rw\n", "", 0, true},
		"remounted":            {readOnly, "", ReadOnly, true},
		"read-only in fstab":   {readOnly, ",ro", 0, true},
		"after an error":       {"5 1 8:16 / /srv/data rw - ocfs2 /dev/sdb ro\n", "", ReadOnly, true},
	} {
		root := t.TempDir()
		fixture.Write(t, root, map[string]string{
			"proc/self/mountinfo": "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n" + c.mounts,
			"etc/fstab":           "/dev/sdb /srv/data/ ocfs2 _netdev" + c.options + "\n/dev/sdd /backup ocfs2 noauto\n",
		})
		mounts, faults, err := scanVolumes(root, map[string]Needs{"all": {AllVolumes: true}, "own": {MountPoints: []string{"/srv/data"}}, "other": {MountPoints: []string{"/"}}})
		if err != nil || faults["other"] != nil {
			t.Errorf("%s: %v, %v", name, faults, err)
		}
		var want []Fault
		if c.fault != 0 {
			want = []Fault{{c.fault, "/srv/data"}}
		}
		for _, group := range []string{"all", "own"} {
			if !slices.Equal(faults[group], want) || (len(mounts[group]) == 1) != c.held {
				t.Errorf("%s: group %s has the mounts %v and the faults %v", name, group, mounts[group], faults[group])
			}
		}
	}
}

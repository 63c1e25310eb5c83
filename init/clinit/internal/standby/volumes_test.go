// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"fmt"
	"os"
	"testing"

	"github.com/o2cb-go/o2cb/internal/fixture"
)

func TestVolumes(t *testing.T) {
	const (
		listed  = "/dev/sdb1 /srv/data ocfs2 _netdev 0 0\n"
		bind    = "/srv/data/www /var/www none bind,_netdev 0 0\n"
		mounted = "30 1 8:17 / /srv/data rw - ocfs2 /dev/sdb1 rw\n"
		bound   = "31 1 8:17 /www /var/www rw - ocfs2 /dev/sdb1 rw\n"
	)
	for _, c := range []struct{ name, fstab, mounts, missing string }{
		{"no volume", "/dev/sda1 / ext4 defaults\n", "", ""},
		{"mounted", listed, mounted, ""},
		{"not mounted", listed, "", "/srv/data"},
		{"a second volume", listed + "/dev/sdc1 /srv/more ocfs2 nofail\n", mounted, "/srv/more"},
		{"noauto", "/dev/sdb1 /srv/data ocfs2 noauto\n", "", ""},
		{"an automount", "/dev/sdb1 /srv/data ocfs2 x-systemd.automount\n", "29 1 0:40 / /srv/data rw - autofs systemd-1 rw\n", ""},
		{"a link", "/dev/sdb1 /link ocfs2 _netdev\n", mounted, ""},
		{"read-only", listed, "30 1 8:17 / /srv/data ro - ocfs2 /dev/sdb1 ro\n", ""},
		{"a bind mount", listed + bind, mounted + bound, ""},
		{"only the bind mount", listed + bind, bound, "/srv/data"},
		{"no bind mount", listed + bind, mounted, "/var/www"},
		{"no bind mount through a link", listed + "/link/www /var/www none bind\n", mounted, "/var/www"},
		{"a bind mount of the local disk", listed + bind, mounted + "31 1 8:1 /srv/data/www /var/www rw - ext4 /dev/sda1 rw\n", "/var/www"},
		{"a bind mount of something else", listed + "/srv/database /var/www none bind\n", mounted, ""},
		{"a bind mount with noauto", listed + "/srv/data/www /var/www none bind,noauto\n", mounted, ""},
	} {
		root := fixture.Lay(t, map[string]string{"etc/fstab": c.fstab, "proc/self/mountinfo": c.mounts, "proc/filesystems": ""}, nil)
		if err := os.Symlink("srv/data", root+"/link"); err != nil {
			t.Fatal(err)
		}
		if err := testVolumes(t.Context(), root); c.missing == "" && err != nil || c.missing != "" && fmt.Sprint(err) != c.missing+" is not mounted" {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

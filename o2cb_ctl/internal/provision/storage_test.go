// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"testing"

	"github.com/o2cb-go/o2cb/o2cb_ctl/internal/provision/machine"
)

// TestLineThatNoBootMounts: init promises a mount at each boot, so it refuses a line that no boot mounts.
func TestLineThatNoBootMounts(t *testing.T) {
	for unit, noSystemd := range map[string]bool{"backup.service": false, "dev-sdb1.device": true} {
		line := machine.Line{Source: "/dev/sdb1", Target: "/srv/data", Type: "ocfs2", Options: "_netdev,noauto,x-systemd.wanted-by=" + unit}
		n := &node{name: "alpha"}
		n.facts.Mount = machine.MountPoint{Line: &line, NoSystemd: noSystemd}
		n.facts.Disk.Listed = []machine.Line{line}
		var found Problems
		n.checkFstab(request{disk: "/dev/sdb1", mount: "/srv/data"}, &found)
		if len(found) == 0 {
			t.Errorf("init accepts %s", line)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package evict

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestRestartsNameTheUnit(t *testing.T) {
	const named, unnamed = "db.service starts them (systemctl stop db.service)", "stop what starts prog"
	for cgroup, want := range map[string]string{
		"0::/system.slice/db.service":                             named,
		"0::/system.slice/db.service/other.service":               named,
		"2:cpu:/\n1:name=systemd:/system.slice/db.service\n0::/":  named,
		"0::/user.slice/user-7.slice/user@7.service/db.service":   unnamed,
		"0::/system.slice/docker-1.scope/system.slice/db.service": unnamed,
		"0::/": unnamed,
	} {
		dir := t.TempDir()
		fixture.Write(t, dir, map[string]string{"cgroup": cgroup + "\n"})
		u := user{command: "prog", unit: serviceOf(dir)}
		if got := describeRestarts([]user{u, u}); got != want {
			t.Errorf("%q: %q, want %q", cgroup, got, want)
		}
	}
}

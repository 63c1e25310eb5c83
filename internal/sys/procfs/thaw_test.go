// SPDX-License-Identifier: Apache-2.0

package procfs

import (
	"strings"
	"testing"
)

func TestThawCommand(t *testing.T) {
	id := strings.Repeat("0a", 32)
	for group, want := range map[string]string{
		"/machine.slice/libpod-" + id + ".scope": "podman unpause " + id,
		"/libpod_parent/libpod-" + id:            "podman unpause " + id,
		"/system.slice/docker-" + id + ".scope":  "docker unpause " + id,
		"/docker-backup.service":                 "echo 0 >/docker-backup.service/cgroup.freeze",
	} {
		if got := thawCommand(group + "/cgroup.freeze"); got != want {
			t.Errorf("%s: got %q, want %q", group, got, want)
		}
	}
}

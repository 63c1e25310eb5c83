// SPDX-License-Identifier: Apache-2.0

package usage

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/sys/procfs"
)

func TestMayBeLock(t *testing.T) {
	wanted := mayBeLock(&procfs.Mounts{Kept: []procfs.Mount{
		{Type: dlmfsType, Path: "/run/box/dlm"}, {Type: volumeType, Path: "/srv/data"},
	}}, map[string]*Domain{"jobs": {}})
	for path, want := range map[string]bool{
		"/run/box/dlm/new/lock":          true,
		"/other/lock":                    true, // after a lazy unmount
		"/other/lock (deleted)":          true,
		"/var/chroot/mnt/jobs/lock":      true,
		"/var/chroot/mnt/jobs (deleted)": true,
		waitingFile + "other/a/b":        true,
		cachedFile + " (deleted)":        true,
		"/dev/null":                      false,
		"/srv/data/www/index.html":       false,
		"/run/box/dlm2/new/lock":         false,
	} {
		if wanted(path) != want {
			t.Errorf("%s can be a lock: %v, want %v", path, !want, want)
		}
	}
}

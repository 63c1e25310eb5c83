// SPDX-License-Identifier: Apache-2.0

package fence

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestConfirmNeedsDevice(t *testing.T) {
	mountPoint := t.TempDir()
	for path, want := range map[string]error{
		mountPoint:                           syscall.ENOTBLK,
		filepath.Join(mountPoint, "missing"): syscall.ENOENT,
		"LABEL=data":                         syscall.ENOENT,
	} {
		if err := Confirm(t.Context(), path, nil); !errors.Is(err, want) {
			t.Errorf("Confirm(%q) = %v, want %v", path, err, want)
		}
	}
}

func TestDevicesAt(t *testing.T) {
	root := t.TempDir()
	fixture.File(t, root+"/proc/self/mountinfo", `30 1 8:16 / /srv rw - ocfs2 /dev/sdb rw
31 1 8:32 / /backup rw - ocfs2 /dev/sdc rw
32 1 0:40 / /overlay rw - overlay overlay rw
`)
	fixture.File(t, root+"/sys/devices/sdb/dev", "8:16\n")
	err := errors.Join(os.MkdirAll(root+"/sys/dev/block", 0o755), os.Symlink("../../devices/sdb", root+"/sys/dev/block/8:16"))
	if err != nil {
		t.Fatal(err)
	}
	for paths, want := range map[string]string{"/srv": "sdb", "": "", "/srv /overlay": "", "/srv /backup": ""} {
		if got := strings.Join(devicesAt(root, strings.Fields(paths)), " "); got != want {
			t.Errorf("%q has the devices %q, want %q", paths, got, want)
		}
	}
}

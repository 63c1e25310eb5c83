// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/tests/booted"
)

// spoil runs a script with this machine's own root below a layer that is thrown away:
// spoil FOLDER COMMAND….
const spoil = `set -e
mount --make-rprivate /
mount -t tmpfs none "$0"
mkdir "$0/upper" "$0/work" "$0/root"
mount -t overlay overlay -o "lowerdir=/,upperdir=$0/upper,workdir=$0/work" "$0/root"
mount --bind /dev "$0/root/dev"
mount -t proc proc "$0/root/proc"
mount -t tmpfs none "$0/root/run"
exec chroot "$0/root" "$@"`

// TestRPM installs our rpm beside an ocfs2-tools with the file list of a distribution's,
// in either order, upgrades and removes each, and compares with the table in testdata.
func TestRPM(t *testing.T) {
	rpms, err := filepath.Glob(filepath.Join(repository, "bin/dist/*.rpm"))
	if err != nil || len(rpms) != 1 {
		t.Fatalf("%d packages in bin/dist (%v): make dist", len(rpms), err)
	}
	rpm, err := filepath.Abs(rpms[0])
	if err != nil {
		t.Fatal(err)
	}
	vendors := []string{"fedora"}
	if all {
		vendors = append(vendors, "suse", "oracle")
	}
	for _, vendor := range vendors {
		t.Run(vendor, func(t *testing.T) { compare(t, "rpm-"+vendor+".txt", spoiling(t, "rpm.sh", vendor, rpm)) })
	}
}

// TestFstab: the init script asks mount(8) for what it and systemd would mount.
func TestFstab(t *testing.T) {
	script, err := filepath.Abs(filepath.Join(repository, "init/sysv/ocfs2"))
	if err != nil {
		t.Fatal(err)
	}
	compare(t, "fstab.txt", spoiling(t, "fstab.sh", script))
}

// spoiling runs a script of testdata that may spoil the system, and returns what it prints.
func spoiling(t *testing.T, name string, args ...string) string {
	t.Helper()
	script, err := filepath.Abs(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), booted.Patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, "unshare", append([]string{"--mount", "sh", "-c", spoil, t.TempDir(), "bash", script}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"testing"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
)

const fstabFile = fstab.Path

// TestEditFstab: other lines stay as they are written, and a mount point gets one line.
func TestEditFstab(t *testing.T) {
	const others = "# /dev/sdb /srv/data ocfs2 _netdev\r\n\n/dev/sda1\t/  ext4 defaults 0 1"
	f := newFixture(t)
	f.write(fstabFile, others)
	f.mkdir("/run/systemd/system")
	f.mkdir("/srv")
	f.link("/data", "/srv")
	line := Line{Source: ourTag, Target: "/srv/my data", Type: "ocfs2", Options: "_netdev"}
	f.must(f.addToFstab(t.Context(), line))
	f.ran("systemctl daemon-reload")
	f.must(f.addToFstab(t.Context(), Line{Source: sdb, Target: "/data/my data", Type: "ocfs2", Options: "ro"}))
	if got, want := f.read(fstabFile), others+"\n"+ourTag+" /srv/my\\040data ocfs2 _netdev 0 0\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	f.must(f.removeFromFstab(t.Context(), []Line{line}))
	if got := f.read(fstabFile); got != others+"\n" {
		t.Errorf("after the removal: %q", got)
	}
}

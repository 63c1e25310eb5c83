// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/fstab"
)

func TestDropIns(t *testing.T) {
	root, dir := t.TempDir(), t.TempDir()
	if err := os.Symlink("/real", filepath.Join(root, "link")); err != nil {
		t.Fatal(err)
	}
	lines := fstab.Parse(`/dev/sda / ext4 defaults
/dev/sr0 /cdrom auto noauto
/dev/sdb /my\040data/ ocfs2 nofail,x-systemd.mount-timeout=1h` + "\r" + `
/dev/nbd0 /link auto _netdev,noauto,x-systemd.wanted-by=dev-nbd0.device
/real/www /www none bind
/really /other none bind
tmpfs /link/tmp tmpfs`)
	if err := writeDropIns(root, dir, lines); err != nil {
		t.Fatal(err)
	}
	got, _ := filepath.Glob(dir + "/*/*")
	for i := range got {
		got[i] = strings.TrimPrefix(got[i], dir+"/")
	}
	want := []string{
		`my\x20data.mount.d/o2cb-groups.conf`, "real-tmp.mount.d/o2cb-groups.conf",
		"real.mount.d/o2cb-groups.conf", "real.mount.d/o2cb-timeout.conf", "real.mount.d/o2cb.conf", "www.mount.d/o2cb-groups.conf",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRounds(t *testing.T) {
	var got strings.Builder
	printRounds(&got, mountRounds(t.TempDir(), fstab.Parse(`/dev/sda / ext4 defaults
/dev/sdb /srv ocfs2 _netdev
/dev/sdc /srv/a ocfs2 _netdev
/dev/sdd /srv/a/b ocfs2 _netdev
/dev/sde /my\040data ocfs2 _netdev
/dev/sdf /srv/c ocfs2 _netdev
/dev/sde /again ocfs2 _netdev`)))
	if want := "/srv /my\\040data\n/srv/a /srv/c /again\n/srv/a/b\n"; got.String() != want {
		t.Errorf("got %q, want %q", got.String(), want)
	}
}

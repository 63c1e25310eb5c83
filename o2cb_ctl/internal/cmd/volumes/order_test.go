// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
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
		"real.mount.d/00-o2cb-timeout.conf", "real.mount.d/o2cb-groups.conf", "real.mount.d/o2cb.conf", "www.mount.d/o2cb-groups.conf",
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
/srv/www /www none bind
/dev/sdg /www/media ocfs2 _netdev
/dev/sde /again ocfs2 _netdev`)))
	if want := "/srv /my\\040data\n/srv/a /srv/c /www/media /again\n/srv/a/b\n"; got.String() != want {
		t.Errorf("got %q, want %q", got.String(), want)
	}
}

func TestTimeouts(t *testing.T) {
	const units, volume = "etc/systemd/system/", "[Mount]\r\nType = ocfs2\r\n"
	const services = "o2cb-cluster-start.service o2cb-cluster.service o2cb-mount@.service o2cb-volumes-start.service"
	for _, c := range []struct{ threshold, inherited, seconds, want string }{
		{"7", "", "300", "a.mount d.mount f.mount"},
		{"61", "2min", "480", "a.mount d.mount f.mount " + services},
		{"151", "infinity", "1020", services},
	} {
		root, dir := t.TempDir(), t.TempDir()
		fixture.Write(t, root, map[string]string{
			"etc/default/o2cb":                 "O2CB_HEARTBEAT_THRESHOLD=" + c.threshold + "\n",
			"etc/systemd/system.conf.d/x.conf": "[Manager]\nDefaultTimeoutStartSec=" + c.inherited,
			units + "c.mount.d/0.conf":         "[Mount]\nTimeoutSec=20",
			units + "d.mount":                  volume,
			units + "e.mount":                  volume + "TimeoutSec=20",
			units + "f.mount":                  "[Mount]\nOptions=_netdev",
			units + "g.mount":                  "[Mount]\nType=nfs\nOptions=_netdev",
			units + "o2cb-volumes.service":     "[Service]\nTimeoutStartSec=1h",
		})
		lines := fstab.Parse("/dev/a /a ocfs2 noauto,x-systemd.automount\n/dev/b /b ocfs2 x-systemd.mount-timeout=9\n/dev/c /c ocfs2 _netdev")
		if err := writeTimeouts(root, dir, lines); err != nil {
			t.Fatal(err)
		}
		got, _ := filepath.Glob(dir + "/*/*")
		for i, file := range got {
			if text, _ := os.ReadFile(file); !strings.HasSuffix(string(text), "Sec="+c.seconds+"\n") {
				t.Errorf("threshold %s: %s has %q", c.threshold, file, text)
			}
			got[i] = strings.TrimSuffix(filepath.Base(filepath.Dir(file)), ".d")
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("threshold %s: got %q, want %s", c.threshold, got, c.want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package mount

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/mounts/fstab"
)

func TestMountsAllInTurn(t *testing.T) {
	t.Setenv("LIBMOUNT_FSTAB", "")
	for command, want := range map[string]bool{
		"mount -a":                     true,
		"/bin/mount -av -t ocfs2":      true,
		"mount -at nonfs,nocifs":       true,
		"mount --all --types=ocfs2":    true,
		"mount -v /srv":                false,
		"mount -t ocfs2":               false,
		"mount -a /srv":                false,
		"mount -aF":                    false,
		"mount -a -O _netdev":          false,
		"mount -a -o nocluster":        false,
		"mount -a -T /etc/other":       false,
		"mount -a --target-prefix /mn": false,
		"/dev/sdb":                     false,
		"":                             false,
	} {
		if got := mountsAllInTurn(strings.Fields(command)); got != want {
			t.Errorf("%q: %t, want %t", command, got, want)
		}
	}
	t.Setenv("LIBMOUNT_FSTAB", "/etc/other")
	if mountsAllInTurn([]string{"mount", "-a"}) {
		t.Error("the heartbeats of /etc/fstab start for another table")
	}
}

func TestLinesAfter(t *testing.T) {
	const table = `earlier /a ocfs2 _netdev 0 0
current /b ocfs2 _netdev 0 0
plain /c ocfs2
manual /d ocfs2 _netdev,noauto 0 0
malformed /e ocfs2 _netdev, nofail 0 0
unknown /f auto _netdev 0 0
trusted /g ocfs2 trust-disks 0 0
alone /h ocfs2 nocluster 0 0
image /i ocfs2 loop 0 0
bound /j ocfs2 bind 0 0
root / ocfs2 defaults 0 0
commented /k ocfs2 nofail,ro 0 0 # a remark
`
	for current, want := range map[string]string{"/b": "plain commented ", "/k": "", "/f": "", "/d": "", "/other": ""} {
		got := ""
		for _, l := range linesAfter(fstab.Strict(table), func(l fstab.Line) bool { return l.Target == current }) {
			got += l.Source + " "
		}
		if got != want {
			t.Errorf("after %s: got %q, want %q", current, got, want)
		}
	}
}

// SPDX-License-Identifier: Apache-2.0

package libo2cb

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// TestUntrusted lets others write each place in turn, and types the fix.
func TestUntrusted(t *testing.T) {
	files := map[string]string{
		"etc/default/o2cb": "O2CB_NOTIFY=file:/opt/chat/recipient\n", "opt/chat/recipient": "/opt/mail/send\n", "opt/mail/send": "",
		"etc/ocfs2/cluster.conf": "", "etc/ocfs2/heartbeats": "", "etc/ocfs2/fence/beta": "agent=fence_x\n", "sbin/fence_x": "",
		"etc/fstab": "", "etc/cltab": "", "etc/clnbd.conf": "", "etc/hanfs/home.conf": "", "var/lib/clinit/told": "",
		"run/o2cb/x": "", "run/clinit/x": "", "usr/local/bin/x": "",
	}
	root := fixture.Lay(t, files, nil)
	shell := func(command string) {
		t.Helper()
		cmd := exec.Command("sh", "-ec", command)
		if cmd.Dir = root; cmd.Run() != nil {
			t.Fatal(command)
		}
	}
	shell("chmod 600 etc/ocfs2/fence/beta; chmod 755 sbin/fence_x opt/mail/send")
	for place := range strings.FieldsSeq(`etc etc/default etc/default/o2cb opt/chat opt/chat/recipient opt/mail opt/mail/send etc/ocfs2
		etc/ocfs2/cluster.conf etc/ocfs2/heartbeats etc/ocfs2/fence etc/ocfs2/fence/beta sbin sbin/fence_x etc/fstab etc/cltab
		etc/clnbd.conf etc/hanfs etc/hanfs/home.conf var/lib var/lib/clinit run/o2cb run/clinit usr/local usr/local/bin`) {
		shell("chmod o+w " + place)
		if os.Geteuid() == 0 {
			shell("chown 65534 " + place)
		}
		found := Untrusted(t.Context(), Options{Root: root})
		if len(found) != 1 || !strings.Contains(found[0].Mend, "chmod go-w "+filepath.Join(root, place)) {
			t.Fatalf("%s: %+v", place, found)
		}
		fix := found[0].Mend
		if _, command, conditional := strings.Cut(fix, "type: "); conditional {
			fix = command
		}
		shell(fix)
		if left := Untrusted(t.Context(), Options{Root: root}); len(left) > 0 {
			t.Fatalf("after %s: %+v", fix, left)
		}
	}
}

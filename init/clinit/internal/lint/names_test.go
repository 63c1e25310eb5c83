// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/cltab"
	"github.com/o2cb-go/o2cb/internal/fixture"
)

// TestNames: only a user who comes from Pacemaker hears of a name that has changed.
func TestNames(t *testing.T) {
	migrated := fixture.Lay(t, map[string]string{"var/lib/pacemaker/cib/cib.xml": ""}, nil)
	for words, want := range map[string]string{
		"iSCSILogicalUnit lun=0":                     "derives scsi_sn and scsi_id",
		"iSCSILogicalUnit scsi_sn=1":                 "derives scsi_id",
		"iSCSILogicalUnit scsi_sn=1 scsi_id=1":       "",
		"iSCSILogicalUnit --name=lun0":               "",
		"iSCSILogicalUnit --name=san.a":              "",
		`podman run_opts="--rm name=x" hostname=web`: "derives name",
		"podman name=app":                            "",
		"Dummy":                                      "",
	} {
		table, _ := cltab.Parse("cltab", "san:a:run,:ocf:heartbeat:"+words)
		if got := Names(migrated, table); len(got) != min(len(want), 1) || len(got.Errors()) > 0 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%s: got %v, want %q", words, got, want)
		}
		if got := append(Names(t.TempDir(), table), Check(migrated, table)...); len(got) > 0 {
			t.Errorf("%s: without Pacemaker, or in the daemon: %v", words, got)
		}
	}
}

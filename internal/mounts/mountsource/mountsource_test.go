// SPDX-License-Identifier: Apache-2.0

package mountsource

import (
	"maps"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

func TestRead(t *testing.T) {
	root := fixture.Lay(t, map[string]string{
		"etc/fstab": `LABEL=data /link/ ocfs2 _netdev
/data/app /app none bind,ro
/data/logs/Alpha /logs none bind
/dev/sdc /backup ocfs2 noauto
/dev/sdd /absent ocfs2 _netdev
`,
		"proc/self/mountinfo": `1 1 8:0 / / rw - ext4 /dev/sda rw
2 1 8:16 / /data rw - ocfs2 /dev/sdb rw
3 1 8:16 /app /app ro - ocfs2 /dev/sdb rw
4 1 8:16 /logs/Alpha /logs rw - ocfs2 /dev/sdb rw
5 1 8:32 / /backup rw - ocfs2 /dev/sdc rw
6 1 8:64 / /db rw - xfs /dev/sde rw
7 1 0:9 / /nfs rw - nfs4 beta:/data rw
`}, nil)
	fixture.Link(t, root, map[string]string{"link": "data", "sys/dev/block/8:16": "../../block/sdb"})
	got := Machine{Root: root, Node: "alpha", UUID: strings.ToUpper}.Read("/data", "/db", "/nfs", "/nothing")
	want := map[string]Source{
		"/data": {UUID: "SDB", Folder: "/", Fstab: true},
		"/app":  {UUID: "SDB", Folder: "/app", ReadOnly: true, Fstab: true},
		"/logs": {Fstab: true},
		"/db":   {Local: "xfs"},
		"/nfs":  {},
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

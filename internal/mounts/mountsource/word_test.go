// SPDX-License-Identifier: Apache-2.0

package mountsource

import (
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
)

// A folder is this node's own only if the name is a whole word of its path.
func TestNameInsideWord(t *testing.T) {
	for _, c := range []struct {
		node, folder string
		own          bool
	}{
		{"a", "/data", false}, {"web", "/webroot", false}, {"db", "/mariadb", false}, {"node1", "/node10", false},
		{"alpha", "/logs/Alpha", true}, {"web1", "/logs-web1.d", true}, {"web-1", "/web-1/logs", true},
	} {
		root := fixture.Lay(t, map[string]string{"proc/self/mountinfo": "3 1 8:16 " + c.folder + " /app rw - ocfs2 /dev/sdb rw\n"}, nil)
		fixture.Link(t, root, map[string]string{"sys/dev/block/8:16": "../../block/sdb"})
		if got := (Machine{Root: root, Node: c.node, UUID: strings.ToUpper}).Read("/app")["/app"]; (got.UUID == "") != c.own {
			t.Errorf("node %s, folder %s: the source is %#v", c.node, c.folder, got)
		}
	}
}

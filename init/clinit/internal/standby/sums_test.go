// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/init/clinit/board"
	"github.com/o2cb-go/o2cb/init/clinit/cltab"
)

// TestSums: only the files count that clbuild copies, and that the node's own groups use.
func TestSums(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"/etc/clinit/vm1.xml", "/etc/clinit/other.xml", "/etc/libvirt/qemu/vm2.xml", "/srv/vm3.xml", "/etc/hanfs/home.conf", "/etc/hanfs/unused.conf"} {
		if err := os.MkdirAll(filepath.Dir(root+name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(root+name, []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const text = `:::guest:vm1=/etc/clinit/vm1.xml
:::guest:vm2=/etc/libvirt/qemu/vm2.xml
:::guest:vm3=/srv/vm3.xml
:::guest:vm4=/etc/clinit/missing.xml
nfs:a:run,:wait:hanfs start home
nfs:b:run,:wait:hanfs start missing
`
	own, _ := cltab.Parse("cltab", text)
	want := map[string]string{"the definition of vm1": board.Sum("/etc/clinit/vm1.xml"), "/etc/hanfs/home.conf": board.Sum("/etc/hanfs/home.conf")}
	if got := sums(root, text+":::guest:other=/etc/clinit/other.xml\n", own); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// SPDX-License-Identifier: Apache-2.0

package libo2cb_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
	"github.com/o2cb-go/o2cb/libo2cb/fencefile"
)

func TestWritesStayInRoot(t *testing.T) {
	root, host := t.TempDir(), t.TempDir()
	m := libo2cb.New(libo2cb.Options{Root: root})
	fixture.Write(t, root, map[string]string{host + "/keep": ""})
	fixture.Write(t, host, map[string]string{"o2cb/differing.json": "[]"})
	for _, name := range []string{"etc", "run"} {
		if err := os.Symlink(host, filepath.Join(root, name)); err != nil {
			t.Fatal(err)
		}
	}
	d := &definition.Definition{Clusters: []*cluster.Cluster{{Name: "web"}}}
	if _, err := m.Import(t.Context(), d, libo2cb.ImportOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Export("web"); err != nil {
		t.Error(err)
	}
	if err := fencefile.Write(root, "alpha", []byte("agent = fence_virsh\n")); err != nil {
		t.Error(err)
	}
	_, _ = m.Publish(t.Context(), libo2cb.PeerOptions{}) // it removes differing.json whatever its result is
	if files, _ := filepath.Glob(host + "/*/*"); len(files) != 1 || filepath.Base(files[0]) != "differing.json" {
		t.Errorf("outside the root: %q", files)
	}
}

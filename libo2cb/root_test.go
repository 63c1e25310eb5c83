// SPDX-License-Identifier: Apache-2.0

package libo2cb_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/libo2cb"
	"github.com/o2cb-go/o2cb/libo2cb/cluster"
	"github.com/o2cb-go/o2cb/libo2cb/definition"
	"github.com/o2cb-go/o2cb/libo2cb/doctor"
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

// Several nodes may link to one fence file, so the removal of a node must remove only its link.
func TestRemoveLinkedFenceFile(t *testing.T) {
	for _, target := range []string{"alpha", "../fence/alpha", "/etc/ocfs2/fence/alpha", "/alpha"} {
		root := t.TempDir()
		fixture.Write(t, root, map[string]string{"etc/ocfs2/fence/alpha": "agent = fence_virsh\n"})
		fixture.Link(t, root, map[string]string{"etc/ocfs2/fence/beta": target})
		err := fencefile.Remove(root, "beta")
		if left, _ := os.ReadDir(filepath.Join(root, fencefile.Dir)); err != nil || len(left) != 1 || left[0].Name() != "alpha" {
			t.Errorf("with a link to %s: %v, and the folder has %v", target, err, left)
		}
	}
}

// Root and Config may each be absolute or relative. The link leads to a broken file on the host.
func TestReadsStayInRoot(t *testing.T) {
	root, host := t.TempDir(), t.TempDir()
	fixture.Write(t, host, map[string]string{"cluster.conf": "broken\n"})
	fixture.Write(t, root, map[string]string{host + "/cluster.conf": "cluster:\n\tname = web\n\tnode_count = 1\n" +
		"node:\n\tname = alpha\n\tcluster = web\n\tnumber = 1\n\tip_address = 192.0.2.1\n\tip_port = 7777\n"})
	fixture.Link(t, root, map[string]string{"etc/ocfs2": host})
	t.Chdir(root)
	for _, o := range []libo2cb.Options{
		{Root: root}, {Root: ".", Config: root + libo2cb.DefaultConfig}, {Root: root, Config: "." + libo2cb.DefaultConfig},
	} {
		o.LocalNode = "alpha"
		report, err := doctor.Examine(t.Context(), doctor.Options{System: o})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range report.Results {
			if r.Check == "configuration" && r.State != doctor.OK {
				t.Errorf("Root %q, Config %q: %+v", o.Root, o.Config, r)
			}
		}
	}
}

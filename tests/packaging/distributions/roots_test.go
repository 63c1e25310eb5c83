// SPDX-License-Identifier: Apache-2.0

package distributions

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestOldRoot: after a git pull, a root that the old script made is replaced, and a current one is kept.
func TestOldRoot(t *testing.T) {
	rig.Soak(t)
	text, err := os.ReadFile(repo.Path("tests/roots"))
	if err != nil {
		t.Fatal(err)
	}
	clone := t.TempDir()
	script, root := filepath.Join(clone, "tests/roots"), filepath.Join(clone, ".cache/roots/trixie-systemd")
	if err := os.Mkdir(filepath.Dir(script), 0o755); err != nil {
		t.Fatal(err)
	}
	// nginx runs a version of the script, and returns the archives of nginx in the root.
	nginx := func(version string) []string {
		t.Helper()
		if err := os.WriteFile(script, []byte(version), 0o644); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.CommandContext(t.Context(), "sh", script, filepath.Base(root)).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		found, err := filepath.Glob(filepath.Join(root, "var/cache/apt/archives/nginx_*.deb"))
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	if found := nginx(strings.Replace(string(text), "ocfs2-tools nginx >", "ocfs2-tools >", 1)); len(found) != 0 {
		t.Fatalf("the old script fetched %v", found)
	}
	found := nginx(string(text))
	if len(found) != 1 {
		t.Fatalf("the old root is still in use: it has the archives %v", found)
	}
	if err := os.Remove(found[0]); err != nil {
		t.Fatal(err)
	}
	if len(nginx(string(text)+"# a new comment\n")) != 0 {
		t.Error("a new comment replaced the root")
	}
}

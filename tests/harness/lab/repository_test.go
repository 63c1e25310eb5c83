// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// TestRepositoryInTmp works from a repository that lies where the guest has a
// directory of its own: what is built there must be seen, and not be written to.
// The clone has the modes of umask 002 and is a user's, but in the guest it is root's.
func TestRepositoryInTmp(t *testing.T) {
	real, err := repo.Find()
	if err != nil {
		t.Fatal(err)
	}
	clone, err := os.MkdirTemp("/tmp", "o2cb-clone-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(clone) })
	if err := os.MkdirAll(filepath.Join(real, ".cache"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"tests", "go.mod", "go.sum", ".cache"} {
		if err := os.Symlink(filepath.Join(real, name), filepath.Join(clone, name)); err != nil {
			t.Fatal(err)
		}
	}
	built, link := filepath.Join(clone, "bin/built"), filepath.Join(clone, "bin/link")
	const build = `umask 002; mkdir bin; printf '#!/bin/sh\necho seen\n' >bin/built; chmod +x bin/built; ln -s built bin/link
		[ "$(id -u)" != 0 ] || chown -hR 4711 bin || true # a container may have no other users`
	cmd := exec.Command("sh", "-ec", build)
	cmd.Dir = clone
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Chdir(filepath.Join(clone, "tests"))
	n := Start(t, Nodes(1)).Node(0)
	n.Push(built, "/usr/sbin/pushed")
	expectRoots(t, n, built, link, "/usr/sbin/pushed", "/usr/local/bin", "/etc/ocfs2", "/var/lib")
	if r := n.MustShell(built + "; echo changed > " + built); r.Stdout != "seen\n" {
		t.Errorf("the guest says %q", r.Stdout)
	}
	if after, err := os.ReadFile(built); err != nil || string(after) != "#!/bin/sh\necho seen\n" {
		t.Errorf("the guest wrote to the host: %q, %v", after, err)
	}
}

// expectRoots fails unless only root can change the paths in the guest, and the folders above them.
func expectRoots(t *testing.T, n *Node, paths ...string) {
	t.Helper()
	const script = `for path; do
		while [ "$path" != / ]; do find "$path" -maxdepth 0 ! -user root -o ! -type l ! -perm -1000 -perm /022; path=$(dirname "$path"); done
	done`
	if r := n.MustRun("sh", append([]string{"-ec", script, "sh"}, paths...)...); r.Stdout != "" {
		t.Errorf("other users can change:\n%s", r.Stdout)
	}
}

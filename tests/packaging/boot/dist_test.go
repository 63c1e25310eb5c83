// SPDX-License-Identifier: Apache-2.0

package boot

import (
	"debug/elf"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

// TestDist builds the packages on a machine without rpmbuild and into a folder with a blank in its name, and looks
// into the one that comes out. In make soak it builds for another processor, which compiles the whole product again.
func TestDist(t *testing.T) {
	arch, machine := "amd64", elf.EM_X86_64
	if rig.Soaking() {
		arch, machine = "arm64", elf.EM_AARCH64
	}
	dist := filepath.Join(t.TempDir(), "my packages")
	notes, old := filepath.Join(dist, "notes.txt"), filepath.Join(dist, "o2cb_0.1.0_amd64.deb")
	if err := errors.Join(os.Mkdir(dist, 0o755), os.WriteFile(notes, nil, 0o644), os.WriteFile(old, nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	// Other tests run bin/o2cb_ctl meanwhile, so it is not built again.
	cmd := exec.CommandContext(t.Context(), "make", "-s", "-C", repo.Path(), "--old-file=build", "dist", "ARCH="+arch, "DIST="+dist)
	cmd.Env = append(os.Environ(), "PATH="+pathWithout(t, "rpmbuild"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if !strings.Contains(string(out), "left out the .rpm: rpmbuild is missing") {
		t.Errorf("it does not say that there is no rpm: %s", out)
	}
	if err := os.Remove(notes); err != nil {
		t.Errorf("it has deleted a file of the user: %v", err)
	}
	found, err := filepath.Glob(filepath.Join(dist, "*"))
	if err != nil || len(found) != 1 || !strings.HasSuffix(found[0], "_"+arch+".deb") {
		t.Fatalf("it built %q, %v", found, err)
	}

	tree := filepath.Join(t.TempDir(), "tree")
	if out, err := exec.CommandContext(t.Context(), "dpkg-deb", "--raw-extract", found[0], tree).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	program, err := elf.Open(filepath.Join(tree, "usr/sbin/o2cb_ctl"))
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	if program.Machine != machine {
		t.Errorf("the program in %s is for %v", filepath.Base(found[0]), program.Machine)
	}
	control, err := os.ReadFile(filepath.Join(tree, "DEBIAN/control"))
	if err != nil || !strings.Contains(string(control), "\nArchitecture: "+arch+"\n") {
		t.Errorf("control: %v\n%s", err, control)
	}
	followLinks(t, filepath.Join(tree, "usr/share/doc/o2cb"))
}

// pathWithout returns a PATH that has the programs of this machine's, but one.
func pathWithout(t *testing.T, program string) string {
	t.Helper()
	folder := t.TempDir()
	for _, from := range filepath.SplitList(os.Getenv("PATH")) {
		entries, _ := os.ReadDir(from) // one that is missing has none
		for _, entry := range entries {
			if entry.Name() == program {
				continue
			}
			if err := os.Symlink(filepath.Join(from, entry.Name()), filepath.Join(folder, entry.Name())); err != nil && !os.IsExist(err) {
				t.Fatal(err)
			}
		}
	}
	return folder
}

// markdownLink is one to a file: it has the path, without the part behind "#".
var markdownLink = regexp.MustCompile(`\]\(([^):#]+)(#[^)]*)?\)`)

// followLinks looks for the files that a folder of documentation leads to.
func followLinks(t *testing.T, folder string) {
	t.Helper()
	links := 0
	err := filepath.WalkDir(folder, func(path string, _ os.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, link := range markdownLink.FindAllSubmatch(text, -1) {
			links++
			if _, err := os.Stat(filepath.Join(filepath.Dir(path), string(link[1]))); err != nil {
				t.Errorf("%s leads to %s, which the package lacks", strings.TrimPrefix(path, folder), link[1])
			}
		}
		return nil
	})
	if err != nil || links == 0 {
		t.Errorf("%d links below %s: %v", links, folder, err)
	}
}

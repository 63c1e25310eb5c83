// SPDX-License-Identifier: Apache-2.0

package processors

import (
	"debug/elf"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
	"github.com/o2cb-go/o2cb/tests/harness/rig"
)

func TestMain(m *testing.M) { lab.Main(m, nil) }

// output runs a command in the repository.
func output(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = repo.Path()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

// dist builds the packages for a GOARCH, and returns their paths.
func dist(t *testing.T, arch string) (deb, rpm string) {
	t.Helper()
	dir := t.TempDir()
	output(t, "make", "-s", "dist", "ARCH="+arch, "DIST="+dir)
	found, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(found) != 2 {
		t.Fatalf("make dist has built %q, %v", found, err)
	}
	if filepath.Ext(found[0]) == ".rpm" {
		return found[1], found[0]
	}
	return found[0], found[1]
}

// TestPackages: each package has its distribution's name for the processor, and a program for it.
func TestPackages(t *testing.T) {
	rig.Soak(t)
	for _, c := range []struct {
		arch, deb, rpm string
		machine        elf.Machine
	}{
		{"amd64", "amd64", "x86_64", elf.EM_X86_64},
		{"arm64", "arm64", "aarch64", elf.EM_AARCH64},
		{"s390x", "s390x", "s390x", elf.EM_S390},
		{"ppc64le", "ppc64el", "ppc64le", elf.EM_PPC64},
		{"arm", "armhf", "armv7hl", elf.EM_ARM},
		{"386", "i386", "i686", elf.EM_386},
	} {
		t.Run(c.arch, func(t *testing.T) {
			deb, rpm := dist(t, c.arch)
			inDeb, inRPM := output(t, "dpkg-deb", "--field", deb, "Architecture"), output(t, "rpm", "-qp", "--queryformat", "%{ARCH}", rpm)
			if inDeb != c.deb || inRPM != c.rpm {
				t.Errorf("the packages are for %s and %s, want %s and %s", inDeb, inRPM, c.deb, c.rpm)
			}
			tree := t.TempDir()
			output(t, "dpkg-deb", "--extract", deb, tree)
			program, err := elf.Open(filepath.Join(tree, "usr/sbin/o2cb_ctl"))
			if err != nil {
				t.Fatal(err)
			}
			defer program.Close()
			if program.Machine != c.machine {
				t.Errorf("the program is for %v", program.Machine)
			}
		})
	}
}

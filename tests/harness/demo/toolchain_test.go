// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// fakeGo makes a go command of that version, which may fetch a newer one as toolchain says. It
// does so when it is asked anything in the folder of a module, and writes the file "fetched".
func fakeGo(t *testing.T, version, toolchain string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "go")
	text := "#!/bin/sh\n[ \"$GOTOOLCHAIN\" = local ] || [ ! -e go.mod ] || touch fetched\ncase \"$*\" in\n'env GOVERSION') echo " + version + " ;;\n'env GOTOOLCHAIN') echo " + toolchain + " ;;\nesac\n"
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestToolchain: a user whose Go is too old reads how to get a newer one on this release.
func TestToolchain(t *testing.T) {
	const backports = "apt-get install -y -t bookworm-backports golang"
	const plain = "apt-get update && apt-get install -y golang\n"
	for _, c := range []struct {
		version, toolchain, release string
		want                        string // on standard output; empty: this Go will do
	}{
		{"", "", "bookworm", backports},
		{"", "", "trixie", plain},
		{"go1.19.8", "", "bookworm", backports},
		{"go1.24.4", "local", "trixie", "export GOTOOLCHAIN=auto\n"},
		{"go1.24.4", "auto", "trixie", ""},
		{"go1.27.0", "local", "trixie", ""},
		{"go1.100.1", "local", "trixie", ""},
	} {
		t.Run(c.version+c.toolchain+c.release, func(t *testing.T) {
			program := "/no/go"
			if c.version != "" {
				program = fakeGo(t, c.version, c.toolchain)
			}
			release := filepath.Join(t.TempDir(), "os-release")
			if err := os.WriteFile(release, []byte("ID=debian\nVERSION_CODENAME="+c.release+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			out, err := exec.CommandContext(t.Context(), repo.Path("tests/toolchain"), program, release).Output()
			if (err == nil) != (c.want == "") || !strings.Contains(string(out), c.want) || c.want == "" && len(out) > 0 {
				t.Errorf("%v, %q, want %q", err, out, c.want)
			}
		})
	}
}

// TestToolchainFirst: make demo and make test check the Go version before they fetch anything.
func TestToolchainFirst(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{
		"Makefile": read(t, repo.Path("Makefile")), "go.mod": read(t, repo.Path("go.mod")), "tests/toolchain": read(t, repo.Path("tests/toolchain")),
		"tests/packages": "#!/bin/sh\ntouch fetched\nexit 1\n",
	})
	fetches := func(target, version string) bool {
		cmd := exec.CommandContext(t.Context(), "make", target, "VERSION=1", "GO="+fakeGo(t, version, "local"))
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err == nil {
			t.Errorf("make %s succeeded with %s:\n%s", target, version, out)
		}
		return os.Remove(filepath.Join(dir, "fetched")) == nil
	}
	for _, target := range []string{"demo", "test", "lab-shell"} {
		if fetches(target, "go1.19.8") {
			t.Errorf("make %s fetches packages for an old Go", target)
		}
	}
	if !fetches("demo", "go1.27.0") {
		t.Error("make demo does not come to its packages")
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/internal/testutil/fixture"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// The machine code that tests/packages patches, before and after.
const (
	unpatched = "\xf6\x83\x80\x02\x00\x00\x01\x74\x09\x31\xff\x48\x89\xbb\x80\x02\x00\x00"
	patched   = "\xf6\x83\x80\x02\x00\x00\x01\xeb\x09\x31\xff\x48\x89\xbb\x80\x02\x00\x00"
)

const (
	ownKernel   = ".cache/packages/usr/bin/linux.uml"
	newerKernel = ".cache/packages/uml/usr/bin/linux.uml"
)

// TestWithoutTesting: if the kernel of Debian testing is not available, the demo gets that of the machine's release,
// and the tests stop at once. Both say why in one line. The next run gets the newer kernel.
func TestWithoutTesting(t *testing.T) {
	stable := mirror(t, "stable", map[string]string{"ocfs2-tools": "", "tcc": "", "kmod": "", "user-mode-linux": "own"})
	newer := func(kernel string) string {
		return mirror(t, "forky", map[string]string{"libc6": "", "user-mode-linux": kernel})
	}
	incomplete := newer(unpatched)
	if err := os.Remove(filepath.Join(incomplete, "user-mode-linux.deb")); err != nil {
		t.Fatal(err)
	}
	good := serve(t, newer(unpatched))
	cases := []struct{ name, mirror, reason string }{
		{"closed port", "http://" + fixture.ReservePort(t).String(), "Connection refused"},
		{"no such suite", serve(t, stable), "404"},
		{"download fails", serve(t, incomplete), "user-mode-linux.deb 404"},
		{"other code", serve(t, newer("other code")), "does not fit"},
		{"code twice", serve(t, newer(unpatched+"\n"+unpatched)), "does not fit"},
	}
	release := serve(t, stable)
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			clone := newClone(t, release)
			out, err := packages(t, clone, c.mirror)
			if err == nil || len(out) != 1 || !strings.Contains(out[0], c.reason) || !strings.Contains(out[0], "The tests need that kernel") {
				t.Errorf("for the tests: got %v and %q, want a failure and one line with %q", err, out, c.reason)
			}
			if kept := read(t, filepath.Join(clone, ".cache/packages.error")); !strings.Contains(kept, c.reason) {
				t.Errorf("make test would end with %q, want %q", kept, c.reason)
			}
			out, err = packages(t, clone, c.mirror, "demo")
			if err != nil || len(out) != 1 || !strings.Contains(out[0], c.reason) || !strings.Contains(out[0], "Using this release's own") {
				t.Fatalf("for the demo: got %v and %q, want success and one line with %q", err, out, c.reason)
			}
			if got := read(t, filepath.Join(clone, ownKernel)); got != "own" {
				t.Errorf("the release's kernel is %q", got)
			}
			if left, err := filepath.Glob(filepath.Join(clone, ".cache/packages/uml*")); err != nil || len(left) > 0 {
				t.Errorf("the failure left %q (%v)", left, err)
			}

			if out, err := packages(t, clone, good, "demo"); err != nil || len(out) > 0 {
				t.Fatalf("with a good mirror: %v, %q", err, out)
			}
			if got := read(t, filepath.Join(clone, newerKernel)); got != patched {
				t.Errorf("the newer kernel is %q, want %q", got, patched)
			}
			read(t, filepath.Join(clone, ".cache/packages/uml/together"))
			read(t, filepath.Join(clone, ".cache/packages/uml/usr/bin/libc6"))
			if out, err := packages(t, clone, c.mirror, "demo"); err != nil || len(out) > 0 {
				t.Errorf("with the kernel in the cache: %v, %q", err, out)
			}
		})
	}
}

// newClone returns a directory with tests/packages, and with the settings of a machine that has no packages and gets
// them from an unsigned mirror.
func newClone(t *testing.T, mirror string) string {
	t.Helper()
	dir := t.TempDir()
	write(t, dir, map[string]string{
		"tests/packages": read(t, repo.Path("tests/packages")), "tests/debian.sh": read(t, repo.Path("tests/debian.sh")),
		"dpkg/status": "", "apt/sources.list": "deb [trusted=yes] " + mirror + " stable main\n",
		"apt/sources.list.d/.keep": "", "apt/apt.conf.d/.keep": "", "apt/preferences.d/.keep": "",
		"apt/apt.conf": fmt.Sprintf(`Dir::Etc "%[1]s/apt"; Dir::State::status "%[1]s/dpkg/status"; Dir::Log "%[1]s";
			Acquire::http::Proxy "DIRECT"; Acquire::Retries "0";`, dir),
		// For the mirror of testing, whose line the script writes.
		"apt/apt.conf.d/unsigned": `Acquire::AllowInsecureRepositories "true"; APT::Get::AllowUnauthenticated "true";`,
	})
	return dir
}

// packages runs tests/packages in a clone, and returns its lines without the announcement and the progress.
func packages(t *testing.T, clone, mirror string, args ...string) ([]string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(clone, "tests/packages"), args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "DEBIAN_MIRROR=" + mirror,
		"APT_CONFIG=" + filepath.Join(clone, "apt/apt.conf"), "DPKG_ADMINDIR=" + filepath.Join(clone, "dpkg")}
	out, err := cmd.CombinedOutput()
	var lines []string
	for line := range strings.Lines(string(out)) {
		if !strings.HasSuffix(line, " %\n") && !strings.Contains(line, "MB of Debian packages") {
			lines = append(lines, line)
		}
	}
	return lines, err
}

// mirror returns a directory with one suite. Each of its packages has one file in /usr/bin, with the given content.
func mirror(t *testing.T, suite string, packages map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	var index string
	for name, content := range packages {
		control := "Package: " + name + "\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n"
		tree, deb := t.TempDir(), filepath.Join(dir, name+".deb")
		write(t, tree, map[string]string{"DEBIAN/control": control, "usr/bin/" + strings.Replace(name, "user-mode-linux", "linux.uml", 1): content})
		if out, err := exec.CommandContext(t.Context(), "dpkg-deb", "--nocheck", "-Znone", "--build", tree, deb).CombinedOutput(); err != nil {
			t.Fatalf("dpkg-deb: %v\n%s", err, out)
		}
		data := read(t, deb)
		index += fmt.Sprintf("%sFilename: %s.deb\nSize: %d\nSHA256: %x\n\n", control, name, len(data), sha256.Sum256([]byte(data)))
	}
	write(t, filepath.Join(dir, "dists", suite), map[string]string{
		"main/binary-all/Packages": index,
		"Release": fmt.Sprintf("Suite: %s\nDate: Thu, 01 Jan 2015 00:00:00 UTC\nArchitectures: all amd64\nComponents: main\nSHA256:\n %x %d main/binary-all/Packages\n",
			suite, sha256.Sum256([]byte(index)), len(index)),
	})
	return dir
}

// serve returns the URL of a local web server for a directory.
func serve(t *testing.T, dir string) string {
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	return server.URL
}

// write writes executable files below a directory.
func write(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
}

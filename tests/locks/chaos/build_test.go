// SPDX-License-Identifier: Apache-2.0

package chaos

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/lab"
	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// fault is a mistake in the library: pieces of its files are replaced.
type fault struct {
	name   string
	pieces []piece
}

type piece struct{ old, new string }

// none is the library as it is.
var none = fault{name: "worker"}

// build builds the worker with the library that has the fault, and returns its
// path. The library's own files stay as they are: the compiler gets one of
// them from elsewhere.
func build(tb lab.TB, f fault) string {
	tb.Helper()
	return buildProgram(tb, "./worker", f)
}

func buildProgram(tb lab.TB, source string, f fault) string {
	tb.Helper()
	dir := tb.TempDir()
	program := filepath.Join(dir, strings.ReplaceAll(f.name, " ", "-"))
	args := []string{"build", "-buildvcs=false", "-ldflags=-s -w", "-o", program}
	if len(f.pieces) > 0 {
		args = append(args, "-overlay", f.overlay(tb, dir))
	}
	cmd := exec.Command("go", append(args, source)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		tb.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return program
}

// overlay writes the files with the fault, and what tells the compiler.
func (f fault) overlay(tb lab.TB, dir string) string {
	tb.Helper()
	sources, replace := librarySources(tb), map[string]string{}
	for i, p := range f.pieces {
		found := 0
		for path, source := range sources {
			n := strings.Count(source, p.old)
			if found += n; n > 0 {
				sources[path] = strings.Replace(source, p.old, p.new, 1)
				replace[path] = filepath.Join(dir, strconv.Itoa(i)+".go")
				write(tb, replace[path], []byte(sources[path]))
			}
		}
		if found != 1 {
			tb.Fatalf("the library has %q %d times, want it once: adapt the fault %q", p.old, found, f.name)
		}
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	if err != nil {
		tb.Fatalf("%v", err)
	}
	list := filepath.Join(dir, "overlay.json")
	write(tb, list, overlay)
	return list
}

// librarySources returns the text of the library's files, without tests, by their absolute paths.
func librarySources(tb lab.TB) map[string]string {
	tb.Helper()
	root := repo.Path("libo2dlm")
	top, _ := filepath.Glob(root + "/*.go") // the patterns are valid
	internal, _ := filepath.Glob(root + "/internal/*/*.go")
	sources := map[string]string{}
	for _, path := range append(top, internal...) {
		source, err := os.ReadFile(path)
		if err != nil {
			tb.Fatalf("%v", err)
		}
		if !strings.HasSuffix(path, "_test.go") {
			sources[path] = string(source)
		}
	}
	return sources
}

// TestFaultsApply finds a fault that no longer matches the library's text, also one that only make soak builds.
func TestFaultsApply(t *testing.T) {
	for _, f := range faults {
		f.overlay(t, t.TempDir())
	}
	for _, f := range shortcuts {
		f.overlay(t, t.TempDir())
	}
}

func write(tb lab.TB, path string, data []byte) {
	tb.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		tb.Fatalf("%v", err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/suite/results"
)

// TestBatch runs the real go test on packages that pass, fail, do not compile, run no test and have no tests.
func TestBatch(t *testing.T) {
	const head = "package p\nimport \"testing\"\n"
	b := &batch{dir: t.TempDir(), flags: []string{"-vet=off"}, patterns: []string{"./..."}}
	for name, text := range map[string]string{
		"go.mod":           "module m\ngo 1.27\n",
		"empty/p.go":       "package p\n",
		"good/p_test.go":   head + "func TestA(t *testing.T) {}\nfunc TestB(t *testing.T) { t.Skip(\"needs root\") }\n",
		"early/p_test.go":  head + "func TestMain(*testing.M) {}\nfunc TestA(t *testing.T) {}\n",
		"broken/p_test.go": head + "func TestA(t *testing.T) { misspelt() }\n",
		"bad/p_test.go":    head + "func TestA(t *testing.T) {\nt.Run(\"b\", func(t *testing.T) {\nt.Log(\"noise\")\nt.Error(\"two holders\")\n})\n}\n",
	} {
		path := filepath.Join(b.dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.list(); err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	report, logs := results.New(&got, len(b.packages), "package", false), t.TempDir()
	if err := b.run(report, logs); err != nil {
		t.Fatal(err)
	}
	if report.Summary() {
		t.Error("a run with failures has succeeded")
	}
	for _, want := range []string{
		"4/4", "TestB: needs root", "undefined: misspelt", "1 passed, 3 failed, 1 skipped", "FAIL m/early: the program succeeded, but ran no test",
		"FAIL m/bad: tests failed\n  TestA/b\n    p_test.go:6: two holders\n  log: " + filepath.Join(logs, "m.bad.log"),
	} {
		if !strings.Contains(got.String(), want) {
			t.Errorf("no %q in\n%s", want, got.String())
		}
	}
	if log, err := os.ReadFile(filepath.Join(logs, "m.bad.log")); err != nil || !strings.Contains(string(log), "noise") {
		t.Errorf("the log has %q, %v", log, err)
	}
}

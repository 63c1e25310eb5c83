// SPDX-License-Identifier: Apache-2.0

package find

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestPackages(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":            "module m\ngo 1.27\n",
		"a/a.go":            "package a\nfunc f() {\n\tgo f()\n}",
		"a/a_test.go":       "package a\nfunc FuzzA(f *testing.F) { rig.Soak(f) }",
		"a/x_test.go":       "package a_test\nfunc FuzzX(f *testing.F) {}",
		"tree/b/b_test.go":  "package b\nfunc TestB(t *testing.T) {\n\tgo f()\n}",
		"trees/c.go":        "package c",
		"trees/tag_test.go": "//go:build long\n\npackage c\nfunc TestC(t *testing.T) { rig.Soak(t) }",
	} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	packages, err := Packages(dir)
	got := ""
	for _, p := range packages {
		got += fmt.Sprintln(p.Name, p.StartsGoroutines(), p.InCheck(), p.FuzzTargets())
	}
	if want := "a true false [FuzzA FuzzX]\ntree/b false true []\ntrees false false []\n"; err != nil || got != want {
		t.Errorf("got\n%swant\n%s%v", got, want, err)
	}
}

func TestTestsWith(t *testing.T) {
	p := Package{Tests: []string{
		"package p\nfunc TestDirect() { marker() }\n// marker()\nfunc TestOther() { other() }\nfunc TestIndirect() { x.outer() }",
		"package p\nfunc (x) outer() { inner() }\nfunc inner() { inner(); marker() }",
		"package p\nvar cases = []func(){inner}\nfunc TestTable() { run(cases) }",
	}}
	if got, err := p.TestsWith("marker()"); err != nil || fmt.Sprint(got) != "[TestDirect TestIndirect TestTable]" {
		t.Errorf("got %v, %v", got, err)
	}
}

// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestOtherProcessors checks the product's types for each processor that make dist builds for. An int has 32 bits on
// two of them, and the fields of the kernel's structures differ. This takes seconds, and the compiler takes minutes.
func TestOtherProcessors(t *testing.T) {
	sources := parsedFiles{token.NewFileSet(), make(map[string]*ast.File)}
	for _, arch := range []string{"arm64", "s390x", "ppc64le", "arm", "386"} {
		t.Run(arch, func(t *testing.T) { checkTypes(t, arch, sources) })
	}
}

func checkTypes(t *testing.T, arch string, sources parsedFiles) {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", "./...")
	cmd.Dir, cmd.Env = home(t), append(cmd.Environ(), "GOARCH="+arch, "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	checked, ours := map[string]*types.Package{"unsafe": types.Unsafe}, 0
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); { // a package follows its imports
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
			ImportMap       map[string]string
		}
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if p.ImportPath == "unsafe" {
			continue
		}
		config := types.Config{
			Sizes:            types.SizesFor("gc", arch),
			Importer:         importerFunc(func(path string) *types.Package { return checked[cmp.Or(p.ImportMap[path], path)] }),
			IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, module+"/"),
			Error:            func(err error) { t.Error(err) },
		}
		if !config.IgnoreFuncBodies {
			ours++
		}
		checked[p.ImportPath], _ = config.Check(p.ImportPath, sources.set, sources.parse(t, p.Dir, p.GoFiles), nil) // Error has seen them all
	}
	if ours < 10 {
		t.Fatalf("only %d packages", ours)
	}
}

type importerFunc func(path string) *types.Package

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path), nil }

// parsedFiles parses each file once, because most are the same for all processors.
type parsedFiles struct {
	set   *token.FileSet
	trees map[string]*ast.File // by path
}

func (p parsedFiles) parse(t *testing.T, dir string, names []string) (trees []*ast.File) {
	for _, name := range names {
		path := filepath.Join(dir, name)
		if p.trees[path] == nil {
			tree, err := parser.ParseFile(p.set, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			p.trees[path] = tree
		}
		trees = append(trees, p.trees[path])
	}
	return trees
}

// TestNoIoctlGetInt: that function lets the kernel write a C int into a Go int. On s390x the value is then 2^32 times too large.
func TestNoIoctlGetInt(t *testing.T) {
	for _, file := range goFiles(t) {
		if strings.Contains(textOf(t, file), "unix.IoctlGet"+"Int(") {
			t.Errorf("%s calls IoctlGetInt; use IoctlGetUint32", file)
		}
	}
}

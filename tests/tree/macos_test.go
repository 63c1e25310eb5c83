// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/tests/harness/repo"
)

// checkedPackages is a types.Importer.
type checkedPackages map[string]*types.Package

func (c checkedPackages) Import(path string) (*types.Package, error) {
	if vendored := c["vendor/"+path]; c[path] == nil {
		return vendored, nil
	}
	return c[path], nil
}

// TestLibrariesOnMacOS checks the types of the libraries as a build for macOS would. That build would also
// compile the standard library, which takes far longer.
func TestLibrariesOnMacOS(t *testing.T) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles", "./libo2dlm", "./libo2dlm/dlmtest", "./libo2cb/conf")
	list.Dir, list.Stderr = repo.Path(), os.Stderr
	list.Env = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64", "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	positions, checked := token.NewFileSet(), checkedPackages{"unsafe": types.Unsafe}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); { // each comes after its imports
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
		}
		if err := packages.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if checked[p.ImportPath] != nil {
			continue
		}
		var sources []*ast.File
		for _, name := range p.GoFiles {
			source, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			sources = append(sources, source)
		}
		config := types.Config{Importer: checked, IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, "github.com/o2cb-go/")}
		if checked[p.ImportPath], err = config.Check(p.ImportPath, positions, sources, nil); err != nil {
			t.Fatalf("%v; take the names that only Linux has from internal/sys/linux", err)
		}
	}
}

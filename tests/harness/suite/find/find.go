// SPDX-License-Identifier: Apache-2.0

// Package find selects packages and tests by their source, so that no list of them has to be maintained.
package find

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Package is a package with the source that is compiled without build tags.
type Package struct {
	ImportPath string
	Name       string // the path below its module
	Code       []string
	Tests      []string // the text of each _test.go file
}

// Packages returns the packages of the module in dir.
func Packages(dir string) ([]Package, error) {
	cmd := exec.Command("go", "list", "-find", "-json=ImportPath,Dir,Module,GoFiles,TestGoFiles,XTestGoFiles", "./...")
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w", dir, err)
	}
	var packages []Package
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var listed struct {
			ImportPath, Dir                    string
			Module                             struct{ Path string }
			GoFiles, TestGoFiles, XTestGoFiles []string
		}
		if err := decoder.Decode(&listed); err != nil {
			return nil, fmt.Errorf("go list in %s: %w", dir, err)
		}
		p := Package{ImportPath: listed.ImportPath, Name: strings.TrimPrefix(listed.ImportPath, listed.Module.Path+"/")}
		for _, name := range slices.Concat(listed.GoFiles, listed.TestGoFiles, listed.XTestGoFiles) {
			text, err := os.ReadFile(filepath.Join(listed.Dir, name))
			switch {
			case err != nil:
				return nil, err
			case strings.HasSuffix(name, "_test.go"):
				p.Tests = append(p.Tests, string(text))
			default:
				p.Code = append(p.Code, string(text))
			}
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// StartsGoroutines reports whether the race detector can find anything in the package.
func (p Package) StartsGoroutines() bool {
	return slices.ContainsFunc(p.Code, regexp.MustCompile(`(?m)\.Go\(|^\s*go |AfterFunc\(`).MatchString)
}

// InCheck reports whether a package in tests has unit tests, which belong to make check.
func (p Package) InCheck() bool {
	return slices.ContainsFunc([]string{"tree", "harness/suite", "outside/history", "outside/report"},
		func(dir string) bool { return strings.HasPrefix(p.Name+"/", dir+"/") })
}

// FuzzTargets returns the names of the package's fuzz tests.
func (p Package) FuzzTargets() []string {
	var names []string
	for _, m := range regexp.MustCompile(`(?m)^func (Fuzz\w*)\(`).FindAllStringSubmatch(strings.Join(p.Tests, "\n"), -1) {
		names = append(names, m[1])
	}
	return names
}

// TestsWith returns the names of the tests that contain one of the strings, or that use a helper or a table which does.
// It only compares names, so it can return too many.
func (p Package) TestsWith(markers ...string) ([]string, error) {
	marked := func(text string) bool {
		return slices.ContainsFunc(markers, func(marker string) bool { return strings.Contains(text, marker) })
	}
	if !slices.ContainsFunc(p.Tests, marked) {
		return nil, nil
	}
	var found []string
	callers := make(map[string][]string)
	for _, text := range p.Tests {
		file, err := parser.ParseFile(token.NewFileSet(), p.ImportPath, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for name, d := range declarations(file) {
			if marked(text[d.Pos()-file.FileStart : d.End()-file.FileStart]) {
				found = append(found, name)
			}
			for n := range ast.Preorder(d) {
				if used, ok := n.(*ast.Ident); ok {
					callers[used.Name] = append(callers[used.Name], name)
				}
			}
		}
	}
	for i := 0; i < len(found); i++ {
		for _, caller := range callers[found[i]] {
			if !slices.Contains(found, caller) {
				found = append(found, caller)
			}
		}
	}
	slices.Sort(found)
	return slices.DeleteFunc(found, func(name string) bool { return !strings.HasPrefix(name, "Test") }), nil
}

// declarations yields the functions, methods and variables of a file by their names.
func declarations(file *ast.File) iter.Seq2[string, ast.Node] {
	return func(yield func(string, ast.Node) bool) {
		more := true
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				more = more && yield(n.Name.Name, n)
				return false
			case *ast.ValueSpec:
				for _, name := range n.Names {
					more = more && yield(name.Name, n)
				}
				return false
			}
			return more
		})
	}
}

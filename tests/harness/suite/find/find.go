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

// Soaks reports whether a test of the package does more when O2CB_SOAK is set.
func (p Package) Soaks() bool {
	return slices.ContainsFunc(p.Tests, regexp.MustCompile(`rig\.(Soak|Soaking|Rounds|Releases)\(`).MatchString)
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

// TestsWith returns the names of the tests that contain one of the strings, or that call a helper which does.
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
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			if marked(text[f.Pos()-file.FileStart : f.End()-file.FileStart]) {
				found = append(found, f.Name.Name)
			}
			for _, callee := range callees(f) {
				callers[callee] = append(callers[callee], f.Name.Name)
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

// callees returns the names of the functions and methods that f calls.
func callees(f *ast.FuncDecl) []string {
	var names []string
	ast.Inspect(f, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			switch callee := call.Fun.(type) {
			case *ast.Ident:
				names = append(names, callee.Name)
			case *ast.SelectorExpr:
				names = append(names, callee.Sel.Name)
			}
		}
		return true
	})
	return names
}

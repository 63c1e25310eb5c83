// SPDX-License-Identifier: Apache-2.0

package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/o2cb-go/o2cb/libo2cb/cluster"
)

// fixName matches the names of the variables, fields, parameters and results that hold a fix.
var fixName = regexp.MustCompile(`^(Mend|Fix|fix|fixDigit|refused|otherwise)$`)

// A fixSite is one wording of a fix in the source.
type fixSite struct {
	where  string
	parts  []string // its strings
	beside []string // the constant texts of the same finding, which tell it from others with these words
}

// checkComplete fails if a fix in the checker's sources is neither followed nor listed as an exception.
func (c checker) checkComplete(t *testing.T, followed cluster.Findings) {
	sites, used := fixSites(t, c.sources), map[string]bool{}
	var here, elsewhere, untested int
	listed := func(s fixSite, exceptions map[string]string) bool {
		for begin := range exceptions {
			if strings.HasPrefix(s.parts[0], begin) {
				used[begin] = true
				return true
			}
		}
		return false
	}
	for _, s := range sites {
		switch {
		case slices.ContainsFunc(followed, func(f cluster.Finding) bool { return hasTexts(f.Mend, s.parts) && hasTexts(f.String(), s.beside) }):
			here++
		case listed(s, c.elsewhere):
			elsewhere++
		case listed(s, c.untested):
			untested++
		default:
			t.Errorf("%s: no case follows the fix %q; add one to o2cb_ctl/fixes_*_test.go", s.where, s.parts)
		}
	}
	for _, exceptions := range []map[string]string{c.elsewhere, c.untested} {
		for begin := range exceptions {
			if !used[begin] {
				t.Errorf("the exception %q is not needed: remove it", begin)
			}
		}
	}
	for _, test := range c.elsewhere {
		file, name, _ := strings.Cut(test, " ")
		if text, _ := os.ReadFile("../" + file); !strings.Contains(string(text), "func "+name+"(") {
			t.Errorf("%s has no test %s", file, name)
		}
	}
	t.Logf("%d fixes: %d followed here, %d in other tests, %d untested", len(sites), here, elsewhere, untested)
}

var formatVerb = regexp.MustCompile(`%[\[\]\d.]*[a-z]`)

// hasTexts reports whether a message has the constant parts of all formats.
func hasTexts(message string, formats []string) bool {
	parts := formatVerb.Split(strings.Join(formats, "%s"), -1)
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(message, part) })
}

// fixScanner finds fixes by the names in fixName. It needs no types: one checker has few files.
type fixScanner struct {
	positions *token.FileSet
	fields    map[string][][]string    // the names of the parameters of functions, and of the fields of structs
	values    map[string]ast.Expr      // constants
	functions map[string]*ast.FuncDecl // those that return one string
	sites     []fixSite
}

func fixSites(t *testing.T, patterns []string) []fixSite {
	s := &fixScanner{positions: token.NewFileSet(), values: map[string]ast.Expr{}, functions: map[string]*ast.FuncDecl{}, fields: map[string][][]string{
		"Note": {{"column", "severity", "code", "found", "expected", "fix"}}, "Fault": {{"code", "found", "expected", "fix"}}, "ReportForms": {{"expected", "fix"}},
	}}
	var files []*ast.File
	for _, pattern := range patterns {
		paths, _ := filepath.Glob("../" + pattern)
		if len(paths) == 0 {
			t.Errorf("there is no file %s", pattern)
		}
		for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
			file, err := parser.ParseFile(s.positions, path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
			ast.Inspect(file, s.declare)
		}
	}
	for _, file := range files {
		ast.Inspect(file, s.find)
	}
	return s.sites
}

// lastName returns b for b and for a.b.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func fieldNames(list *ast.FieldList) (names []string) {
	if list != nil {
		for _, field := range list.List {
			for _, name := range field.Names {
				names = append(names, name.Name)
			}
		}
	}
	return names
}

func (s *fixScanner) declare(n ast.Node) bool {
	add := func(name string, list *ast.FieldList) { s.fields[name] = append(s.fields[name], fieldNames(list)) }
	switch n := n.(type) {
	case *ast.FuncDecl:
		add(n.Name.Name, n.Type.Params)
		if n.Type.Results.NumFields() == 1 && lastName(n.Type.Results.List[0].Type) == "string" {
			s.functions[n.Name.Name] = n
		}
	case *ast.AssignStmt:
		if f, is := n.Rhs[0].(*ast.FuncLit); is {
			add(lastName(n.Lhs[0]), f.Type.Params)
		}
	case *ast.TypeSpec:
		if fields, is := n.Type.(*ast.StructType); is {
			add(n.Name.Name, fields.Fields)
		}
	case *ast.ValueSpec:
		if len(n.Values) == 1 {
			s.values[n.Names[0].Name] = n.Values[0]
		}
	}
	return true
}

func (s *fixScanner) find(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		s.positional(s.fields[lastName(n.Fun)], n.Args, true)
	case *ast.CompositeLit:
		if list, is := n.Type.(*ast.ArrayType); is {
			for _, element := range n.Elts {
				if element, is := element.(*ast.CompositeLit); is {
					s.positional(s.fields[lastName(list.Elt)], element.Elts, true)
				}
			}
		}
		s.positional(s.fields[lastName(n.Type)], n.Elts, true)
	case *ast.KeyValueExpr:
		if fixName.MatchString(lastName(n.Key)) {
			s.add(n.Value, nil)
		}
	case *ast.AssignStmt:
		var names []string
		for _, left := range n.Lhs {
			names = append(names, lastName(left))
		}
		s.positional([][]string{names}, n.Rhs, false)
	case *ast.FuncDecl:
		eachReturn(n, func(results []ast.Expr) { s.positional([][]string{fieldNames(n.Type.Results)}, results, false) })
	}
	return true
}

func eachReturn(f *ast.FuncDecl, visit func(results []ast.Expr)) {
	ast.Inspect(f, func(n ast.Node) bool {
		if r, is := n.(*ast.ReturnStmt); is {
			visit(r.Results)
		}
		_, inner := n.(*ast.FuncLit)
		return !inner
	})
}

// positional adds the values that stand at the place of a fix in one of the lists of names.
func (s *fixScanner) positional(lists [][]string, values []ast.Expr, withOthers bool) {
	for _, names := range lists {
		if len(names) != len(values) {
			continue
		}
		var beside []string
		for i, name := range names {
			if _, is := values[i].(*ast.BasicLit); is && withOthers && slices.Contains([]string{"found", "expected", "what"}, name) && slices.Contains(names[i:], "fix") {
				beside = append(beside, s.texts(values[i])...)
			}
		}
		for i, name := range names {
			if fixName.MatchString(name) {
				s.add(values[i], beside)
			}
		}
	}
}

// add records a fix, or each result of the function that words it.
func (s *fixScanner) add(e ast.Expr, beside []string) {
	if call, is := e.(*ast.CallExpr); is && s.functions[lastName(call.Fun)] != nil {
		eachReturn(s.functions[lastName(call.Fun)], func(results []ast.Expr) { s.record(results[0], nil) })
		if len(call.Args) > 1 {
			s.record(call.Args[0], beside) // the format of suggest
		}
		return
	}
	s.record(e, beside)
}

func (s *fixScanner) record(e ast.Expr, beside []string) {
	site := fixSite{s.positions.Position(e.Pos()).String(), s.texts(e), beside}
	if strings.Join(site.parts, "") != "" && !slices.ContainsFunc(s.sites, func(other fixSite) bool { return other.where == site.where }) {
		s.sites = append(s.sites, site)
	}
}

// texts returns the constant strings of a concatenation or a format.
func (s *fixScanner) texts(e ast.Expr) []string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return []string{text}
		}
	case *ast.Ident:
		if value := s.values[e.Name]; value != nil && e.Name != "fix" { // the name of many variables too
			return s.texts(value)
		}
	case *ast.BinaryExpr:
		return append(s.texts(e.X), s.texts(e.Y)...)
	case *ast.CallExpr:
		switch lastName(e.Fun) {
		case "Sprintf":
			return s.texts(e.Args[0])
		case "Or":
			return s.texts(e.Args[len(e.Args)-1])
		}
	}
	return nil
}

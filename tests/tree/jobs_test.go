// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"go/ast"
	"go/parser"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// childPackage registers some of its jobs through its own function register.
const childPackage = "o2cb_ctl/internal/child"

// jobList is the file whose package comment lists the child jobs.
const jobList = "internal/sys/reexec/doc.go"

// TestJobsAreListed: the comment of package reexec has each child job with its package, and no other.
func TestJobsAreListed(t *testing.T) {
	listed := map[string]string{}
	item := regexp.MustCompile(`(?m)^//   - ([\w -]+) \(([\w/]+)\)`)
	for _, m := range item.FindAllStringSubmatch(textOf(t, jobList), -1) {
		listed[m[1]] = m[2]
	}
	jobs := childJobs(t)
	if len(jobs) < 20 {
		t.Errorf("only %d jobs", len(jobs))
	}
	for name, folder := range jobs {
		if listed[name] != folder {
			t.Errorf("%s lacks an item that begins with \"%s (%s)\"", jobList, name, folder)
		}
	}
	for name := range listed {
		if jobs[name] == "" {
			t.Errorf("%s lists the job %s, which does not exist", jobList, name)
		}
	}
}

// childJobs returns the folder of each job that the product registers, by the job's name.
func childJobs(t *testing.T) map[string]string {
	type registration struct {
		folder string
		name   ast.Expr
	}
	var all []registration
	values := constants{}
	for _, file := range goFiles(t) {
		if strings.HasSuffix(file, "_test.go") || within(file, "tests") || strings.Contains(file, "/testdata/") {
			continue
		}
		folder := path.Dir(file)
		for _, declaration := range parse(t, file, parser.SkipObjectResolution).Decls {
			values.add(folder, declaration)
			if f, is := declaration.(*ast.FuncDecl); is && folder == childPackage && f.Name.Name == "register" {
				continue
			}
			for node := range ast.Preorder(declaration) {
				if call, is := node.(*ast.CallExpr); is && registersJob(folder, call) {
					all = append(all, registration{folder, call.Args[0]})
				}
			}
		}
	}
	jobs := map[string]string{}
	for _, r := range all {
		jobs[values.text(t, r.folder, r.name)] = r.folder
	}
	return jobs
}

func registersJob(folder string, call *ast.CallExpr) bool {
	function, _, _ := strings.Cut(types.ExprString(call.Fun), "[")
	return slices.Contains([]string{"reexec.Register", "reexec.Serve"}, function) || folder == childPackage && function == "register"
}

// constants has the values of top-level names, by folder and name.
type constants map[[2]string]ast.Expr

func (c constants) add(folder string, declaration ast.Decl) {
	if d, is := declaration.(*ast.GenDecl); is {
		for _, spec := range d.Specs {
			if v, is := spec.(*ast.ValueSpec); is {
				for i, value := range v.Values {
					c[[2]string{folder, v.Names[i].Name}] = value
				}
			}
		}
	}
}

// text evaluates a constant string.
func (c constants) text(t *testing.T, folder string, e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // the parser has accepted it
		return text
	case *ast.BinaryExpr:
		return c.text(t, folder, e.X) + c.text(t, folder, e.Y)
	case *ast.Ident:
		if value := c[[2]string{folder, e.Name}]; value != nil {
			return c.text(t, folder, value)
		}
	case *ast.SelectorExpr:
		for key, value := range c {
			if path.Base(key[0])+"."+key[1] == types.ExprString(e) {
				return c.text(t, key[0], value)
			}
		}
	}
	t.Fatalf("%s: the name of a job must be a constant, and %s is not", folder, types.ExprString(e))
	return ""
}

// SPDX-License-Identifier: Apache-2.0

package hanfs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"strings"
	"testing"
)

// TestAdviceOfEachProblem: clinit shows the two parts of a problem in different places, so the first colon must stand
// before the whole fix. The test reads the problems from the source, because most of them need a machine with a fault.
func TestAdviceOfEachProblem(t *testing.T) {
	count := 0
	for _, file := range []string{"check.go", "risks.go"} {
		source, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(source) {
			call, is := node.(*ast.CallExpr)
			if !is || len(call.Args) != 2 || !isName(call.Fun, "append") || !isName(call.Args[0], "problems") {
				continue
			}
			problem := ""
			for part := range ast.Preorder(call.Args[1]) {
				if literal, is := part.(*ast.BasicLit); is {
					text, _ := strconv.Unquote(literal.Value) // a number adds nothing
					problem += text
				}
			}
			count++
			if what, fix := (refusal{problem: problem}).Advice(); strings.Contains(what, "; ") || strings.HasSuffix(what, " type") {
				t.Errorf("%s: clinit shows the problem %q with the fix %q", file, what, fix)
			}
		}
	}
	if count < 10 {
		t.Errorf("only %d problems", count)
	}
}

func isName(e ast.Expr, name string) bool {
	identifier, is := e.(*ast.Ident)
	return is && identifier.Name == name
}

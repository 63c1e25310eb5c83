// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// codeFields are the fields whose values reach the output as problem codes.
var codeFields = []struct{ pkg, typ, field string }{
	{"libo2cb/doctor", "Result", "Code"},
	{"init/clinit", "Problem", "Code"},
	{"init/clinit", "Obstacle", "Code"},
}

// problemCodesInSource returns each constant that can flow into one of codeFields, with a place that has it.
func problemCodesInSource(t *testing.T) map[string]string {
	t.Helper()
	config := &packages.Config{Dir: home(t), Mode: packages.LoadSyntax, Fset: token.NewFileSet()}
	loaded, err := packages.Load(config, "./...")
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("cannot load the source: %v", err)
	}
	flow := dataFlow{}
	var fields []types.Object
	for _, p := range loaded {
		for _, file := range p.Syntax {
			flow.record(p.TypesInfo, file, nil)
		}
		for _, f := range codeFields {
			if strings.HasSuffix(p.PkgPath, "/"+f.pkg) {
				field, _, _ := types.LookupFieldOrMethod(p.Types.Scope().Lookup(f.typ).Type(), true, p.Types, f.field)
				fields = append(fields, field)
			}
		}
	}
	place := func(pos token.Pos) string {
		return strings.TrimPrefix(config.Fset.Position(pos).String(), config.Dir+"/")
	}
	codes := map[string]string{}
	trace := tracer{flow: flow, seen: map[types.Object]bool{}}
	trace.found = func(code string, pos token.Pos) { codes[code] = place(pos) }
	trace.unknown = func(e ast.Expr) {
		text := types.ExprString(e)
		values, known := computedCodes[text]
		if !known {
			t.Errorf("%s: cannot tell which problem codes %s gives; use constants, or add it to computedCodes", place(e.Pos()), text)
		}
		for _, code := range values {
			trace.found(code, e.Pos())
		}
	}
	for _, field := range fields {
		trace.variable(field)
	}
	delete(codes, "")
	return codes
}

// computedCodes has the values of the expressions that a tracer cannot follow.
var computedCodes = map[string][]string{
	`c.Codes[i]`:                  nil, // the codes of another node
	`"volume-" + string(v.State)`: {"volume-not-mounted", "volume-read-only", "volume-mounted-read-only", "volume-failed"},
	`"disk-" + string(d.State)`:   {"disk-attaching", "disk-stalled", "disk-refused"},
	`"server-" + string(s.State)`: {"server-failed", "server-stalled"},
	`"reservation-" + string(d.State)`: {"reservation-protected", "reservation-waiting", "reservation-lost",
		"reservation-off", "reservation-unsupported", "reservation-failed"},
}

// dataFlow has the values that are assigned to each variable, field, parameter and result. It ignores conditions.
type dataFlow map[types.Object][]flowValue

// A flowValue is an expression, or one of the results of a call.
type flowValue struct {
	info   *types.Info
	expr   ast.Expr
	result int
}

// record adds the assignments below a node. function is the signature of the function that contains it.
func (f dataFlow) record(info *types.Info, node ast.Node, function *types.Signature) {
	assign := func(to types.Object, i int, values ...ast.Expr) {
		if i < len(values) {
			f[to] = append(f[to], flowValue{info, values[i], 0})
		} else if len(values) == 1 {
			f[to] = append(f[to], flowValue{info, values[0], i})
		}
	}
	ast.Inspect(node, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Body != nil {
				f.record(info, n.Body, info.TypeOf(n.Name).(*types.Signature))
			}
			return false
		case *ast.FuncLit:
			f.record(info, n.Body, info.TypeOf(n).(*types.Signature))
			return false
		case *ast.AssignStmt:
			for i, left := range n.Lhs {
				assign(variableOf(info, left), i, n.Rhs...)
			}
		case *ast.ValueSpec:
			for i, name := range n.Names {
				assign(info.ObjectOf(name), i, n.Values...)
			}
		case *ast.ReturnStmt:
			for i := range function.Results().Len() {
				assign(function.Results().At(i), i, n.Results...)
			}
		case *ast.CallExpr:
			if called, ok := info.TypeOf(n.Fun).(*types.Signature); ok {
				for i := range called.Params().Len() {
					assign(called.Params().At(i), i, n.Args...)
				}
			}
		case *ast.CompositeLit:
			fields, isStruct := info.TypeOf(n).Underlying().(*types.Struct)
			for i, element := range n.Elts {
				if pair, keyed := element.(*ast.KeyValueExpr); keyed && isStruct {
					assign(variableOf(info, pair.Key), 0, pair.Value)
				} else if isStruct {
					assign(fields.Field(i), 0, element)
				}
			}
		}
		return true
	})
}

// variableOf returns the variable or field that an expression names, or nil.
func variableOf(info *types.Info, e ast.Expr) types.Object {
	switch e := e.(type) {
	case *ast.Ident:
		return info.ObjectOf(e)
	case *ast.SelectorExpr:
		return info.ObjectOf(e.Sel)
	}
	return nil
}

// A tracer follows a dataFlow backwards to its constants.
type tracer struct {
	flow    dataFlow
	seen    map[types.Object]bool
	found   func(text string, pos token.Pos)
	unknown func(ast.Expr)
}

func (t tracer) variable(v types.Object) {
	if t.seen[v] {
		return
	}
	t.seen[v] = true
	for _, value := range t.flow[v] {
		t.value(value)
	}
}

func (t tracer) value(v flowValue) {
	if c := v.info.Types[v.expr].Value; c != nil && c.Kind() == constant.String {
		t.found(constant.StringVal(c), v.expr.Pos())
		return
	}
	source := variableOf(v.info, v.expr)
	if call, ok := v.expr.(*ast.CallExpr); ok {
		if v.info.Types[call.Fun].IsType() || types.ExprString(call.Fun) == "cmp.Or" {
			for _, arg := range call.Args {
				t.value(flowValue{v.info, arg, 0})
			}
			return
		}
		source = v.info.TypeOf(call.Fun).Underlying().(*types.Signature).Results().At(v.result)
	}
	if source == nil || len(t.flow[source]) == 0 {
		t.unknown(v.expr)
		return
	}
	t.variable(source)
}

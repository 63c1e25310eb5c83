// SPDX-License-Identifier: Apache-2.0

package released

import (
	"bytes"
	"fmt"
	"go/constant"
	"go/format"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
)

// writer writes the lines of one package: each uses one thing as a program might.
type writer struct {
	of      *types.Package
	imports map[string]string // the name that each has in the file, by path
	lines   bytes.Buffer
	errors  []types.Type // those that implement error
}

func newWriter(of *types.Package) *writer {
	return &writer{of: of, imports: make(map[string]string)}
}

func (w *writer) line(format string, args ...any) { fmt.Fprintf(&w.lines, format+"\n", args...) }

// file returns what was written as a Go file.
func (w *writer) file(release string) ([]byte, error) {
	var b bytes.Buffer
	fmt.Fprintf(&b, "// SPDX-License-Identifier: Apache-2.0\n\n")
	fmt.Fprintf(&b, "// Code generated from %s by make baseline; DO NOT EDIT.\n\npackage released\n\nimport (\n", release)
	for _, importPath := range slices.Sorted(maps.Keys(w.imports)) {
		if name := w.imports[importPath]; name != path.Base(importPath) {
			fmt.Fprintf(&b, "%s ", name)
		}
		fmt.Fprintf(&b, "%q\n", importPath)
	}
	b.WriteString(")\n\n")
	b.Write(w.lines.Bytes())
	text, err := format.Source(b.Bytes())
	if err != nil {
		return nil, err
	}
	return format.Source(text) // if the first pass breaks a struct type into lines, only the second one breaks its function
}

// typeSwitch writes one with a case for each type of errors of all packages: two types
// that became one would be a duplicate there, as in the programs.
func (w *writer) typeSwitch() {
	w.line("func _(err error) {\nswitch err.(type) {")
	for _, t := range w.errors {
		w.line("case %s:", w.name(t))
	}
	w.line("}\n}")
}

// name writes a type as the file has it.
func (w *writer) name(t types.Type) string {
	return types.TypeString(t, w.qualifier)
}

// qualifier imports a package and returns its name in the file: two packages may have one.
func (w *writer) qualifier(p *types.Package) string {
	name, known := w.imports[p.Path()]
	if known {
		return name
	}
	taken := slices.Collect(maps.Values(w.imports))
	name = p.Name()
	for i := 2; slices.Contains(taken, name); i++ {
		name = fmt.Sprint(p.Name(), i)
	}
	w.imports[p.Path()] = name
	return name
}

// objects writes the lines of all exported names.
func (w *writer) objects() {
	w.qualifier(w.of)
	for _, name := range w.of.Scope().Names() {
		if object := w.of.Scope().Lookup(name); object.Exported() {
			w.object(object)
		}
	}
}

// object writes the lines of one exported name.
func (w *writer) object(object types.Object) {
	name := w.of.Name() + "." + object.Name()
	switch object := object.(type) {
	case *types.Const:
		w.constant(name, object)
	case *types.Var:
		if _, ok := object.Type().(*types.Signature); ok { // a function that has moved
			w.line("var _ %s = %s", w.name(object.Type()), name)
			return
		}
		w.line("var _ *%s = &%s", w.name(object.Type()), name)
	case *types.Func:
		signature := object.Signature()
		if parameters := signature.TypeParams(); parameters.Len() > 0 {
			w.generic(parameters, func(arguments string) {
				plain := types.NewSignatureType(nil, nil, nil, signature.Params(), signature.Results(), signature.Variadic())
				w.line("var _ %s = %s%s", w.name(plain), name, arguments)
			})
			return
		}
		w.line("var _ %s = %s", w.name(signature), name)
	case *types.TypeName:
		w.typeObject(name, object)
	}
}

// generic writes lines that hold for all types that the parameters allow: in a function
// with the same ones. It calls lines with them as arguments, "[K, V]".
func (w *writer) generic(parameters *types.TypeParamList, lines func(arguments string)) {
	var declared, names []string
	for p := range parameters.TypeParams() {
		declared = append(declared, p.Obj().Name()+" "+w.name(p.Constraint()))
		names = append(names, p.Obj().Name())
	}
	w.line("func _[%s]() {", strings.Join(declared, ", "))
	lines("[" + strings.Join(names, ", ") + "]")
	w.line("}")
}

// constant writes that a constant has its type, or still none, and, where it is a
// text that others store and compare, its value.
func (w *writer) constant(name string, c *types.Const) {
	basic, untyped := c.Type().(*types.Basic)
	if untyped && basic.Info()&types.IsUntyped != 0 {
		w.line("const _ own%s = %s", strings.TrimPrefix(basic.Name(), "untyped "), name)
	} else {
		w.line("const _ %s = %s", w.name(c.Type()), name)
	}
	if c.Val().Kind() == constant.String {
		w.line("var _ = map[bool]string{false: `another value`, %s == %s: `released`}", name, c.Val().ExactString())
	}
}

func (w *writer) typeObject(name string, object *types.TypeName) {
	t := types.Unalias(object.Type())
	if named, ok := t.(*types.Named); ok && named.TypeParams().Len() > 0 {
		w.generic(named.TypeParams(), func(arguments string) {
			var same []types.Type
			for p := range named.TypeParams().TypeParams() {
				same = append(same, p)
			}
			if t, err := types.Instantiate(nil, named, same, false); err == nil {
				w.typeName(name+arguments, t)
			}
		})
		return
	}
	w.typeName(name, t)
	if !object.IsAlias() {
		w.errorType(t)
	}
}

// typeName writes what can be done with a type: make it, take it apart, call it.
func (w *writer) typeName(name string, t types.Type) {
	switch under := t.Underlying().(type) {
	case *types.Struct:
		w.line("var _ %s", name)
		w.fields(name, t, under)
	case *types.Interface:
		if !under.IsMethodSet() { // only a parameter can have it
			w.line("func _[T %s]() {}", name)
			break
		}
		w.line("var _ %s = %s(nil)", w.name(under), name)
		if exported(under) {
			w.line("var _ %s = (%s)(nil)", name, w.name(under))
		}
	case *types.Basic:
		zero := "0"
		if under.Info()&types.IsString != 0 {
			zero = "``"
		}
		w.line("const _ %s = %s", name, zero)
	default:
		w.line("var _ = func(v %s) %s { return v }", name, w.name(under))
		w.line("var _ = func(v %s) %s { return v }", w.name(under), name)
	}
	if !types.IsInterface(t) {
		w.methods(name, t)
	}
}

// exported reports whether a program can implement an interface.
func exported(i *types.Interface) bool {
	for m := range i.Methods() {
		if !m.Exported() {
			return false
		}
	}
	return true
}

// fields writes that each exported field can be read, changed and set in a literal,
// and that those of embedded structs are the outer one's too.
func (w *writer) fields(name string, t types.Type, inner *types.Struct) {
	for field := range inner.Fields() {
		found, path, _ := types.LookupFieldOrMethod(t, true, field.Pkg(), field.Name())
		if found != field {
			continue // another one hides it
		}
		switch {
		case field.Exported() && len(path) == 1:
			w.line("var _ = func(v *%s) (*%s, %[1]s) { return &v.%[3]s, %[1]s{%[3]s: v.%[3]s} }", name, w.name(field.Type()), field.Name())
		case field.Exported():
			w.line("var _ = func(v *%s) *%s { return &v.%s }", name, w.name(field.Type()), field.Name())
		}
		if embedded, ok := field.Type().Underlying().(*types.Struct); ok && field.Embedded() {
			w.fields(name, t, embedded)
		}
	}
}

// methods writes the exported methods, those of embedded types included.
func (w *writer) methods(name string, t types.Type) {
	byValue := types.NewMethodSet(t)
	for selection := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		method := selection.Obj().(*types.Func)
		if !method.Exported() {
			continue
		}
		receiver := name
		if byValue.Lookup(method.Pkg(), method.Name()) == nil {
			receiver = "*" + name
		}
		signature := strings.TrimPrefix(w.name(method.Type()), "func")
		w.line("var _ = func(v %s) func%s { return v.%s }", receiver, signature, method.Name())
	}
}

// errorType remembers a type of errors, as a program names it in a case.
func (w *writer) errorType(t types.Type) {
	failure := types.Universe.Lookup("error").Type().Underlying().(*types.Interface)
	switch {
	case types.IsInterface(t):
	case types.Implements(t, failure):
		w.errors = append(w.errors, t)
	case types.Implements(types.NewPointer(t), failure):
		w.errors = append(w.errors, types.NewPointer(t))
	}
}

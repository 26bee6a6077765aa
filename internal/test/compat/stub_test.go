package compat

import (
	"bytes"
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const module = "github.com/tridentd/tridentd"

// stub renders the API of several packages as the declarations of one package without imports, in which engine.Handle
// is called Engine_Handle.
//
// apidiff compares a type member by member only within the package that it is given, and types of other packages by
// name. On the real packages it would therefore reject a type that moves behind an alias, and miss every change to an
// internal type that a signature exposes. In a stub, all reachable types belong to the one package:
//
//   - An exported name of a public package is exported, so it must keep its name.
//   - Any other type of this module is unexported, so it may move or be renamed, but must keep its exported members.
//   - A type of another module is opaque and has a method that identifies it, so that the stub does not change with
//     the version of Go or of a dependency.
type stub struct {
	packages map[string]*types.Package
	pending  []types.Object
	decls    map[string]string       // by name in the stub
	concrete map[string]*types.Named // by receiver in the stub
	sealing  map[string]bool         // the unexported methods of interfaces
}

// renderStub returns the stub of the packages, without a package clause and function bodies.
func renderStub(public []*types.Package) []byte {
	s := &stub{
		packages: map[string]*types.Package{}, decls: map[string]string{},
		concrete: map[string]*types.Named{}, sealing: map[string]bool{},
	}
	for _, p := range public {
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				s.refer(p.Scope().Lookup(name))
			}
		}
	}
	for len(s.pending) > 0 {
		obj := s.pending[0]
		s.pending = s.pending[1:]
		s.decls[stubName(obj)] = s.declare(obj)
	}
	for receiver, t := range s.concrete {
		for _, name := range slices.Sorted(maps.Keys(s.sealing)) {
			if r, ok := receiverOf(t, name, receiver); ok {
				s.decls[stubName(t.Obj())] += fmt.Sprintf("func (%s) %s()\n", r, name)
			}
		}
	}
	var out bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(s.decls)) {
		out.WriteString(s.decls[name])
	}
	return out.Bytes()
}

func isOurs(path string) bool { return strings.HasPrefix(path, module+"/") }

func isPublic(path string) bool { return isOurs(path) && !strings.Contains(path+"/", "/internal/") }

var punctuation = regexp.MustCompile(`\W`)

func stubName(obj types.Object) string {
	path := obj.Pkg().Path()
	name := punctuation.ReplaceAllString(strings.TrimPrefix(path, module+"/"), "_") + "_" + obj.Name()
	switch {
	case !isOurs(path):
		return "x_" + name
	case isPublic(path) && obj.Exported():
		return strings.ToUpper(name[:1]) + name[1:]
	}
	return name
}

// refer returns the object's name in the stub, and sees to it that it is declared.
func (s *stub) refer(obj types.Object) string {
	name := stubName(obj)
	if _, known := s.decls[name]; !known {
		s.decls[name] = ""
		s.pending = append(s.pending, obj)
	}
	return name
}

var (
	qualified = regexp.MustCompile("\x00([^\x00]+)\x00\\.(\\w+)")
	generated = regexp.MustCompile(`#rv\d+`) // the names that the compiler gives to some unnamed results
)

// text returns the type as the stub spells it.
func (s *stub) text(t types.Type) string {
	marked := types.TypeString(t, func(p *types.Package) string {
		s.packages[p.Path()] = p
		return "\x00" + p.Path() + "\x00"
	})
	return qualified.ReplaceAllStringFunc(generated.ReplaceAllString(marked, "_"), func(name string) string {
		m := qualified.FindStringSubmatch(name)
		return s.refer(s.packages[m[1]].Scope().Lookup(m[2]))
	})
}

func (s *stub) signature(t types.Type) string { return strings.TrimPrefix(s.text(t), "func") }

// typeParams returns the list as it is declared, "[K comparable, V any]", and as it is used, "[K, V]".
func (s *stub) typeParams(list *types.TypeParamList) (declared, used string) {
	if list.Len() == 0 {
		return "", ""
	}
	var pairs, names []string
	for p := range list.TypeParams() {
		pairs, names = append(pairs, p.String()+" "+s.text(p.Constraint())), append(names, p.String())
	}
	return "[" + strings.Join(pairs, ", ") + "]", "[" + strings.Join(names, ", ") + "]"
}

func (s *stub) declare(obj types.Object) string {
	name := stubName(obj)
	switch obj := obj.(type) {
	case *types.Const:
		value := obj.Val().ExactString()
		if obj.Val().Kind() == constant.Float {
			f, _ := constant.Float64Val(obj.Val())
			value = fmt.Sprintf("%x", f)
		}
		if basic, ok := obj.Type().(*types.Basic); !ok || basic.Info()&types.IsUntyped == 0 {
			name += " " + s.text(obj.Type())
		}
		return fmt.Sprintf("const %s = %s\n", name, value)
	case *types.Var:
		return fmt.Sprintf("var %s %s\n", name, s.text(obj.Type()))
	case *types.Func:
		decl := fmt.Sprintf("func %s%s\n", name, s.signature(obj.Type()))
		// apidiff compares the type parameters of types, but not those of functions.
		if params, _ := s.typeParams(obj.Signature().TypeParams()); params != "" {
			decl += fmt.Sprintf("type %s_typeParams%s struct{}\n", name, params)
		}
		return decl
	}
	if alias, ok := obj.Type().(*types.Alias); ok {
		params, _ := s.typeParams(alias.TypeParams())
		return fmt.Sprintf("type %s%s = %s\n", name, params, s.text(alias.Rhs()))
	}
	return s.declareNamed(name, obj.Type().(*types.Named))
}

func (s *stub) declareNamed(name string, t *types.Named) string {
	params, args := s.typeParams(t.TypeParams())
	head, receiver := "type "+name+params+" ", name+args
	iface, isInterface := t.Underlying().(*types.Interface)
	switch {
	case isInterface && !iface.IsMethodSet():
		// apidiff does not compare type sets, but it compares the values of constants.
		terms := s.text(iface)
		return fmt.Sprintf("%s%s\nconst TypeSet_%s = %q\n", head, terms, name, terms)
	case !isOurs(t.Obj().Pkg().Path()):
		underlying := "struct{}"
		if basic, ok := t.Underlying().(*types.Basic); ok {
			underlying = basic.Name()
		} else if !types.Comparable(t) {
			underlying = "[]struct{}"
		}
		return fmt.Sprintf("%s%s\nfunc (%s) Is_%s()\n", head, underlying, receiver, name)
	case isInterface:
		decl := head + "interface {\n"
		for m := range iface.Methods() {
			if m.Exported() {
				decl += "\t" + m.Name() + s.signature(m.Type()) + "\n"
			} else {
				s.sealing[m.Name()] = true
				decl += "\t" + m.Name() + "()\n"
			}
		}
		return decl + "}\n"
	}
	s.concrete[receiver] = t
	if fields, ok := t.Underlying().(*types.Struct); ok {
		direct, promoted := s.fields(t, fields)
		if promoted != "" {
			direct += "\tpromoted_" + receiver + "\n"
			promoted = fmt.Sprintf("type promoted_%s%s struct {\n%s}\n", name, params, promoted)
		}
		return head + "struct {\n" + direct + "}\n" + promoted + s.methods(t, receiver)
	}
	return head + s.text(t.Underlying()) + "\n" + s.methods(t, receiver)
}

// fields returns the exported fields of a struct: its own, and those promoted from embedded structs.
func (s *stub) fields(t *types.Named, st *types.Struct) (direct, promoted string) {
	for _, name := range slices.Sorted(maps.Keys(fieldNames(st, map[string]bool{}))) {
		obj, path, _ := types.LookupFieldOrMethod(t, true, nil, name)
		if f, ok := obj.(*types.Var); ok && len(path) == 1 {
			direct += "\t" + name + " " + s.text(f.Type()) + "\n"
		} else if ok {
			promoted += "\t" + name + " " + s.text(f.Type()) + "\n"
		}
	}
	if slices.ContainsFunc(slices.Collect(st.Fields()), func(f *types.Var) bool {
		return !f.Exported() && !types.Comparable(f.Type())
	}) {
		direct += "\t_ []struct{}\n"
	}
	return direct, promoted
}

// fieldNames adds the names of all fields, those of embedded structs included, to the set.
func fieldNames(st *types.Struct, names map[string]bool) map[string]bool {
	for f := range st.Fields() {
		seen, t := names[f.Name()], f.Type()
		names[f.Name()] = true
		if p, ok := t.(*types.Pointer); ok {
			t = p.Elem()
		}
		if inner, ok := t.Underlying().(*types.Struct); ok && f.Embedded() && !seen {
			fieldNames(inner, names)
		}
	}
	return names
}

// methods declares the exported methods of a type, the promoted ones included.
func (s *stub) methods(t *types.Named, receiver string) (decls string) {
	self := types.Type(t)
	if t.TypeParams().Len() > 0 { // so that the signatures use the type's own names for its parameters
		var args []types.Type
		for p := range t.TypeParams().TypeParams() {
			args = append(args, p)
		}
		self, _ = types.Instantiate(nil, t, args, false) // without validation there is no error
	}
	for m := range types.NewMethodSet(types.NewPointer(self)).Methods() {
		if name := m.Obj().Name(); token.IsExported(name) {
			r, _ := receiverOf(t, name, receiver)
			decls += fmt.Sprintf("func (%s) %s%s\n", r, name, s.signature(m.Type()))
		}
	}
	return decls
}

// receiverOf returns the receiver, with a star if only a pointer has the method; ok is false if neither has it.
func receiverOf(t *types.Named, method, receiver string) (_ string, ok bool) {
	if types.NewMethodSet(t).Lookup(t.Obj().Pkg(), method) != nil {
		return receiver, true
	}
	return "*" + receiver, types.NewMethodSet(types.NewPointer(t)).Lookup(t.Obj().Pkg(), method) != nil
}

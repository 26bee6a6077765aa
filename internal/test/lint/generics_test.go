package lint

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

// genericReach follows types through their fields and methods, exported or not, as the compiler does when it imports
// them. It finds the generic types of libraries, whose methods the importing package would compile again.
type genericReach struct {
	seen  map[string]bool
	paths []string // to each type found
}

func (r *genericReach) visit(t types.Type, path string) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		r.visitNamed(t, path)
	case *types.Map:
		r.visit(t.Key(), path)
		r.visit(t.Elem(), path)
	case interface{ Elem() types.Type }:
		r.visit(t.Elem(), path)
	case *types.Struct:
		for f := range t.Fields() {
			r.visit(f.Type(), path+"."+f.Name())
		}
	case *types.Interface:
		for m := range t.Methods() {
			r.visit(m.Type(), path+"."+m.Name())
		}
	case *types.Signature:
		for _, v := range slices.AppendSeq(slices.Collect(t.Params().Variables()), t.Results().Variables()) {
			r.visit(v.Type(), path)
		}
	}
}

func (r *genericReach) visitNamed(t *types.Named, path string) {
	if t.Obj().Pkg() == nil || r.seen[t.String()] {
		return
	}
	r.seen[t.String()] = true
	if isLibrary(t.Obj().Pkg().Path()) && t.TypeArgs().Len() > 0 && t.NumMethods() > 0 {
		r.paths = append(r.paths, path)
		return
	}
	for arg := range t.TypeArgs().Types() {
		r.visit(arg, path)
	}
	r.visit(t.Underlying(), path)
	for m := range t.Methods() {
		r.visit(m.Type(), path+"."+m.Name())
	}
}

// libraryGenerics returns the paths from the exported declarations of a package to generic types of libraries.
func libraryGenerics(t *testing.T, path string) []string {
	t.Helper()
	tr := loadTree(t)
	open := func(path string) (io.ReadCloser, error) { return os.Open(tr.all[path].Export) }
	p, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(path)
	if err != nil {
		t.Fatal(err)
	}
	r := genericReach{seen: map[string]bool{}}
	for _, name := range p.Scope().Names() {
		if o := p.Scope().Lookup(name); o.Exported() {
			r.visit(o.Type(), name)
		}
	}
	return r.paths
}

// Much of the module imports package pebblestate. pebblestate/hidden.go explains the rule.
func TestTheStoreHidesPebblesGenericTypes(t *testing.T) {
	if paths := libraryGenerics(t, module+"/pebblestate"); len(paths) > 0 {
		t.Errorf("each importer of pebblestate compiles the generic types at\n%s", strings.Join(paths, "\n"))
	}
	if len(libraryGenerics(t, pebble+"/v2")) == 0 {
		t.Error("no generic type was found in Pebble itself")
	}
}

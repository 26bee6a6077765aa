package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
)

// disclaimer matches a doc comment that tells users to stay away from a declaration.
var disclaimer = regexp.MustCompile(`Deprecated:|(module's|tridentd's) own (use|packages)|not part of the supported API`)

// onlyListed is the sentence with which an alias of a large internal type limits what users may rely on.
var onlyListed = regexp.MustCompile(`Only the members listed t?here are supported`)

// exposures checks that a package exports only what users call, and can be used from its documentation, which does not
// show internal packages. No exported declaration has a disclaimer. One may mention an internal type only if it is an
// alias or a function type whose comment names every exported field and method of that type, or matches onlyListed.
type exposures struct {
	root     fs.FS
	fset     *token.FileSet
	findings []string
}

func (e *exposures) parse(dir string) (files []*ast.File) {
	names, _ := fs.Glob(e.root, dir+"/*.go") // the pattern is valid
	for _, name := range slices.DeleteFunc(names, func(n string) bool { return strings.HasSuffix(n, "_test.go") }) {
		src, err := fs.ReadFile(e.root, name)
		var f *ast.File
		if err == nil {
			f, err = parser.ParseFile(e.fset, name, src, parser.ParseComments|parser.SkipObjectResolution)
		}
		if err != nil {
			e.findings = append(e.findings, err.Error())
			continue
		}
		files = append(files, f)
	}
	return files
}

func (e *exposures) checkPackage(dir string) {
	for _, f := range e.parse(dir) {
		internal := map[string]string{} // directories by package name
		for _, spec := range f.Imports {
			full, _ := strconv.Unquote(spec.Path.Value)
			if rel, ours := strings.CutPrefix(full, module+"/"); ours && strings.Contains("/"+rel, "/internal/") {
				name := path.Base(rel)
				if spec.Name != nil {
					name = spec.Name.Name
				}
				internal[name] = rel
			}
		}
		for _, decl := range f.Decls {
			switch d := decl.(type) {
			case *ast.FuncDecl:
				if d.Name.IsExported() && (d.Recv == nil || ast.IsExported(receiverOf(d))) {
					e.check(internal, d.Name, d.Doc.Text(), d.Type, false)
				}
			case *ast.GenDecl:
				e.checkSpecs(internal, d)
			}
		}
	}
}

func (e *exposures) checkSpecs(internal map[string]string, d *ast.GenDecl) {
	for _, spec := range d.Specs {
		switch s := spec.(type) {
		case *ast.TypeSpec:
			_, isFunc := s.Type.(*ast.FuncType)
			if s.Name.IsExported() {
				e.check(internal, s.Name, d.Doc.Text()+s.Doc.Text(), s.Type, s.Assign.IsValid() || isFunc)
			}
		case *ast.ValueSpec:
			if s.Names[0].IsExported() {
				e.check(internal, s.Names[0], d.Doc.Text()+s.Doc.Text(), s.Type, false)
			}
		}
	}
}

func (e *exposures) check(internal map[string]string, name *ast.Ident, doc string, typ ast.Expr, mayList bool) {
	report := func(format string, args ...any) {
		at := fmt.Sprintf("%s: %s ", e.fset.Position(name.Pos()), name)
		e.findings = append(e.findings, at+fmt.Sprintf(format, args...))
	}
	refuseDisclaimer := func(doc string) {
		if found := disclaimer.FindString(oneLine(doc)); found != "" {
			report("says %q: delete it, or move it to an internal package", found)
		}
	}
	refuseDisclaimer(doc)
	if typ == nil || mayList && onlyListed.MatchString(oneLine(doc)) {
		return
	}
	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StructType:
			for _, f := range n.Fields.List {
				visible := len(f.Names) == 0 || slices.ContainsFunc(f.Names, (*ast.Ident).IsExported)
				if visible {
					refuseDisclaimer(f.Doc.Text() + f.Comment.Text())
					ast.Inspect(f.Type, visit)
				}
			}
			return false
		case *ast.InterfaceType:
			for _, m := range n.Methods.List {
				if len(m.Names) == 0 || m.Names[0].IsExported() {
					refuseDisclaimer(m.Doc.Text() + m.Comment.Text())
					ast.Inspect(m.Type, visit)
				}
			}
			return false
		case *ast.SelectorExpr:
			pkg, _ := n.X.(*ast.Ident)
			if pkg == nil || internal[pkg.Name] == "" {
				break
			}
			if !mayList {
				report("exposes %s.%s: use a documented alias, or see package unexported", pkg, n.Sel)
				break
			}
			for _, member := range e.members(internal[pkg.Name], n.Sel.Name) {
				if !regexp.MustCompile(`\b` + member + `\b`).MatchString(doc) {
					report("does not document the member %s of %s.%s", member, pkg, n.Sel)
				}
			}
		}
		return true
	}
	ast.Inspect(typ, visit)
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// members lists the exported fields and methods of a type. A struct embedded from its own package is expanded.
func (e *exposures) members(dir, typ string) (names []string) {
	for _, f := range e.parse(dir) {
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil && receiverOf(n) == typ {
					names = append(names, n.Name.Name)
				}
			case *ast.TypeSpec:
				if n.Name.Name == typ {
					names = append(names, e.declaredIn(dir, n.Type)...)
				}
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !ast.IsExported(name) })
}

func (e *exposures) declaredIn(dir string, typ ast.Expr) (names []string) {
	var fields []*ast.Field
	switch t := typ.(type) {
	case *ast.StructType:
		fields = t.Fields.List
	case *ast.InterfaceType:
		fields = t.Methods.List
	}
	for _, f := range fields {
		if local, ok := f.Type.(*ast.Ident); ok && len(f.Names) == 0 {
			names = append(names, e.members(dir, local.Name)...)
		} else if len(f.Names) == 0 {
			names = append(names, baseName(f.Type))
		}
		for _, n := range f.Names {
			names = append(names, n.Name)
		}
	}
	return names
}

func receiverOf(d *ast.FuncDecl) string { return baseName(d.Recv.List[0].Type) }

// baseName returns the name of a type without package, pointer and type arguments.
func baseName(typ ast.Expr) string {
	for n := range ast.Preorder(typ) {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			return n.Sel.Name
		case *ast.Ident:
			return n.Name
		}
	}
	return ""
}

func TestSupportedPackagesCanBeUsedFromTheirDocs(t *testing.T) {
	e := exposures{root: os.DirFS("../../.."), fset: token.NewFileSet()}
	page, err := fs.ReadFile(e.root, "docs/reference/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	var dirs []string
	for _, row := range regexp.MustCompile(`(?m)^\| (.*) \| supported \|`).FindAllSubmatch(page, -1) {
		dirs = append(dirs, strings.Split(strings.ReplaceAll(string(row[1]), "`", ""), ", ")...)
	}
	if !slices.Contains(dirs, "engine") {
		t.Fatalf("the supported packages are %q", dirs)
	}
	for _, dir := range dirs {
		e.checkPackage(dir)
	}
	for _, f := range e.findings {
		t.Error(f)
	}
}

func TestWhichDeclarationsExposeInternalTypes(t *testing.T) {
	for decl, exposes := range map[string]bool{
		"func F() *q.T":                   true,
		"func f() *q.T":                   false,
		"// Deprecated: no.\nconst C = 1": true,
		"// It is for this module's\n// own use.\nfunc F()":            true,
		"type S struct{\nA int // not part of the supported API\n}":    true,
		"// Only the members listed here are supported.\ntype T = q.T": false,
		"// Only the members listed here are supported.\nfunc F() q.T": true,
		"type S struct{ A []q.T }":                                     true,
		"type S struct{ a q.T }":                                       false,
		"type I interface{ M(q.T) }":                                   true,
		"// It has A.\ntype T = q.T":                                   true,
		"// It has A and M.\ntype T = q.T":                             false,
	} {
		e := exposures{fset: token.NewFileSet(), root: fstest.MapFS{
			"p/p.go":          {Data: []byte("package p\nimport \"" + module + "/internal/q\"\n" + decl)},
			"internal/q/q.go": {Data: []byte("package q\ntype T struct{ A, b int }\nfunc (*T) M() {}")},
		}}
		e.checkPackage("p")
		if (len(e.findings) > 0) != exposes {
			t.Errorf("%s: %q", decl, e.findings)
		}
	}
}

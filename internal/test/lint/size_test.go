package lint

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"testing"
)

const maxLines = 6000

// A package that outgrows the limit has more than one job. Its tests do not count.
func TestInternalPackagesStaySmall(t *testing.T) {
	lines := map[string]int{}
	for _, p := range loadTree(t).ours {
		if !within(p.name(), "internal") {
			continue
		}
		for _, file := range p.GoFiles {
			src, err := os.ReadFile(filepath.Join(p.Dir, file))
			if err != nil {
				t.Fatal(err)
			}
			lines[p.name()] += bytes.Count(src, []byte("\n"))
		}
		if n := lines[p.name()]; n > maxLines {
			t.Errorf("%s has %d lines, the limit is %d", p.name(), n, maxLines)
		}
	}
}

const maxFields, maxMethods = 20, 40

// The supervisor and the executor are compositions of small types. One that outgrows these limits has more than one job.
func TestRuntimeTypesStaySmall(t *testing.T) {
	for _, name := range []string{"compute", "deliver", "exec", "remote", "run"} {
		p := loadTree(t).all[module+"/internal/runtime/"+name]
		fields, methods := map[string]int{}, map[string]int{}
		for _, file := range p.GoFiles {
			f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, file), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(f) {
				switch n := n.(type) {
				case *ast.TypeSpec:
					if s, ok := n.Type.(*ast.StructType); ok {
						fields[n.Name.Name] = s.Fields.NumFields()
					}
				case *ast.FuncDecl:
					if n.Recv != nil {
						methods[typeName(n.Recv.List[0].Type)]++
					}
				}
			}
		}
		if len(fields) == 0 || len(methods) == 0 {
			t.Errorf("%s: found %d structs and %d types with methods", name, len(fields), len(methods))
		}
		for typ, n := range fields {
			if n > maxFields {
				t.Errorf("%s.%s has %d fields, the limit is %d", name, typ, n, maxFields)
			}
		}
		for typ, n := range methods {
			if n > maxMethods {
				t.Errorf("%s.%s has %d methods, the limit is %d", name, typ, n, maxMethods)
			}
		}
	}
}

// typeName returns T for the receivers T, *T and *T[P].
func typeName(receiver ast.Expr) string {
	for n := range ast.Preorder(receiver) {
		if id, ok := n.(*ast.Ident); ok {
			return id.Name
		}
	}
	return ""
}

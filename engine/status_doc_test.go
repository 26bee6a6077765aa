package engine

import (
	"go/ast"
	"go/parser"
	"go/token"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestStatusTypesDocumentEveryMember(t *testing.T) {
	t.Parallel()
	types := map[string]reflect.Type{}
	for _, v := range []any{
		Status{},
		Sole,
		InFlight{},
		PartitionStatus{},
		SinkStatus{},
		MirrorStatus{},
		MirrorFailures{},
		LedgerStatus{},
		SavepointStatus{},
		Metrics{},
		Rejections{},
		OpenWindows{},
		FailedView{},
		SlowWork{},
		DatabaseStatus{},
		PartitionTime{},
		SourceTime{},
		Stall{},
	} {
		types[reflect.TypeOf(v).Name()] = reflect.TypeOf(v)
	}
	file, err := parser.ParseFile(token.NewFileSet(), "status.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	listed := regexp.MustCompile(`(?m)^\t(\w+(?:\(| +\S+))`)
	for _, decl := range file.Decls {
		d, ok := decl.(*ast.GenDecl)
		if !ok || d.Tok != token.TYPE {
			continue
		}
		name := d.Specs[0].(*ast.TypeSpec).Name.Name
		var got []string
		for _, m := range listed.FindAllStringSubmatch(d.Doc.Text(), -1) {
			got = append(got, strings.Join(strings.Fields(m[1]), " "))
		}
		slices.Sort(got)
		if want := members(types[name]); !slices.Equal(got, want) {
			t.Errorf("the comment of %s lists\n%q, want\n%q", name, got, want)
		}
		delete(types, name)
	}
	for name := range types {
		t.Errorf("status.go does not declare %s", name)
	}
}

// members lists a type's own exported fields as "Name type" and its own methods as "Name(", sorted.
func members(t reflect.Type) []string {
	var all []string
	promoted := map[string]bool{}
	if t.Kind() == reflect.Struct {
		for f := range t.Fields() {
			if f.Anonymous && f.Name == "Findings" { // it has no alias, so Status lists its fields
				all = append(all, members(f.Type)...)
			} else if f.IsExported() {
				all = append(all, f.Name+" "+strings.NewReplacer("run.", "", "notice.", "", "exec.", "", "watermark.", "").Replace(f.Type.String()))
			}
			if f.Anonymous {
				for m := range reflect.PointerTo(f.Type).Methods() {
					promoted[m.Name] = true
				}
			}
		}
	}
	for m := range reflect.PointerTo(t).Methods() {
		if !promoted[m.Name] {
			all = append(all, m.Name+"(")
		}
	}
	slices.Sort(all)
	return all
}

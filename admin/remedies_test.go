package admin_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/engine"
)

// advised returns the values that the literals in a file of package cmdline have for a key.
func advised(t *testing.T, file, key string) (all []string) {
	t.Helper()
	source, err := parser.ParseFile(token.NewFileSet(), "../internal/base/cmdline/"+file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(source) {
		if pair, ok := n.(*ast.KeyValueExpr); ok && pair.Key.(*ast.Ident).Name == key {
			text, err := strconv.Unquote(pair.Value.(*ast.BasicLit).Value)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, text)
		}
	}
	if len(all) == 0 {
		t.Fatalf("%s has no %s", file, key)
	}
	return all
}

func TestRemediesNameFieldsThatExist(t *testing.T) {
	types := map[string]reflect.Type{}
	for _, v := range []any{
		engine.Options{},
		admin.Target{},
		admin.MigrateOptions{},
		admin.VerifyOptions{},
		admin.SavepointOptions{},
		admin.RestoreOptions{},
		admin.ResetOptions{},
		admin.ResetSinksOptions{},
		admin.KeepOptions{},
		admin.HandlerOptions{},
	} {
		types[reflect.TypeOf(v).Name()] = reflect.TypeOf(v)
	}
	for _, field := range advised(t, "flag.go", "field") {
		typ, name, _ := strings.Cut(field, ".")
		if _, ok := types[typ].FieldByName(name); !ok {
			t.Errorf("%s does not exist", field)
		}
	}
}

package sqlexpr

import (
	"fmt"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// The name of a built-in type is always bound as that type. This file finds the places where PostgreSQL differs, because
// a declared type has the same name.

// MisreadType returns the mistake if the name of a type, or one in its declaration, means another type in PostgreSQL.
func (b *Binder) MisreadType(n *ast.TypeName) *parse.Error {
	mistake := func(hint, format string, args ...any) *parse.Error {
		return &parse.Error{Code: pgerror.FeatureNotSupported, Offset: int(n.Location), Msg: fmt.Sprintf(format, args...), Hint: hint}
	}
	const confused = "the composite type %s cannot be distinguished from the built-in type of that name"
	if full, declared := b.FindType(n.Names); declared != nil {
		if declared.Fields != nil && declared.Type.IsExtension() {
			return mistake("rename it", confused, full)
		}
		return declared.Misread
	}
	name := unqualified(n.Names)
	t, builtIn := sqltype.BuiltIn(name)
	if !builtIn {
		return nil
	}
	if schema := b.schemaHiding(n); schema != "" {
		own := parse.Identifier(schema) + "." + name
		return mistake("write "+own+", or pg_catalog."+name+" if the built-in one is meant",
			"%s means the declared type %s, which must be written with its schema", name, own)
	}
	if b.composite(t) != nil { // the names of both types lack a schema
		return mistake("write public."+name+" if that is meant, and otherwise rename it", confused, "public."+name)
	}
	return nil
}

// schemaHiding returns a schema that is searched before pg_catalog and has a type of the given name, or "".
func (b *Binder) schemaHiding(n *ast.TypeName) string {
	if len(n.Names) > 1 {
		return ""
	}
	for _, schema := range slices.Concat(b.SearchPath, b.callerPath()) {
		declared := b.Types[relname.Name{Schema: schema, Name: unqualified(n.Names)}]
		if declared != nil && b.precedesCatalog(schema) && !b.predates(int(n.Location), declared.At) {
			return schema
		}
	}
	return ""
}

// checkTypeName reports a MisreadType in a query. A declaration keeps the mistake for the queries that use it.
func (b *Binder) checkTypeName(n *ast.TypeName) {
	if !b.InQuery && !b.AdHoc {
		return
	}
	b.ReportMisread(b.MisreadType(n), int(n.Location))
}

// ReportMisread reports the use of a declaration in which a name means something else in PostgreSQL. m may be nil.
func (b *Binder) ReportMisread(m *parse.Error, at int) {
	if m != nil {
		b.Errorf(m.Code, at, m.Hint, "%s", m.Msg)
	}
}

// checkSignatureType is checkTypeName for a parameter or a result, whose type was resolved by CREATE FUNCTION.
func (b *Binder) checkSignatureType(in *invocation, n *ast.TypeName) {
	if !b.InQuery && !b.AdHoc {
		return
	}
	declaring := &Binder{Types: b.Types, SearchPath: in.SearchPath}
	b.ReportMisread(declaring.MisreadType(n), int(n.Location))
}

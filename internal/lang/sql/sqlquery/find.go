package sqlquery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// Find returns the relation that a name refers to, or nil. A name without a schema is looked up in the schemas of
// searchPath, in order. A nil searchPath is just public.
func Find(catalog []*Relation, searchPath []string, v *ast.RangeVar) *Relation {
	if v.Schemaname != "" || searchPath == nil {
		searchPath = []string{v.Schemaname}
	}
	for _, schema := range searchPath {
		if r := withName(catalog, relname.Name{Schema: schema, Name: v.Relname}.String()); r != nil {
			return r
		}
	}
	return nil
}

func withName(catalog []*Relation, name string) *Relation {
	if i := slices.IndexFunc(catalog, func(r *Relation) bool { return r.Name == name }); i >= 0 {
		return catalog[i]
	}
	return nil
}

// Written returns a name as a statement has it, for messages.
func Written(v *ast.RangeVar) string {
	name := v.Relname
	if strings.Contains(name, ".") {
		name = relname.Quote(name)
	}
	if v.Schemaname == "" {
		return name
	}
	return v.Schemaname + "." + name
}

// Spelling returns how a query names the table or the view with a state name.
func Spelling(name string) string {
	n, _ := relname.Parse(name)
	if n.Schema == relname.Public {
		return parse.Identifier(n.Name)
	}
	return parse.Identifier(n.Schema) + "." + parse.Identifier(n.Name)
}

// lookUp returns the relation that a name in FROM refers to, or nil.
func (b *binder) lookUp(v *ast.RangeVar) *Relation {
	if len(b.SearchPath) > 1 && b.defining != nil {
		// A view is bound again for each reader. A relation that is declared after it must not take the place of the
		// one that it has found.
		earlier := slices.DeleteFunc(slices.Clone(b.catalog), func(r *Relation) bool { return r.At >= b.defining.At })
		if r := Find(earlier, b.SearchPath, v); r != nil {
			return r
		}
	}
	r := Find(b.catalog, b.SearchPath, v)
	searchesPublic := b.SearchPath == nil || slices.Contains(b.SearchPath, relname.Public)
	inPublic := v.Schemaname == relname.Public || v.Schemaname == "" && searchesPublic
	if r == nil && b.outermost.AdHoc != nil && inPublic {
		return withName(b.catalog, v.Relname) // a state of the engine or of an operator, such as _rejected
	}
	return r
}

// spellRelation writes the name of a relation as a statement must.
func spellRelation(name string) string {
	parts := relname.Split(name)
	for i, part := range parts {
		parts[i] = parse.Identifier(part)
	}
	return strings.Join(parts, ".")
}

// noRelation reports a name that refers to nothing. known are the names of the visible WITH queries.
func (b *binder) noRelation(v *ast.RangeVar, known []string) {
	var hint string
	for _, r := range b.catalog {
		known = append(known, r.Name)
		if n, _ := relname.Parse(r.Name); n.Name == v.Relname && hint == "" {
			hint = "it is in the schema " + n.Schema
		}
	}
	hint = cmp.Or(hint, sqlexpr.SuggestSpelled(Written(v), known, spellRelation),
		"declare it earlier in this file; `tridentd init --sql` writes the CREATE TABLE for a database, a topic or a file")
	cause := RelationError{Name: relname.Name{Schema: v.Schemaname, Name: v.Relname}.String(), Missing: true}
	b.ErrorOf(pgerror.UndefinedTable, cause, int(v.Location), hint, "there is no table or view %s", Written(v))
}

// schemaOf returns the schema with which a query may qualify a relation in FROM. It is empty for one with an alias.
func schemaOf(r *Relation, v *ast.RangeVar) string {
	if r == nil || v.Alias != nil {
		return ""
	}
	if n, _ := relname.Parse(r.Name); n.Name == v.Relname {
		return n.Schema
	}
	return relname.Public
}

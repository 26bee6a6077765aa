package sqlfile

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

const searchPath = "search_path"

// setSearchPath applies SET search_path.
func (r *reader) setSearchPath(s *ast.VariableSetStmt) { r.binder.SearchPath = searchPathOf(s) }

// searchPathOf returns the path that a SET gives.
func searchPathOf(s *ast.VariableSetStmt) []string {
	var schemas []string
	for _, n := range s.Args {
		schemas = append(schemas, n.GetAConst().GetSval().GetSval())
	}
	return pathOfSchemas(schemas)
}

// pathOfSchemas returns a search path. The schema public always stays in it. It lists pg_catalog only if that is not the
// first schema.
func pathOfSchemas(schemas []string) (path []string) {
	for _, schema := range schemas {
		isImplied := schema == "pg_catalog" && path == nil
		if !isImplied && !slices.Contains([]string{"", "$user", "pg_temp"}, schema) {
			path = append(path, schema)
		}
	}
	if path != nil && !slices.Contains(path, relname.Public) {
		path = append(path, relname.Public)
	}
	return path
}

// inSchema calls each for the statements inside a CREATE SCHEMA, with that schema first in the search path.
func (r *reader) inSchema(s *ast.CreateSchemaStmt, each func(*ast.Node)) {
	path := r.binder.SearchPath
	r.binder.SearchPath = slices.Concat([]string{cmp.Or(s.Schemaname, s.Authrole.GetRolename())}, path, []string{relname.Public})
	for _, n := range s.SchemaElts {
		each(n)
	}
	r.binder.SearchPath = path
}

// newName returns the name of something that a statement creates. schema may be empty.
func (r *reader) newName(schema, name string) relname.Name {
	switch {
	case schema != "":
	case r.binder.SearchPath != nil:
		schema = r.binder.SearchPath[0]
	default:
		schema = relname.Public
	}
	return relname.Name{Schema: schema, Name: name}
}

// stateName returns the name of a relation that a statement creates.
func (r *reader) stateName(v *ast.RangeVar) string {
	return r.newName(v.Schemaname, v.Relname).String()
}

// newRelation returns a relation that has only its name.
func (r *reader) newRelation(v *ast.RangeVar) *sqlquery.Relation {
	rel := &sqlquery.Relation{Name: r.stateName(v), At: int(v.Location), SearchPath: r.binder.SearchPath}
	if v.Schemaname == "pg_catalog" || v.Schemaname == "information_schema" {
		r.errorf(rel.At, "use another schema", "the schema %s is reserved", v.Schemaname)
	}
	return rel
}

// find returns the relation that a name refers to among those that are declared so far, or nil.
func (r *reader) find(v *ast.RangeVar) *sqlquery.Relation {
	return sqlquery.Find(r.catalog, r.binder.SearchPath, v)
}

// findTable is find for tables.
func (r *reader) findTable(v *ast.RangeVar) *Table { return r.tableOf[r.find(v)] }

package sqlfile

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// Index is an index on a materialized view.
type Index struct {
	Name    relname.Name // in the schema of the view
	At      int
	View    *Query
	Columns []sqlquery.OrderColumn
}

// createIndex reads a CREATE INDEX that is not on a table.
func (r *reader) createIndex(s *ast.IndexStmt, at int) {
	rel, written := r.find(s.Relation), sqlquery.Written(s.Relation)
	view := slices.IndexFunc(r.Views, func(q *Query) bool { return rel != nil && q.Name == rel.Name })
	switch {
	case view >= 0:
		r.indexView(s, r.Views[view], at)
	case rel == nil && !r.isDump && !r.incomplete:
		r.errorf(int(s.Relation.Location), "declare it before its index", "there is no materialized view %s", written)
	case rel != nil && rel.Select != nil && rel.Unreadable == "":
		r.errorf(int(s.Relation.Location), "write CREATE MATERIALIZED VIEW "+written,
			"%s stores no rows, so it cannot have an index", written)
	default:
		r.Skipped[skippedIndexes]++
	}
}

func (r *reader) indexView(s *ast.IndexStmt, view *Query, at int) {
	if view.Bound == nil {
		return
	}
	x := &Index{At: at, View: view}
	x.Name, _ = relname.Parse(view.Name)
	words := []string{x.Name.Name}
	for _, n := range s.IndexParams {
		words = append(words, n.GetIndexElem().Name)
	}
	x.Name.Name = s.Idxname
	if x.Name.Name == "" {
		x.Name = r.unusedIndexName(x.Name.Schema, strings.Join(words, "_")+"_idx")
	}
	if what := r.unsupportedIndex(s); what != "" {
		line, _ := r.Position(at)
		r.warnf("the index in line %d is left out, because it %s; queries read %s without it", line, what, view.Name)
		return
	}
	columns := &sqlquery.Relation{Name: view.Name, Columns: view.Bound.Columns}
	for _, n := range s.IndexParams {
		e := n.GetIndexElem()
		c := sqlquery.OrderColumn{Position: r.column(columns, e.Name, at), Descending: e.Ordering == ast.SortByDir_SORTBY_DESC}
		if c.Position < 0 {
			return
		}
		column := columns.Columns[c.Position]
		if column.Type.IsExtension() {
			line, _ := r.Position(at)
			r.warnf("the index in line %d is left out, because it has a column of type %s; queries read %s without it",
				line, column.Type, view.Name)
			return
		}
		if sqlfunc.CheckComparable(column.Type) != nil {
			r.errorf(at, "cast it to text in the view", "column %s cannot be indexed, because values of type %s have no order",
				column.Name, column.Type)
		}
		c.Collation, _ = r.indexCollation(e)
		c.NullsFirst = e.NullsOrdering == ast.SortByNulls_SORTBY_NULLS_FIRST ||
			c.Descending && e.NullsOrdering != ast.SortByNulls_SORTBY_NULLS_LAST
		x.Columns = append(x.Columns, c)
	}
	switch other := r.index(x.Name); {
	case other == nil:
		r.Indexes = append(r.Indexes, x)
	case !s.IfNotExists:
		line, _ := r.Position(other.At)
		r.errorf(at, "rename one of them", "index %s is already declared in line %d", x.Name, line)
	}
}

// unsupportedIndex says what keeps an index from being built. It returns "" if nothing does.
func (r *reader) unsupportedIndex(s *ast.IndexStmt) string {
	if what := unsupportedIndexForm(s); what != "" {
		return what
	}
	for _, n := range s.IndexParams {
		if _, isSupported := r.indexCollation(n.GetIndexElem()); !isSupported {
			return "has a collation"
		}
	}
	return ""
}

// unsupportedIndexForm says what keeps an index from being built in any file. It returns "" if nothing does.
func unsupportedIndexForm(s *ast.IndexStmt) string {
	switch {
	case s.WhereClause != nil:
		return "has a WHERE clause"
	case s.AccessMethod != "btree" && s.AccessMethod != "hash":
		return "uses " + s.AccessMethod
	case slices.ContainsFunc(s.IndexParams, func(n *ast.Node) bool { return n.GetIndexElem().Name == "" }):
		return "has an expression instead of a column"
	}
	return ""
}

// index returns the index with a name, or nil.
func (r *reader) index(name relname.Name) *Index {
	if i := slices.IndexFunc(r.Indexes, func(x *Index) bool { return x.Name == name }); i >= 0 {
		return r.Indexes[i]
	}
	return nil
}

// unusedIndexName adds a number to a name if that is taken, as PostgreSQL does.
func (r *reader) unusedIndexName(schema, wanted string) relname.Name {
	name := relname.Name{Schema: schema, Name: wanted}
	for n := 1; r.index(name) != nil; n++ {
		name.Name = wanted + strconv.Itoa(n)
	}
	return name
}

// dropIndexes removes the indexes on views that a DROP INDEX names.
func (r *reader) dropIndexes(s *ast.DropStmt) {
	if s.RemoveType != ast.ObjectType_OBJECT_INDEX {
		return
	}
	for _, n := range s.Objects {
		v := droppedName(n)
		schemas := append(slices.Clone(r.binder.SearchPath), relname.Public)
		if v.Schemaname != "" {
			schemas = []string{v.Schemaname}
		}
		for _, schema := range schemas {
			if x := r.index(relname.Name{Schema: schema, Name: v.Relname}); x != nil {
				r.Indexes = slices.DeleteFunc(r.Indexes, func(other *Index) bool { return other == x })
				break
			}
		}
	}
}

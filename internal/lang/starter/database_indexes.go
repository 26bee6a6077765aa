package starter

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// PostgreSQL reads a plain view through the indexes of its tables. Here the view is stored, so it needs indexes of its own.

// maxDerived is the most indexes that a view gets. Each takes about as much space as the view.
const maxDerived = 4

// derivedIndex has the leading columns of a table's index that a view passes on.
type derivedIndex struct {
	columns []sqlquery.OrderColumn
	rank    int // the lowest is the most useful
}

// The ranks of an index, by its first column.
const (
	byIdentifier = iota
	byOtherValue
	byFewValues
	byRepeatedColumn // a better index begins with it too
)

// deriveIndexes gives the moved plain views the indexes of their tables. queries has the query of each moved view.
func (f *databaseFile) deriveIndexes(queries map[*declaredView]*sqlquery.Query) {
	var indexed []*declaredView
	for _, v := range f.moved {
		if !v.Selected || v.Materialized {
			continue
		}
		for _, x := range ranked(f.passedIndexes(queries[v])) {
			v.indexes = append(v.indexes, &statement{sql: x.statement(v, queries[v])})
		}
		if v.indexes != nil {
			indexed = append(indexed, v)
		}
	}
	f.removeRefusedIndexes(indexed)
	for _, v := range indexed {
		for _, s := range v.indexes[min(maxDerived, len(v.indexes)):] {
			v.offered = append(v.offered, s.sql)
		}
		v.indexes = v.indexes[:len(v.indexes)-len(v.offered)]
	}
}

// removeRefusedIndexes removes the indexes that some views cannot have because they are computed on read.
func (f *databaseFile) removeRefusedIndexes(views []*declaredView) {
	isMaintained := func(v *declaredView) bool { return f.outline.Relation(v.String()).OnRead == "" }
	views = slices.DeleteFunc(slices.Clone(views), isMaintained)
	part := f.partFor(views)
	for removed := len(views) > 0; removed; {
		_, err := f.Validate(part.text(part.admitted, part.admitted, part.views))
		if err == nil {
			return
		}
		problems, _ := errors.AsType[diag.Problems](err)
		isRefused := func(s *statement) bool { return slices.ContainsFunc(problems, s.has) }
		removed = false
		for _, v := range views {
			removed = removed || slices.ContainsFunc(v.indexes, isRefused)
			v.indexes = slices.DeleteFunc(v.indexes, isRefused)
		}
	}
	for _, v := range views { // the problem has no index's line
		v.indexes = nil
	}
}

// passedIndexes returns the indexes of a query's tables, reduced to the leading columns that the query selects. It
// omits an index if the view's key serves the same reads.
func (f *databaseFile) passedIndexes(q *sqlquery.Query) (all []derivedIndex) {
	origins := make([][]origin, len(q.Columns))
	traced := traceOrigins(q.Root)
	for i, c := range q.Columns {
		if !c.Type.IsExtension() && sqlfunc.CheckComparable(c.Type) == nil {
			origins[i] = traced.of(q.Root.Columns[0][i])
		}
	}
	isComputed := f.outline.Relation(q.Root.Name).OnRead != ""
	for position, own := range origins {
		for _, o := range own {
			i := slices.IndexFunc(f.admitted, func(t *declaredTable) bool { return t.String() == o.table })
			t := f.admitted[i]
			for _, index := range t.Indexes {
				if index[0].Name != o.column {
					continue
				}
				x := derivedIndex{columns: passedColumns(index, o, origins), rank: t.rankOf(o.column)}
				x.columns[0].Position = position
				if !x.followsKey(q) || isComputed && slices.Index(t.Key, o.column) != 0 {
					all = append(all, x)
				}
			}
		}
	}
	return all
}

// passedColumns returns the leading columns of an index that a view takes from the same mention of the table as first.
func passedColumns(index []pgsource.IndexColumn, first origin, origins [][]origin) (all []sqlquery.OrderColumn) {
	for _, c := range index {
		wanted := first
		wanted.column = c.Name
		position := slices.IndexFunc(origins, func(own []origin) bool { return slices.Contains(own, wanted) })
		if position < 0 {
			break
		}
		all = append(all, sqlquery.OrderColumn{Position: position, Descending: c.Descending, NullsFirst: c.NullsFirst})
	}
	return all
}

// unorderedInKeys are the types for which a view's key does not support range scans.
var unorderedInKeys = []sqlfunc.Type{sqlfunc.Date, sqlfunc.Interval, sqlfunc.Float4, sqlfunc.JSONB}

// followsKey reports whether the index has the view's leading columns, by which its rows are stored anyway.
func (x derivedIndex) followsKey(q *sqlquery.Query) bool {
	for i, c := range x.columns {
		t := q.Columns[c.Position].Type
		needsIndex := t.Array || slices.ContainsFunc(unorderedInKeys, t.Is)
		if c.Position != i || c.Descending || needsIndex {
			return false
		}
	}
	return true
}

var identifierTypes = []sqlfunc.Type{sqlfunc.Int4, sqlfunc.Int8, sqlfunc.UUID}

// rankOf returns the rank of an index that begins with a column. It uses no statistics, so that the same schema always
// gets the same indexes.
func (d *declaredTable) rankOf(column string) int {
	switch c := d.columns[slices.IndexFunc(d.columns, func(c declaredColumn) bool { return c.Name == column })]; {
	case c.IsEnum, c.typ.Is(sqlfunc.Bool), c.typ.Is(sqlfunc.Int2):
		return byFewValues
	case c.isKey, slices.ContainsFunc(identifierTypes, c.typ.Is):
		return byIdentifier
	default:
		return byOtherValue
	}
}

// ranked sorts indexes by usefulness, and leaves out each index that is a prefix of another.
func ranked(all []derivedIndex) (kept []derivedIndex) {
	slices.SortStableFunc(all, func(a, b derivedIndex) int { return cmp.Compare(len(b.columns), len(a.columns)) })
	for _, x := range all {
		covers := func(o derivedIndex) bool { return slices.Equal(o.columns[:len(x.columns)], x.columns) }
		beginsAlike := func(o derivedIndex) bool { return o.columns[0].Position == x.columns[0].Position }
		if slices.ContainsFunc(kept, beginsAlike) {
			if len(x.columns) == 1 || slices.ContainsFunc(kept, covers) {
				continue
			}
			x.rank = byRepeatedColumn
		}
		kept = append(kept, x)
	}
	slices.SortStableFunc(kept, func(a, b derivedIndex) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.columns[0].Position, b.columns[0].Position))
	})
	return kept
}

func (x derivedIndex) statement(v *declaredView, q *sqlquery.Query) string {
	var items []string
	for _, c := range x.columns {
		item := parse.Identifier(q.Columns[c.Position].Name)
		switch {
		case c.Descending && c.NullsFirst:
			item += " DESC"
		case c.Descending:
			item += " DESC NULLS LAST"
		case c.NullsFirst:
			item += " NULLS FIRST"
		}
		items = append(items, item)
	}
	return parse.EscapeCarriageReturns("CREATE INDEX ON " + qualified(v.Name) + " (" + strings.Join(items, ", ") + ");")
}

// origin is a column of a table that a query passes on unchanged.
type origin struct {
	table, column string
	mention       *algebra.Node // which tells the sides of a self-join apart
}

// originTracer finds the origins of the columns of one tree.
type originTracer struct {
	definedBy map[algebra.ID]*algebra.Node
	known     map[algebra.ID][]origin
}

func traceOrigins(root *algebra.Node) *originTracer {
	t := &originTracer{definedBy: map[algebra.ID]*algebra.Node{}, known: map[algebra.ID][]origin{}}
	root.Contains(func(n *algebra.Node) bool {
		for _, c := range n.Into {
			t.definedBy[c.ID] = n
		}
		return false
	})
	return t
}

// of returns the origins of a column. A column of a union may have several, and a computed column has none.
func (t *originTracer) of(c algebra.ID) []origin {
	all, isKnown := t.known[c]
	n := t.definedBy[c]
	if isKnown || n == nil {
		return all
	}
	switch i := slices.Index(algebra.IDs(n.Into), c); {
	case n.Op == algebra.Table:
		all = []origin{{n.Name, n.Into[i].Name, n}}
	case n.Op == algebra.Project && n.Name != "": // a generated column
		all = []origin{{n.Name, n.Into[i].Name, n.In[0]}}
	case n.Op == algebra.Project:
		all = t.of(n.Exprs[i].Column)
	case n.Op == algebra.Shared:
		all = t.of(n.From[i])
	case n.Op == algebra.Reference:
		type key struct{}
		all = algebra.Derive(n.Layer, key{}, func() *originTracer { return traceOrigins(n.Layer.Root) }).of(n.From[i])
	case n.Op == algebra.Union:
		for _, columns := range n.Columns {
			for _, o := range t.of(columns[i]) {
				if !slices.Contains(all, o) {
					all = append(all, o)
				}
			}
		}
	}
	t.known[c] = all
	return all
}

package sql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/plan"
)

// indexesOf returns the indexes of a query, by name.
func (s *script) indexesOf(q *query) (all []view.Index) {
	for _, declared := range s.indexesWithOrder(q) {
		all = append(all, s.newIndex(q, declared))
	}
	sorting.Sort(all, func(a, b view.Index) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// newIndex describes an index of a view. The name of its state is a digest of what it stores, so that it keeps its rows
// under another name, and never holds rows in another order.
func (s *script) newIndex(q *query, declared *sqlfile.Index) view.Index {
	x := view.Index{Name: declared.Name.Name}
	stores := fmt.Appendf(nil, "%q", q.Name)
	for _, c := range declared.Columns {
		column := q.Bound.Columns[c.Position]
		bare := sqlfunc.Column(1, column.Name, column.Type, true)
		output := sqlfunc.Output(bare)
		if values := q.Bound.Root.Columns; q.partOf != nil && slices.Equal(values[0], values[1]) { // see parts.Store
			output = bare.X
		}
		indexed := view.IndexColumn{
			IndexColumn: plan.IndexColumn{Name: column.Name, Descending: c.Descending, NullsFirst: c.NullsFirst},
			Position:    c.Position, Stored: output.Type.Type,
		}
		if column.Type.IsString() { // an array or a jsonb keeps the keys by which equalities find it
			indexed.Collation = c.Collation
			indexed.Order = s.content.Locale.OrderOf(column.Type, cmp.Or(c.Collation, column.Collation))
		}
		if output.Op != scalar.Column || !column.Type.IsKey() || indexed.Order != "" {
			column.Stored = indexed.Stored
			indexed.Key = sqlfunc.Key(sqlfunc.Value{X: sqlquery.Converted(column, 1), Type: column.Type})
			indexed.Key = sqlfunc.CollatedKey(indexed.Key, indexed.Order)
		}
		x.Columns = append(x.Columns, indexed)
		stores = fmt.Appendf(stores, ", %d %s %t %t", c.Position, column.Type, c.Descending, c.NullsFirst)
		if indexed.Order != "" {
			stores = fmt.Appendf(stores, " %s %s", indexed.Order, collation.Version)
		}
	}
	x.State = fmt.Sprintf("index.%016x", xxhash.Sum64(stores))
	return x
}

// addIndexes adds the indexes to a physical plan, and returns a line for each.
func (s *script) addIndexes(pl *plan.Plan) (lines []string) {
	pl.Indexes = map[string][]plan.Index{}
	for _, q := range s.queries {
		all := s.indexesOf(q)
		if len(all) > 0 {
			view.AddIndexes(pl, q.Name, all)
		}
		for _, x := range pl.Indexes[q.Name] {
			lines = append(lines, fmt.Sprintf("index %s on %s (%s): state %s", x.Name, q.Name, x.ColumnsText(), x.State))
		}
	}
	return lines
}

// defineIndexes adds the states of the indexes to a definition.
func (s *script) defineIndexes(d *plan.Definition) {
	for _, q := range s.queries {
		for _, x := range s.indexesOf(q) {
			flow := plan.Flow{Name: "index " + x.Name + " on " + q.Name, Text: x.State, Sources: d.SourcesOf(q.paths)}
			d.Flows = append(d.Flows, flow)
			if d.State(x.State) != nil {
				continue
			}
			def := plan.StateDefinition{Schema: x.Schema(), IndexOf: q.Name}
			for _, w := range q.paths {
				def.Paths = append(def.Paths, plan.Path{Source: w.Source, Steps: []string{x.State}})
			}
			d.States = append(d.States, def)
			d.Roles[x.State] = plan.Identity{Role: plan.RoleViewIndex}
		}
	}
}

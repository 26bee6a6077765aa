package execute

import (
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// Table is where the rows of an algebra.Table come from.
type Table struct {
	columns []sqlquery.Column
	// It has either supplied or the other fields.
	supplied Supplier
	stored   *query.Table
	inSlots  bool
	paths    []*path          // the first is by the key
	missing  *missingIndexes  // nil unless its scans are watched
	within   *query.Selection // nil for all rows
}

// Supplied returns a table whose rows a function returns, in the representation of the columns' types.
func Supplied(columns []sqlquery.Column, rows func() [][]value.Value) *Table {
	return Computed(columns, func(context.Context, *pebblestate.Snapshot) ([][]value.Value, error) { return rows(), nil })
}

// Supplier computes the rows of a table for one run of a query.
type Supplier func(context.Context, *pebblestate.Snapshot) ([][]value.Value, error)

// Computed is Supplied for rows that depend on the run.
func Computed(columns []sqlquery.Column, rows Supplier) *Table {
	return &Table{columns: columns, supplied: rows}
}

// Stored returns the table for a state or a stream, in the snapshots that have the layout of the given one.
func Stored(columns []sqlquery.Column, stored *query.Table, snap *pebblestate.Snapshot) *Table {
	t := &Table{columns: columns, stored: stored, inSlots: pebblestate.InSlots(snap, stored.Schema.Name)}
	t.paths = []*path{t.keyPath()}
	for _, x := range stored.Indexes {
		t.paths = append(t.paths, t.indexPath(x))
	}
	return t
}

// Within returns the selected rows of a stored table. They are read by the ranges of the selection, so conditions use
// neither the key nor an index.
func (t *Table) Within(selection *query.Selection) *Table {
	return &Table{columns: t.columns, stored: t.stored, inSlots: t.inSlots, paths: []*path{{}}, within: selection}
}

// path is an order in which the rows of a table are stored.
type path struct {
	index *plan.Index // nil for the key
	parts []part      // the leading columns that conditions can select by
	// unique says that the parts are the whole key of a state that has one row for each.
	unique bool
	// forward and backward say whether a scan can return the rows in that order, and in the opposite one.
	forward, backward bool
}

// part is a column of a path.
type part struct {
	plan.IndexColumn
	typ     sqlfunc.Type
	form    form
	notNull bool
	// mayBeUnfit is set for some types in the primary key of a table: see replica.MayBeUnfitKey.
	mayBeUnfit bool
	// collate turns a sqlfunc.Key into the stored one, for a part that has an Order.
	collate func(value.Value) value.Value
}

// form says how the stored values of a part relate to the values that queries see.
type form uint8

const (
	// asIs is for values that are stored as they are.
	asIs form = iota
	// asText is for values that are stored as their text, which says only whether they are equal.
	asText
	// unrounded is for times that are rounded to microseconds when they are read.
	unrounded
	// indexed is for the sqlfunc.Key of the values, under the part's Order.
	indexed
)

func (t *Table) column(name string) (_ sqlquery.Column, notNull, ok bool) {
	i := slices.IndexFunc(t.columns, func(c sqlquery.Column) bool { return c.Name == name })
	if i < 0 {
		return sqlquery.Column{}, false, false
	}
	// A table stores a row whose NOT NULL column is null, but none without its key.
	notNull = slices.ContainsFunc(t.stored.SQL, func(c plan.SQLColumn) bool {
		return c.Name == name && (c.PrimaryKey || c.NotNull && !slices.ContainsFunc(t.stored.SQL, isPrimaryKey))
	})
	return t.columns[i], notNull, true
}

func isPrimaryKey(c plan.SQLColumn) bool { return c.PrimaryKey }

func (t *Table) keyPath() *path {
	schema := &t.stored.Schema
	p := &path{forward: t.stored.Stream == nil}
	for _, key := range schema.Key {
		c, notNull, found := t.column(key.Name)
		f, usable := t.formOf(c)
		if !found || !usable {
			break
		}
		order := plan.IndexColumn{Name: c.Name, NullsFirst: true}
		mayBeUnfit := replica.MayBeUnfitKey(c.Type) && slices.ContainsFunc(t.stored.SQL, isPrimaryKey)
		p.parts = append(p.parts, part{IndexColumn: order, typ: c.Type, form: f, notNull: notNull, mayBeUnfit: mayBeUnfit})
	}
	hasOneRowPerKey := t.stored.Stream == nil && schema.Kind != "opaque" && len(schema.Values) > 0
	p.unique = hasOneRowPerKey && len(p.parts) == len(schema.Key)
	return p
}

// plainTypes hold any stored value of their kind unchanged.
var plainTypes = []sqlfunc.Type{sqlfunc.Bool, sqlfunc.Int2, sqlfunc.Int4, sqlfunc.Int8, sqlfunc.Text}

// formOf returns the form of a key column. usable is false if no condition can select by it.
func (t *Table) formOf(c sqlquery.Column) (_ form, usable bool) {
	same, converted := c.Stored == c.Type.Column(), t.stored.HoldsSQLValues()
	switch {
	case c.Type.Array, c.Type.Is(sqlfunc.Interval), c.Type.Is(sqlfunc.Float4):
		return asIs, false
	case same && (converted || slices.Contains(plainTypes, c.Type)):
		return asIs, true
	case same:
		return unrounded, c.Type == sqlfunc.Timestamp || c.Type == sqlfunc.Timestamptz
	}
	return asText, converted && c.Stored.Kind == vec.String && (c.Type == sqlfunc.Date || c.Type == sqlfunc.Bytea)
}

func (t *Table) indexPath(x plan.Index) *path {
	p := &path{index: &x, forward: true, backward: true}
	for _, order := range x.Columns {
		c, notNull, _ := t.column(order.Name)
		p.parts = append(p.parts, part{
			IndexColumn: order, typ: c.Type, form: indexed, notNull: notNull, collate: sqlfunc.CollatedKeyValue(order.Order),
		})
	}
	return p
}

// isOrdered reports whether the stored values are in the order of the values that queries see.
func (p *part) isOrdered() bool { return p.form == asIs || p.form == indexed }

// appendValue appends a value as the stored keys have it.
func (p *part) appendValue(dst []byte, v value.Value) []byte {
	switch {
	case p.form == indexed:
		return view.AppendIndexValue(dst, v, p.IndexColumn)
	case p.form == asText && !v.IsNull():
		v = sqlfunc.OutputValue(v, p.typ)
	}
	return value.AppendKey(dst, v)
}

// describe names a path and some of its parts for people.
func (p *path) describe(parts int) string {
	text := "key"
	if p.index != nil {
		text = "index " + p.index.Name
	}
	if parts == 0 {
		return text
	}
	var names []string
	for _, used := range p.parts[:parts] {
		names = append(names, used.Name)
	}
	return text + " (" + strings.Join(names, ", ") + ")"
}

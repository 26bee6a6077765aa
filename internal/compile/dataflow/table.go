package dataflow

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/plan"
)

// Table is a static table, which is read in full when the pipeline starts.
type Table struct {
	Name    string
	Index   int // in Graph.Tables of the pipeline
	Format  Format
	Columns []*Column
	Key     int // in Columns; -1 until SetKey succeeds
	// Connector opens the table's emitter. The compiler sets Build.
	Connector plan.Static

	byName map[string]int // in Columns
}

// AddTable appends a static table with the columns that its format declares. Without a header line, other fields
// become columns when a lookup names them.
func (g *Graph) AddTable(name string, f Format) *Table {
	t := &Table{Name: name, Index: len(g.Tables), Format: f, Key: -1, byName: map[string]int{}}
	for _, d := range f.Types {
		i := t.column(d.Name)
		t.Columns[i].Checked = true
	}
	for _, h := range f.Header {
		if h != "" {
			t.column(h)
		}
	}
	g.Tables = append(g.Tables, t)
	return t
}

// SetKey selects the column by which rows are looked up. It returns false if the table cannot have that column.
func (t *Table) SetKey(name string) bool {
	if !t.open() && !slices.Contains(Names(t.Columns), name) {
		return false
	}
	t.Key = t.column(name)
	t.Columns[t.Key].Used = true
	return true
}

func (t *Table) open() bool { return t.Format.Header == nil }

// column returns the index of a column, and creates it if necessary.
func (t *Table) column(name string) int {
	if i, ok := t.byName[name]; ok {
		return i
	}
	t.byName[name] = len(t.Columns)
	t.Columns = append(t.Columns, &Column{Name: name, Type: t.Format.typeOf(name), Origin: FromValue})
	return len(t.Columns) - 1
}

// Names lists the names of columns.
func Names(columns []*Column) []string {
	var all []string
	for _, c := range columns {
		all = append(all, c.Name)
	}
	return all
}

// TableLookup adds the fields of the matching row of a static table. Without a match they are null.
type TableLookup struct {
	Site
	Table *Table
	Key   *expr.Expr
	Inner bool // drop the rows without a match
	Reads []TableRead
}

// TableRead is a column of a static table and the column of the frame that receives it.
type TableRead struct{ From, Into int }

// LookUp returns a lookup in t, and declares the fields of the matching row as "alias.field". named lists the fields
// of that row which later steps refer to; a table without a header line gets a column for each.
func (e *Env) LookUp(label string, t *Table, key *expr.Expr, alias string, named []string) *TableLookup {
	named = slices.Clip(named)
	for _, name := range named {
		// A dotted name is a declared column, or else a member of the object in a column.
		first, _, dotted := strings.Cut(name, ".")
		if t.open() && (!dotted || t.Format.Encoding != CSV && indexOf(t.Format.Types, name) < 0) {
			t.column(first)
			named = append(named, first)
		}
	}
	l := &TableLookup{Site: e.Site(label, key), Table: t, Key: key}
	e.Drop(alias)
	for i, c := range t.Columns {
		if t.open() && !c.Checked && i != t.Key && !slices.Contains(named, c.Name) {
			continue // only another lookup reads it
		}
		typ := c.Type
		typ.Nullable = true
		l.Reads = append(l.Reads, TableRead{From: i, Into: e.declare(alias+"."+c.Name, typ, FromTable)})
	}
	return l
}

func (l *TableLookup) markUsed() {
	for _, r := range l.Reads {
		if l.Frame.Columns[r.Into].Used {
			l.Table.Columns[r.From].Used = true
		}
	}
}

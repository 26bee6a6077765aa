package rel

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Origin says where the values of a source's column come from.
type Origin uint8

// The origins of columns.
const (
	FromValue  Origin = iota // a field decoded from the record's value
	FromRecord               // a property of the record, or its whole key or value
	FromExpr                 // Scan.TimeExpr
)

// SourceColumn is a column of a source or of a static table.
type SourceColumn struct {
	Column
	Origin  Origin `json:",omitempty"`
	Checked bool   `json:",omitempty"` // its type is declared, so it is decoded and validated even if it is Unused
	Unused  bool   `json:",omitempty"` // nothing reads it
}

// Needed reports whether the column is filled at run time.
func (c *SourceColumn) Needed() bool { return c.Checked || !c.Unused }

// SourceColumns are the columns of a source or of a static table.
type SourceColumns []SourceColumn

// Names lists the names of the columns.
func (cs SourceColumns) Names() (all []string) {
	for _, c := range cs {
		all = append(all, c.Name)
	}
	return all
}

// Find returns the column with the given ID, or nil.
func (cs SourceColumns) Find(id ColumnID) *SourceColumn {
	if i := slices.IndexFunc(cs, func(c SourceColumn) bool { return c.ID == id }); i >= 0 {
		return &cs[i]
	}
	return nil
}

func (cs SourceColumns) needed() (all []Column) {
	for _, c := range cs {
		if c.Needed() {
			all = append(all, c.Column)
		}
	}
	return all
}

// Scan reads the records of a source, or the arguments of a query.
type Scan struct {
	Source   string
	Columns  SourceColumns
	Time     ColumnID     `json:",omitempty"` // the event time; 0 if there is none
	TimeExpr *scalar.Expr `json:",omitempty"` // computes Time; nil if that is a field

	// FailsViews makes an updating row of the source on which a step fails an error of the views, where that is
	// possible.
	FailsViews bool `json:",omitempty"`
}

// Defines implements Node.
func (s *Scan) Defines() []Column { return s.Columns.needed() }

// Uses implements Node.
func (s *Scan) Uses() Uses { return Uses{[]ColumnID{s.Time}, exprs(s.TimeExpr).Exprs} }

func (*Scan) link(func(Node) Node) {}

func (s *Scan) derive(*Deriver) Properties {
	return Properties{
		Timed: s.Time != 0, TimeColumn: s.Time, CanBeLate: true, Sources: []string{s.Source}, Bounded: true,
		Deterministic: s.TimeExpr == nil || s.TimeExpr.Deterministic(),
	}
}

func (s *Scan) text(p *printer) string {
	return s.Source + p.option("time", p.columns(s.Time)) + p.option("=", p.exprs(s.TimeExpr))
}

// Table is a static table, which is read in full when the pipeline starts. Only a TableLookup refers to it.
type Table struct {
	Name    string
	Columns SourceColumns
	Key     ColumnID // the column by which rows are looked up
}

// Defines implements Node.
func (t *Table) Defines() []Column { return t.Columns.needed() }

// Uses implements Node.
func (t *Table) Uses() Uses { return Uses{Columns: []ColumnID{t.Key}} }

func (*Table) link(func(Node) Node) {}

func (t *Table) derive(*Deriver) Properties {
	return Properties{Unique: true, Key: []ColumnID{t.Key}, Bounded: true}
}

func (t *Table) text(*printer) string { return t.Name }

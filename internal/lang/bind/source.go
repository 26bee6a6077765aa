package bind

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// fields holds the columns of a source or of a static table.
type fields struct {
	Format  *catalog.Format
	b       *Builder
	columns *rel.SourceColumns
	byName  map[string]int // each column's position in columns
}

func (b *Builder) newFields(f *catalog.Format, columns *rel.SourceColumns) fields {
	return fields{Format: f, b: b, columns: columns, byName: map[string]int{}}
}

// column returns the column with the given name, and creates it if necessary. It is valid until the next call.
func (f *fields) column(name string, t types.Type, from rel.Origin) *rel.SourceColumn {
	i, ok := f.byName[name]
	if !ok {
		i, f.byName[name] = len(*f.columns), len(*f.columns)
		*f.columns = append(*f.columns, rel.SourceColumn{Column: f.b.NewColumn(types.Field{Name: name, Type: t}), Origin: from})
	}
	return &(*f.columns)[i]
}

// field returns the column of a field of the record's value.
func (f *fields) field(name string) *rel.SourceColumn {
	return f.column(name, f.Format.TypeOf(name), rel.FromValue)
}

func (f *fields) declareTypes() {
	for _, t := range f.Format.Types {
		f.field(t.Name).Checked = true
	}
}

// Source is a source of records, or the arguments of a query.
type Source struct {
	fields
	Scan      *rel.Scan
	open      bool // its records may have fields that are not declared
	arguments bool
}

func (b *Builder) newSource(name string, f *catalog.Format) *Source {
	scan := &rel.Scan{Source: name}
	return &Source{fields: b.newFields(f, &scan.Columns), Scan: scan}
}

// Source returns a source that has the record properties and the fields that the format declares.
func (b *Builder) Source(name string, f *catalog.Format) *Source {
	s := b.newSource(name, f)
	for _, p := range catalog.Properties {
		if _, header := catalog.HeaderOf(p.Name); !header {
			s.property(p.Name, p.Type)
		}
	}
	if f.Key != nil {
		for _, t := range f.Key.Types {
			s.keyField(t.Name).Checked = true
		}
	}
	if f.Plain() {
		t := types.String
		if f.Encoding == catalog.Bytes {
			t = types.Bytes
		}
		s.column("value", t, rel.FromRecord)
		s.column("key", t, rel.FromRecord)
		return s
	}
	s.declareTypes()
	for _, h := range f.Header {
		if h != "" && !catalog.IsProperty(h) {
			s.field(h)
		}
	}
	for _, sf := range f.Schema.Fields {
		if !strings.Contains(sf.Name, ".") && !catalog.IsProperty(sf.Name) {
			s.field(sf.Name)
		}
	}
	s.open = f.Header == nil && f.Encoding != catalog.Serialized
	return s
}

// Arguments returns the source of a query: one JSON object with the given fields and no others.
func (b *Builder) Arguments(query string, params []types.Field) *Source {
	s := b.newSource(query, catalog.Arguments(params))
	s.arguments = true
	s.declareTypes()
	return s
}

// Env returns the environment of the source's records.
func (s *Source) Env() *Env {
	e := s.b.newEnv(s.Scan, nil, s.open)
	e.Source = s
	e.declareAll(s.Scan.Defines())
	return e
}

// ComputeTime makes an expression the event time of the records.
func (s *Source) ComputeTime(x *scalar.Expr) {
	c := s.b.NewColumn(types.Field{Type: x.Type})
	s.Scan.Time, s.Scan.TimeExpr = c.ID, x
	s.Scan.Columns = append(s.Scan.Columns, rel.SourceColumn{Column: c, Origin: rel.FromExpr})
}

// property returns the column of a record property. It has the type t, unless SQL declares another.
func (s *Source) property(name string, t types.Type) *rel.SourceColumn {
	if declared := s.Format.SpelledProperty(name); declared != nil {
		t = types.Of(declared.Type.Decoded().Kind)
	}
	return s.column(name, t, rel.FromRecord)
}

// keyField returns the column of a field of the record's decoded key.
func (s *Source) keyField(path string) *rel.SourceColumn {
	return s.column(catalog.KeyPrefix+path, s.Format.Key.TypeOf(path), rel.FromRecord)
}

// hidden returns the column of a field that a record property hides, if name is one that the records can have.
func (s *Source) hidden(name string) (rel.Column, bool) {
	inData := catalog.DataName(name)
	if inData == name || s.arguments || s.Format.Plain() || !s.Format.MayHave(inData) {
		return rel.Column{}, false
	}
	t := s.Format.TypeOf(inData)
	if i := types.Index(s.Format.Types, name); i >= 0 {
		t = s.Format.Types[i].Type
	}
	return s.column(name, t, rel.FromValue).Column, true
}

// resolve returns the column of a header, a field of the key or a field of the value that is not declared.
func (s *Source) resolve(name string) (rel.Column, bool) {
	_, header := catalog.HeaderOf(name)
	switch path, inKey := catalog.KeyPath(name); {
	case s.arguments:
	case header:
		return s.property(name, types.Bytes).Column, true
	case inKey:
		if s.Format.Key != nil && s.Format.Key.MayHave(path) {
			return s.keyField(path).Column, true
		}
	case s.Format.MayHave(name):
		return s.field(name).Column, true
	}
	return rel.Column{}, false
}

// inValue reports whether a column is a field of the value of the source's records. s may be nil.
func (s *Source) inValue(name string, id rel.ColumnID) bool {
	if s == nil {
		return false
	}
	i, ok := s.byName[name]
	return ok && s.Scan.Columns[i].ID == id && s.Scan.Columns[i].Origin == rel.FromValue
}

// Table is a static table.
type Table struct {
	fields
	Node *rel.Table
}

// Table returns a static table with the columns that its format declares. Without a header line, other fields become
// columns when a lookup names them.
func (b *Builder) Table(name string, f *catalog.Format) *Table {
	node := &rel.Table{Name: name}
	t := &Table{b.newFields(f, &node.Columns), node}
	t.declareTypes()
	for _, h := range f.Header {
		if h != "" {
			t.field(h)
		}
	}
	return t
}

// SetKey selects the column by which rows are looked up. It returns false if the table cannot have that column.
func (t *Table) SetKey(name string) bool {
	if _, known := t.byName[name]; !known && !t.open() {
		return false
	}
	t.Node.Key = t.field(name).ID
	return true
}

func (t *Table) open() bool { return t.Format.Header == nil }

// LookUp adds a lookup in t, and declares the fields of the matching row as "alias.field". named lists the fields of
// that row which later steps refer to; a table without a header line gets a column for each.
func (e *Env) LookUp(label string, t *Table, key *scalar.Expr, inner bool, alias string, named []string) {
	named = slices.Clip(named)
	for _, name := range named {
		// A dotted name is a declared column, or else a member of the object in a column.
		first, _, dotted := strings.Cut(name, ".")
		if t.open() && (!dotted || t.Format.Encoding != catalog.CSV && types.Index(t.Format.Types, name) < 0) {
			t.field(first)
			named = append(named, first)
		}
	}
	l := &rel.TableLookup{Step: e.Step(label), Table: t.Node, Key: key, Inner: inner}
	e.Drop(alias)
	for _, c := range t.Node.Columns {
		if t.open() && !c.Checked && c.ID != t.Node.Key && !slices.Contains(named, c.Name) {
			continue // only another lookup reads it
		}
		c.Type.Nullable = true
		l.Reads = append(l.Reads, rel.TableRead{Column: e.Define(alias+"."+c.Name, c.Type), From: c.ID})
	}
	e.Node = l
}

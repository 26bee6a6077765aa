package catalog

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// SQLColumn is a column that CREATE TABLE declares. Its type and the format decide how its values are read.
type SQLColumn struct {
	Name string
	Type sqlfunc.Type
	// NotNull is set for a column that is declared NOT NULL, or is in the primary key.
	NotNull bool
	// Stored is set if a table keeps the column, which is then given the exact value of its type as it is read. In a
	// stream, the queries that read the column do that.
	Stored bool
	// Default is what the column gets from a record that lacks it; nil for null.
	Default *Default
	// DefaultsToNull says that the column has the DEFAULT NULL.
	DefaultsToNull bool
	// Zone is the pipeline's time zone; nil for UTC.
	Zone *time.Location
}

// HasDefault reports whether the column has any DEFAULT. c may be nil.
func (c *SQLColumn) HasDefault() bool { return c != nil && (c.Default != nil || c.DefaultsToNull) }

// LocalZone returns Zone if the column holds dates or timestamps without a zone, and otherwise nil. c may be nil.
func (c *SQLColumn) LocalZone() *time.Location {
	if c == nil || c.Type.Kind != sqlfunc.Timestamp.Kind && c.Type.Kind != sqlfunc.Date.Kind {
		return nil
	}
	return c.Zone
}

// Default is the DEFAULT of a column.
type Default struct {
	// Text is the value, as PostgreSQL would write it.
	Text string
	// Unknown is set instead if the expression is not a constant, as now() and nextval() are not.
	Unknown bool
}

// DeclareSQL makes the format read a column by its SQL type.
func (f *Format) DeclareSQL(c SQLColumn) {
	if f.SQL == nil {
		f.SQL = map[string]*SQLColumn{}
	}
	f.SQL[c.Name] = &c
	of, name := f, c.Name
	if path, inKey := KeyPath(c.Name); inKey && f.Key != nil {
		of, name = f.Key, path
	}
	decoded := types.Of(c.Type.Decoded().Kind)
	holdsTimes := c.Type.Kind == sqlfunc.Interval.Kind || c.Type.Kind == sqlfunc.Time.Kind || c.Type.Elem().Column().Kind == vec.Time
	switch i := types.Index(of.Types, name); {
	case i >= 0 && holdsTimes && of.Types[i].Type.Kind == vec.Time: // an option has set the unit, the layout or the zone
		of.Types[i].Type = decoded
	case i < 0 && of != f && of.MayHave(name) && of.TypeOf(name).Type != decoded.Type:
		of.Types = append(of.Types, types.Field{Name: name, Type: decoded})
	}
}

// SpelledProperty returns the declaration of the record's key or of a header, if SQL gives it another type than bytea.
// Its bytes are then the text of a value of that type. It returns nil for any other name.
func (f *Format) SpelledProperty(name string) *SQLColumn {
	_, isHeader := HeaderOf(name)
	if c := f.SQL[name]; c != nil && (isHeader || name == RecordKey) && !c.Type.Is(sqlfunc.Bytea) {
		return c
	}
	return nil
}

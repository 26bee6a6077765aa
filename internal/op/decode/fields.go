package decode

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/plan"
)

// FieldsOf lists the fields that the columns of a source or a static table are read from.
func FieldsOf(format *catalog.Format, columns rel.SourceColumns) (f plan.Fields) {
	for _, c := range columns {
		if path, inKey := catalog.KeyPath(c.Name); inKey && c.Origin == rel.FromRecord && c.Needed() && format.Key != nil {
			f.Key = cmp.Or(f.Key, new(plan.Fields))
			addField(f.Key, format.Key, path)
		}
		switch {
		case c.Origin == rel.FromValue && c.Needed() && (format.Changes == nil || c.Name != catalog.OpField):
			addField(&f, format, catalog.DataName(c.Name))
			if declared := format.SQL[c.Name]; declared != nil && declared.Default != nil {
				f.Defaulted = append(f.Defaulted, catalog.DataName(c.Name))
			}
			if !c.Unused {
				addUsedField(&f, format, c.Name)
			}
			if !c.Unused && format.Schema.OfEachFile && !format.SQL[c.Name].HasDefault() {
				f.Required = append(f.Required, catalog.DataName(c.Name))
			}
		case c.Origin == rel.FromRecord && catalog.IsProperty(c.Name) && !format.Plain():
			if alias := catalog.DataPrefix + c.Name; !slices.Contains(columns.Names(), alias) {
				f.Hidden = append(f.Hidden, plan.HiddenField{Name: c.Name, Alias: alias, Read: !c.Unused})
			}
		}
	}
	return f
}

// addField adds a field to f if records of the format can lack it without an error.
func addField(f *plan.Fields, format *catalog.Format, path string) {
	switch s := &format.Schema; {
	case format.Encoding == catalog.JSON:
		f.JSON = append(f.JSON, path)
		f.AnyCase = true
		f.ByWords = true
	case s.Missing != nil:
		f.Columns = append(f.Columns, path)
		f.Missing = s.Missing
		f.Header = s.Header
		f.InSchema = s.InSchema
	}
}

// addUsedField adds a column to f.Used if the records are text, or have a schema.
func addUsedField(f *plan.Fields, format *catalog.Format, column string) {
	if format.Encoding != catalog.JSON && format.Encoding != catalog.CSV && format.Changes == nil &&
		format.Schema.InSchema == nil {
		return
	}
	field := plan.UsedField{Path: catalog.DataName(column)}
	if c := format.SQL[column]; c != nil {
		field.IsDate = c.Type.Elem().Plain() == sqlfunc.Date
		field.LocalZone = c.LocalZone()
	}
	isTimeArray := format.SQL[column] != nil && format.SQL[column].Type.Elem().IsTime()
	if isTimeArray || field.IsDate || format.TypeOf(column).Kind == vec.Time {
		field.Times = cmp.Or(format.TimeFormat(field.Path), new(timefmt.Format))
	}
	kind := cellKind(format.TypeOf(column).Kind)
	field.IsNumber = kind == csvscan.Integer || kind == csvscan.Real
	if format.InTopic() {
		f.Cells = format.Header
		f.Dialect = format.Dialect
	}
	f.Used = append(f.Used, field)
	f.InEvents = format.Changes != nil
}

package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/format/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// columnsOf returns all columns of a table.
func columnsOf(table *state.Schema) []state.Column { return slices.Concat(table.Key, table.Values) }

func columnNames(columns []state.Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// tableStep decodes a step that leads to a table.
func tableStep(step string, table *state.Schema) plantext.Table {
	return plantext.ParseTable(step, columnNames(table.Key), columnNames(columnsOf(table)))
}

// decoderOf returns the format and the typed columns of the setting decode. It leaves out the format's list of dates,
// because each of them has a setting for its type too.
func decoderOf(decode string, known []state.Column) (format string, columns []state.Column) {
	names := columnNames(known)
	d := plantext.ParseDecoder(decode, names).WithoutDates(names)
	for _, c := range d.Columns {
		columns = append(columns, state.Column{Name: c.Name, Type: c.Type})
	}
	return d.Format, columns
}

// editsOnlyStreamColumns reports whether a setting of a stream in SQL differs only in which columns it has, and in
// integers that become numerics. The queries that read such a column differ too, and no other stored row
// depends on it.
func (c *comparison) editsOnlyStreamColumns(source string, was, is plan.Setting) bool {
	isStream := len(c.was.Queries) > 0 && len(c.is.Queries) > 0 && !IsTable(&c.was, source) && !IsTable(&c.is, source)
	if !isStream || is.Name != decodeSetting {
		return false
	}
	wasFormat, before := decoderOf(was.Value, nil)
	isFormat, after := decoderOf(is.Value, nil)
	return wasFormat == isFormat && !slices.ContainsFunc(after, func(now state.Column) bool {
		i := ColumnIndex(before, now.Name)
		return i >= 0 && before[i] != now && !becomesDecimal(before[i], now)
	})
}

package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/format/plantext"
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

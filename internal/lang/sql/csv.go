package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file says which columns are the cells of a record's value and of its key, for CSV in topics.

// implyCSVColumns names the cells of CSV records after the table's columns, unless the options name them.
func implyCSVColumns(entry *option, t *sqlfile.Table, at int) {
	var columns []string
	for _, c := range t.Columns {
		if !catalog.IsProperty(c.Name) {
			columns = append(columns, catalog.DataName(c.Name))
		}
	}
	if columns != nil {
		entry.below(at, "decode", "csv", "columns").imply(columns...)
	}
}

// implyCSVKey completes the option decode_key of a table, which may be nil, if its format is CSV.
func implyCSVKey(format *option, t *sqlfile.Table) {
	if format == nil {
		return
	}
	isNamed := len(format.values) == 1 && format.values[0].Text == "csv"
	if cells := keyCells(t); cells != nil && (isNamed || format.find("csv") != nil) {
		format.values = nil
		format.below(format.at, "csv", "columns").imply(cells...)
	}
}

// keyCells names the cells of a key: after the columns _key.NAME, or else the primary key, or else the column _key.
func keyCells(t *sqlfile.Table) (cells []string) {
	hasWholeKey := false
	for _, c := range t.Columns {
		hasWholeKey = hasWholeKey || c.Name == catalog.RecordKey
		if path, inKey := catalog.KeyPath(c.Name); inKey {
			cells = append(cells, path)
		}
	}
	inValue := slices.DeleteFunc(slices.Clone(t.Key), catalog.IsProperty)
	switch {
	case cells != nil:
		return cells
	case len(inValue) > 0 && !slices.Contains(t.Key, catalog.RecordKey):
		return inValue
	case hasWholeKey:
		return []string{"value"}
	}
	return nil
}

// implyCells sets the fields of a Kafka sink in CSV, unless the options do. They leave out the columns _key and _key.NAME
// if the record's key has them, as a table that reads the topic does. A sink without a key takes the column _key for it.
func (w sqlSink) implyCells(columns []string) {
	if w.entry.find("fields") != nil {
		return
	}
	_, key, _ := w.q.keyOptions()
	if w.q.usedKey != nil {
		key = w.q.usedKey
	}
	gainsKey := w.target.find("key") == nil && slices.Contains(columns, catalog.RecordKey) && len(columns) > 1
	if gainsKey {
		key = []string{catalog.RecordKey}
		w.setKey(key)
	}
	cells := slices.DeleteFunc(slices.Clone(columns), func(name string) bool {
		_, isKeyField := catalog.KeyPath(name)
		return (isKeyField || name == catalog.RecordKey) && slices.Contains(key, name)
	})
	if len(cells) == 0 { // a row needs a cell
		cells = columns
	}
	if len(cells) < len(columns) {
		w.q.omittedKey = &plan.OmittedKey{Columns: columns, Cells: cells}
	}
	w.entry.below(w.q.At, "fields").imply(cells...)
}

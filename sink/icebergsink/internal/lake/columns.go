package lake

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// The writer finds a column by its name only once. It then stores the field ID in the table's ColumnsProperty, so that
// it follows a renamed column and notices a dropped one.

func findColumn(schema *iceberg.Schema, name string) (iceberg.NestedField, bool) {
	columns := schema.Fields()
	at := slices.IndexFunc(columns, func(c iceberg.NestedField) bool { return c.Name == name })
	if at < 0 {
		at = slices.IndexFunc(columns, func(c iceberg.NestedField) bool { return strings.EqualFold(c.Name, name) })
	}
	if at < 0 {
		return iceberg.NestedField{}, false
	}
	return columns[at], true
}

// storedIDs returns the field IDs in a table's ColumnsProperty, by the writer's names for the columns.
func (t *Table) storedIDs(m table.Metadata) (ids map[string]int, _ error) {
	text := m.Properties()[t.ColumnsProperty]
	if text == "" {
		return nil, nil
	}
	if err := json.Unmarshal([]byte(text), &ids); err != nil {
		return nil, t.Refusal("correct the property, or remove it to match the columns by name",
			"has a corrupt property %s: %w", t.ColumnsProperty, err)
	}
	return ids, nil
}

// columnID returns the field ID for one of the writer's columns, even if it has been dropped. It is 0 for a new column.
func (t *Table) columnID(name string) int {
	if id, isStored := t.columnIDs[name]; isStored {
		return id
	}
	column, _ := findColumn(t.current.Schema(), name)
	return column.ID
}

// ColumnIDs returns the sorted field IDs of some of the writer's columns. A new column has 0.
func (t *Table) ColumnIDs(names []string) (ids []int) {
	for _, name := range names {
		ids = append(ids, t.columnID(name))
	}
	slices.Sort(ids)
	return ids
}

// storeIDs returns the update that sets the ColumnsProperty.
func (t *Table) storeIDs() table.Update {
	ids := map[string]int{}
	for _, column := range t.Layout.Columns {
		if id := t.columnID(column.Name); id != 0 {
			ids[column.Name] = id
		}
	}
	text, _ := json.Marshal(ids) // it has only strings and numbers
	return table.NewSetPropertiesUpdate(iceberg.Properties{t.ColumnsProperty: string(text)})
}

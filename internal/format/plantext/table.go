package plantext

import "strings"

// Table is the step that keeps the rows of a table:
//
//	KEEPS{; fields NAME, NAME...}OPTIONS
type Table struct {
	// Keeps says which rows it keeps, as in "latest by id".
	Keeps string
	// Fields is nil if it keeps all fields.
	Fields []string
	// Options has its other settings. Each begins with a semicolon.
	Options string
}

const fieldsMark = "; fields "

// String encodes the step.
func (t Table) String() string {
	if t.Fields == nil {
		return t.Keeps + t.Options
	}
	return t.Keeps + fieldsMark + strings.Join(t.Fields, ", ") + t.Options
}

// ParseTable decodes the step of a table with the given key and columns. If the step lists no fields, all of its text
// becomes Keeps.
func ParseTable(step string, key, columns []string) Table {
	marksInKey := 0
	for _, name := range key {
		marksInKey += strings.Count(name, fieldsMark)
	}
	last := marksInKey + 1
	parts := strings.SplitN(step, fieldsMark, last+1)
	if len(parts) <= last {
		return Table{Keeps: step}
	}
	t := Table{Keeps: strings.Join(parts[:last], fieldsMark)}
	t.Fields, t.Options = cutNames(parts[last], columns, ", ", ";")
	return t
}

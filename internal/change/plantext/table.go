package plantext

import (
	"strings"
	"time"
)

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

// HistoryMark precedes the duration of a table's history in its options.
const HistoryMark = "; history "

// CutHistory returns the options without the history, and the duration of that. It is empty if there is no history.
func (t Table) CutHistory() (others, history string) {
	at := strings.LastIndex(t.Options, HistoryMark)
	if at < 0 {
		return t.Options, ""
	}
	history = t.Options[at+len(HistoryMark):]
	if _, err := time.ParseDuration(history); err != nil { // the mark is part of a literal
		return t.Options, ""
	}
	return t.Options[:at], history
}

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

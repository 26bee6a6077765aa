// Package misread describes the sources in SQL whose values release 5435f998 may have read wrongly. Package columns finds
// them. It needs SQL's functions, so only the SQL front end links it.
package misread

import "github.com/tridentd/tridentd/internal/base/value"

// Source is a source in SQL whose values may have been read wrongly. The rows of a table are in the state of its name.
type Source struct {
	Name string
	// IsTable is set if the source has a primary key, and Removes if it has a condition for removing rows.
	IsTable, Removes bool
	// Columns are those that may be wrong.
	Columns []string
	// Unseen is set if the store cannot show that nothing is wrong, as for a stream or a delete that has missed its row.
	Unseen bool
	// NewCorrector returns a Corrector for one goroutine.
	NewCorrector func() Corrector
	// IsNotText reports whether a stored value shows that the source sends a jsonb column as values, and not as their text.
	// The Corrector's corrections of that column are then Doubtful: "12" may well be a string.
	IsNotText func(column string, stored value.Value) bool
}

// Corrector returns the value that a table holds today for one that release 5435f998 has stored. It is valid until the
// next call.
type Corrector func(column string, stored value.Value) (value.Value, Verdict)

// Verdict says how a stored value compares with the right one.
type Verdict uint8

// The verdicts.
const (
	Right     Verdict = iota // it stays as it is
	Corrected                // it determines the right value
	Doubtful                 // only the source knows the right value
)

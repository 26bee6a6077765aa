package plan

import "github.com/tridentd/tridentd/internal/base/value"

// ColumnTypes is the correction that reads the columns of SQL by their declared types. Old batches are reproduced by
// Legacy.IgnoresSQLTypes. A source that has left wrong values in a store is an OutdatedSource until it is migrated.
const ColumnTypes = "column-types"

// MisreadSetting is in the definition of a source that is outdated by ColumnTypes. The plan's text does not show it.
var MisreadSetting = Setting{Name: "values", Value: "read without their SQL types, as by release 5435f998"}

// Misread describes a source in SQL whose values release 5435f998 may have read wrongly.
type Misread struct {
	Source string
	// Table is set if the source has a primary key. Its rows are then in the state of the same name.
	Table bool
	// Columns are those that may be wrong. Lost are those of them whose stored values may not determine the right ones.
	Columns, Lost []string
	// Unseen is set if the store cannot show that nothing is wrong, as for a stream or a delete that has missed its row.
	Unseen bool
	// Removes is set if the table has a condition for removing rows, which has seen the wrong values.
	Removes bool
	// IsNotText reports whether a stored value shows that the source sends a jsonb column as values, and not as their text.
	// The Corrector's corrections of that column are then Doubtful: "12" may well be a string.
	IsNotText func(column string, stored value.Value) bool
	// NewCorrector returns a Corrector for one goroutine.
	NewCorrector func() Corrector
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

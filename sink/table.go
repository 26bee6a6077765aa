package sink

import (
	"context"
	"iter"
)

// Table is a sink that holds one state's rows, one per key. It receives a batch's changes as Output. A record's Value
// is a JSON object with all columns, and replaces the row with its key. A record without a Value deletes the row
// identified by Key, a JSON object of the key columns. A batch has at most one record per key.
//
// The pipeline reads the state only from its local store. It writes a Table for other programs to read.
type Table interface {
	Sink
	// Empty reports whether the table has no rows that Refill could overwrite. Rows of an interrupted Refill do not
	// count.
	Empty(ctx context.Context) (bool, error)
	// Refill replaces the rows and the progress with those of r. It is called after Claim. If it is interrupted, either
	// the table is unchanged, or the next claim finds no progress and Empty reports true.
	Refill(ctx context.Context, r Refill) error
}

// Refill is the complete content of a state.
type Refill struct {
	Progress Progress
	// Rows are in the order of their keys.
	Rows iter.Seq2[*Record, error]
	// Keep preserves existing rows that Rows lacks if their window_start column is before this time. It is a whole
	// second, in nanoseconds since 1970. NoTimestamp preserves none.
	Keep int64
	// KeepEnded also preserves existing rows that Rows lacks if their window_end column is before this time. It is set
	// for sessions, which expire in the order of their ends. It is a whole second too. Zero preserves none.
	KeepEnded int64
	// Refused, if set, is called with the key of each row that the table does not accept. The table then has no row with
	// that key. If it is nil, such a row fails the refill.
	Refused func(key []byte, cause string)
}

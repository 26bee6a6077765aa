package sink

import (
	"context"
	"iter"
)

// Table is a target that holds the rows of one state, one for each key. It is given a batch's changes as Output: a record's Value is a row,
// a JSON object with all its columns, which replaces the one with its key; without a Value the row goes whose key columns Key has, as
// such an object, too. No two records of a batch have one key.
//
// The state itself is in the pipeline's own store, which answers all of the pipeline's reads: a Table is written, and never read but by
// other programs.
type Table interface {
	Sink
	// Empty tells whether it holds no rows that Refill could overwrite: none at all, or none but those of a Refill that was cut off.
	Empty(ctx context.Context) (bool, error)
	// Refill makes the rows those of r, and the progress r's. It follows a Claim. If it is cut off, the table holds what it held, or the next
	// claim finds no progress, and the table Empty.
	Refill(ctx context.Context, r Refill) error
}

// Refill is the whole of a state.
type Refill struct {
	Progress Progress
	// Rows are in the order of their keys.
	Rows iter.Seq2[*Record, error]
	// Keep says which of the rows that the table has, and Rows hasn't, stay: those of windows that began before this time, in nanoseconds since
	// 1970, of a whole second; NoTimestamp: none. The window's start is the column window_start.
	Keep int64
	// Refused, if set, is called with the key of each row that the table does not accept. The table then has no row with
	// that key. If it is nil, such a row fails the refill.
	Refused func(key []byte, cause string)
}

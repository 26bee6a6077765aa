package aggport

// Package agg sets these functions.
var (
	// Split returns each cell of a row.
	Split func(cells []byte) ([][]byte, error)
	// Rewrite is Types.Rewrite for the built-in aggregates that begin with the given cells.
	Rewrite func(empty [][]byte, cells []byte, e Edit) ([]byte, error)
)

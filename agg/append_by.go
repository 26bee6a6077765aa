package agg

import "github.com/tridentd/tridentd/internal/base/value"

// AppendBy appends the cell of min_by or max_by. best is the smallest or largest ranking value, or null if there was
// none. encoded is the result that belongs to it, in the binary encoding. It is for this module's own use.
func AppendBy(dst []byte, max bool, best value.Value, encoded []byte) []byte {
	y := by{max: max, best: best, cell: encoded}
	return y.Append(dst)
}

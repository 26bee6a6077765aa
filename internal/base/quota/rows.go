package quota

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/value"
)

// These say how many copies of a row may be in memory while a response is written.
const (
	// RowCopies is for a streamed row, which is encoded in a buffer that grows.
	RowCopies = 3
	// PageCopies is for the rows of a page, which are encoded one by one, and then together.
	PageCopies = 4
	// DecodedCopies is for the input of a named query, whose steps may make a row of each element of a list.
	DecodedCopies = 16
)

// SizeOf returns the bytes that a copy of a row takes, and those of its largest value.
func SizeOf(row []value.Value) (total, largest int) {
	for _, v := range row {
		size, _ := value.Measure(v, math.MaxInt32)
		total += size
		largest = max(largest, size)
	}
	return total, largest
}

package index

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/aggcell"
)

var one = AppendWeight(nil, 1)

// AppendWeight appends the value of a row that has a weight.
func AppendWeight(dst []byte, weight int64) []byte { return aggcell.AppendCount(dst, weight) }

// Weight decodes the value of a row that has a weight. It is 0 for nil.
func Weight(value []byte) int64 {
	if len(value) == 0 {
		return 0
	}
	weight, _ := binary.Varint(value[1:])
	return weight
}

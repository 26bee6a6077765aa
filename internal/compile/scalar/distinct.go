package scalar

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Distinct returns the expressions without those that are Equal to an earlier one. It reuses the slice.
func Distinct(all []*Expr) []*Expr {
	const few = 16 // for which comparing all pairs is cheaper than hashing
	kept := all[:0]
	if len(all) <= few {
		for _, e := range all {
			if !slices.ContainsFunc(kept, e.Equal) {
				kept = append(kept, e)
			}
		}
		return kept
	}
	byHash := map[uint64][]*Expr{}
	for _, e := range all {
		if sum := e.hash(); !slices.ContainsFunc(byHash[sum], e.Equal) {
			kept = append(kept, e)
			byHash[sum] = append(byHash[sum], e)
		}
	}
	return kept
}

// hash returns a number that is the same for expressions that are Equal.
func (e *Expr) hash() (sum uint64) {
	var b []byte
	for n := range e.Nodes() {
		b = binary.LittleEndian.AppendUint64(b[:0], sum)
		b = binary.AppendVarint(append(b, n.Op...), int64(n.Column))
		sum = xxhash.Sum64(value.AppendBinary(b, n.Value.Value))
	}
	return sum
}

package scalar

import (
	"hash/maphash"
	"slices"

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
	var h maphash.Hash // its random seed does not affect the result
	byHash := map[uint64][]*Expr{}
	for _, e := range all {
		h.Reset()
		e.hash(&h)
		if sum := h.Sum64(); !slices.ContainsFunc(byHash[sum], e.Equal) {
			kept, byHash[sum] = append(kept, e), append(byHash[sum], e)
		}
	}
	return kept
}

// hash adds an expression to h. Expressions that are Equal add the same.
func (e *Expr) hash(h *maphash.Hash) {
	var constant []byte
	for n := range e.Nodes() {
		maphash.WriteComparable(h, n.Op)
		maphash.WriteComparable(h, n.Column)
		if n.Op == Constant {
			constant = value.AppendBinary(constant[:0], n.Value.Value)
			_, _ = h.Write(constant) // it never fails
		}
	}
}

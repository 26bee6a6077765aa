package agg

import (
	"slices"

	"github.com/tridentd/tridentd/state"
)

// Kinds returns a byte for each cell of a value or a delta, or nil if they are malformed. Two cells can be merged only
// if their bytes are equal. It is for this module's own use.
func Kinds(cells []byte) (kinds []byte) {
	err := eachCell(cells, func(t tag, _ []byte) error {
		if t == tagList { // the delta of a custom aggregate
			t = tagCustom
		}
		kinds = append(kinds, byte(t))
		return nil
	})
	if err != nil {
		return nil
	}
	return kinds
}

// HasCombine reports whether a column belongs to [Combine]. The cells of such an aggregation must not be encoded before
// they have a value, because the user's type may refuse to marshal its zero value. It is for this module's own use.
func HasCombine(cols []state.Column) bool {
	return slices.ContainsFunc(cols, func(c state.Column) bool { return c.Agg == "combine" })
}

package aggcell

import (
	"slices"

	"github.com/tridentd/tridentd/state"
)

// Kinds returns a byte for each cell of a value or a delta, or nil if they are malformed. Two cells can be merged only
// if their bytes are equal.
func Kinds(cells []byte) (kinds []byte) {
	err := eachCell(cells, func(t Tag, _ []byte) error {
		if t == TagList { // the delta of a custom aggregate
			t = TagCustom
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
// they have a value, because the user's type may refuse to marshal its zero value.
func HasCombine(cols []state.Column) bool {
	return slices.ContainsFunc(cols, func(c state.Column) bool { return c.Agg == "combine" })
}

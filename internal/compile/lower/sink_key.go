package lower

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// WholeKeyAmong is like KeyAmong, but keeps the columns of a key that only a filter makes redundant. Queries that differ
// in such a filter then have the same key. It is empty for a query that would have a single row without its filters.
func WholeKeyAmong(root *algebra.Node, columns []int) (key []int, ok bool) {
	minimal, ok := KeyAmong(root, columns)
	if !ok {
		return nil, false
	}
	if root.Unique() {
		minimal = nil
	}
	all := resultIDs(root, columns)
	for i, c := range slices.Backward(columns) {
		fewer := slices.Delete(slices.Clone(columns), i, i+1)
		if !slices.Contains(minimal, c) && root.KeepsKeys(resultIDs(root, fewer), all) {
			columns = fewer
		}
	}
	return columns, true
}

func resultIDs(root *algebra.Node, columns []int) (ids []algebra.ID) {
	for _, i := range columns {
		ids = append(ids, root.Columns[0][i])
	}
	return ids
}

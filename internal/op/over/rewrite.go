package over

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// RewriteTimed rewrites the waiting rows in the state and the index of a Timed.
func RewriteTimed(keyColumns int, rewrite plan.RewriteValue) plan.RewriteRow {
	const waitingMap = 0
	return func(row plan.StoredRow) ([]byte, error) {
		if state.IsIndexKey(row.Key) {
			return opstate.RewriteTail(row, keyColumns, waitingMap, rewrite)
		}
		r := enc.NewReader(row.Value)
		readTimeOverHeader(r)
		return opstate.RewriteNextMap(row.Value, r, rewrite)
	}
}

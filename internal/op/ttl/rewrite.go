package ttl

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// RewritePeriods rewrites the cells that an aggregate has logged in the state of its expiry times. See Periods.
func RewritePeriods(keyColumns int, rewrite plan.RewriteValue) plan.RewriteRow {
	const logMap = 1
	entry := func(cells []byte) ([]byte, error) {
		if len(cells) == 0 { // the key had no row when the log began
			return cells, nil
		}
		return rewrite(cells)
	}
	return func(row plan.StoredRow) ([]byte, error) {
		if state.IsIndexKey(row.Key) {
			return opstate.RewriteTail(row, keyColumns, logMap, entry)
		}
		r := enc.NewReader(row.Value)
		r.Varint()
		if len(r.Rest()) == 0 { // the key has only an expiry time
			return row.Value, r.Err()
		}
		r.Varint()  // the start of the last period
		r.Varint()  // its end
		r.Uvarint() // Periods.added
		r.Bytes()   // the earlier periods
		return opstate.RewriteNextMap(row.Value, r, entry)
	}
}

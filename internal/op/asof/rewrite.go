package asof

import (
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// RewriteHistory rewrites the table's rows in the state and the index of a History.
func RewriteHistory(rewrite plan.RewriteValue) plan.RewriteRow {
	skipClock := func(r *enc.Reader) { r.Varint() }
	return rewriteAfter(skipClock, func(delta []byte) ([]byte, error) {
		if len(delta) == 0 || delta[0] != plan.TableSets {
			return delta, nil
		}
		row, err := rewrite(delta[1:])
		return append([]byte{plan.TableSets}, row...), err
	})
}

// RewriteWait rewrites the rows in the state and the index of a Wait.
func RewriteWait(rewrite plan.RewriteValue) plan.RewriteRow {
	return rewriteAfter(func(r *enc.Reader) { readWaitHeader(r) }, rewrite)
}

// rewriteAfter rewrites the map that follows the header of each key's value.
func rewriteAfter(skipHeader func(*enc.Reader), rewrite plan.RewriteValue) plan.RewriteRow {
	return func(row plan.StoredRow) ([]byte, error) {
		if state.IsIndexKey(row.Key) {
			return rewrite(row.Value)
		}
		r := enc.NewReader(row.Value)
		skipHeader(r)
		return opstate.RewriteLastMap(row.Value, r, rewrite)
	}
}

func readWaitHeader(r *enc.Reader) WaitHeader {
	return WaitHeader{Wake: r.Varint(), Rows: r.Uvarint(), Latest: r.Varint(), LastRow: r.Uvarint()}
}

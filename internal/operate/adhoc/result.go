package adhoc

import (
	"errors"
	"math"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/state"
)

// result collects the rows of a query, and applies its ORDER BY, OFFSET and LIMIT.
type result struct {
	txid    batch.Txid
	columns []state.Column
	order   opstate.ByValues
	// The rows with the numbers from first, and below end, are written.
	first, end int64
	warnings   []string

	space  *spill.Space
	sorter *spill.Sorter
	added  int64
	key    []byte
	sorted *spill.Cursor // set by finish
}

func newResult(c *compiled, txid batch.Txid, maxRows int64, space *spill.Space) *result {
	limit := math.MaxInt64 - c.Offset
	if c.Limit >= 0 {
		limit = min(limit, c.Limit)
	}
	if maxRows > 0 {
		limit = min(limit, maxRows)
	}
	return &result{
		txid: txid, columns: c.columns, order: c.Descending, first: c.Offset, end: c.Offset + limit,
		space: space, sorter: space.NewSorter(),
	}
}

// full reports whether no further row could be part of the result.
func (r *result) full() bool { return len(r.order) == 0 && r.added >= r.end && r.space.Err() == nil }

var errFull = errors.New("the result has enough rows")

// add implements catalog.Catalog.Answer.
func (r *result) add(row []byte) (err error) {
	if r.full() {
		return errFull
	}
	sortValues := row
	for range r.columns {
		if _, sortValues, err = value.ViewBinary(sortValues); err != nil {
			return err
		}
	}
	r.key = r.order.AppendSortKey(r.key[:0], sortValues)
	r.sorter.Add(0, spill.Entry{Key: r.key, Value: row[:len(row)-len(sortValues)]})
	r.added++
	return r.space.Err()
}

// finish sorts the rows.
func (r *result) finish() error {
	r.sorted = r.space.Sorted(r.sorter.Runs(), 0)
	return r.space.Err()
}

func (r *result) writeTo(w query.RowWriter) (err error) {
	query.Warn(w, r.warnings...)
	if err := w.Begin(r.txid, r.columns); err != nil {
		return err
	}
	var row []value.Value
	for n := int64(0); n < r.end && r.sorted.Next(); n++ {
		if n < r.first {
			continue
		}
		if row, err = value.DecodeRow(row[:0], r.sorted.Value); err != nil {
			return err
		}
		if err := w.Row(row); err != nil {
			return err
		}
	}
	return r.sorted.Err()
}

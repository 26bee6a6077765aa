package sliding

import (
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file serves the migrations of an edited aggregate.

// Rewrite converts the cells in the rows of a state with plan.RoleSlides.
func Rewrite(cells plan.RewriteValue) plan.RewriteRow {
	return func(row plan.StoredRow) ([]byte, error) {
		if state.IsIndexKey(row.Key) {
			return cells(row.Value)
		}
		v, err := readValue(row.Value)
		if err != nil {
			return nil, err
		}
		out := enc.AppendVarint(enc.AppendVarint(nil, v.wake), v.next)
		for _, total := range [][]byte{v.running, v.counts} {
			if len(total) > 0 {
				if total, err = cells(total); err != nil {
					return nil, err
				}
			}
			out = enc.AppendBytes(out, total)
		}
		for _, saved := range [][]byte{v.pending, v.remainders} {
			if saved, err = opstate.RewriteMap(saved, cells); err != nil {
				return nil, err
			}
			out = enc.AppendBytes(out, saved)
		}
		return out, nil
	}
}

// OpenRows calls visit for each window that a row of a state with plan.RoleSlides holds. visit gets a key of the results,
// and the cells that must be merged into that row. They are valid during the call.
func OpenRows(layout *state.Window, row plan.StoredRow, visit func(key, cells []byte) error) error {
	if state.IsIndexKey(row.Key) {
		return nil
	}
	o := newOperator(Number(layout))
	c := &plan.KeyContext{Index: row.Index()}
	c.Emit = func(b []byte) error {
		r := enc.NewReader(b)
		key := o.windows.AppendRowKey(nil, r.Varint(), row.Key)
		return visit(key, r.Rest())
	}
	if err := o.load(c, row.Key, row.Value); err != nil {
		return opstate.Corrupt(err)
	}
	if _, _, err := o.emitBefore(math.MaxInt64); err != nil {
		return err
	}
	return c.Index.Err()
}

// RewriteCounted converts the values of a Counted with a number of stored functions. origins has the previous position of
// each function among those, or plan.Added. The timers stay as they are.
func RewriteCounted(stored int, origins []int) plan.RewriteValue {
	was := NewCounted(Windows{}, stored)
	return func(val []byte) ([]byte, error) {
		wake, err := was.load(val)
		sets := make([]spanSet, len(origins))
		for i, from := range origins {
			if from != plan.Added {
				sets[i] = was.sets[from]
			}
		}
		return appendSets(nil, wake, sets), err
	}
}

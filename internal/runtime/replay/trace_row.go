package replay

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// tracedRow is a stored row whose value follows the writes of the batches.
type tracedRow struct {
	query.Evidence        // AllowsReads is nil for the row that the caller has asked for
	value          []byte // nil if there is no row
}

// rowsToTrace returns a row, followed by those that say whether its state is complete.
func rowsToTrace(p *plan.Plan, db *pebblestate.DB, name string, key []byte) ([]*tracedRow, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	rows := []*tracedRow{{Evidence: query.Evidence{State: name, Key: key}}}
	for _, e := range query.NewAnswers(p).Evidence(snap, name) { // only the batches of p are traced
		rows = append(rows, &tracedRow{Evidence: e})
	}
	return rows, nil
}

// read takes the value from a snapshot.
func (r *tracedRow) read(ctx context.Context, snap *pebblestate.Snapshot) error {
	value, ok, err := snap.Get(ctx, r.State, r.Key)
	if ok {
		r.value = append([]byte{}, value...)
	}
	return err
}

// rowWrite is one batch's write to a row. The drop of its window precedes the write.
type rowWrite struct {
	dropped bool
	write   *state.Write
}

// replaces reports whether the result is independent of the previous value.
func (w *rowWrite) replaces() bool { return w.dropped || w.write != nil && w.write.Op != state.Merge }

// find copies a batch's write to the row.
func (r *tracedRow) find(sets []*state.WriteSet) (w rowWrite, _ error) {
	i := slices.IndexFunc(sets, func(s *state.WriteSet) bool { return s.State == r.State })
	if i < 0 {
		return w, nil
	}
	w.dropped = slices.ContainsFunc(sets[i].DropWindows, func(start []byte) bool { return bytes.HasPrefix(r.Key, start) })
	write, found, err := sets[i].Find(r.Key)
	if found {
		w.write = &state.Write{Op: write.Op, Value: append([]byte{}, write.Value...)}
	}
	return w, err
}

// apply advances the value by one write. It does not modify the previous value.
func (r *tracedRow) apply(w rowWrite) (err error) {
	if w.dropped {
		r.value = nil
	}
	switch {
	case w.write == nil:
	case w.write.Op == state.Delete:
		r.value = nil
	case w.write.Op == state.Merge && r.value != nil:
		r.value, err = aggcell.Merge(nil, r.value, w.write.Value)
	case w.write.Op == state.Merge:
		r.value, err = aggcell.Folded(w.write.Value)
	default:
		r.value = w.write.Value
	}
	return err
}

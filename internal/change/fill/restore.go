package fill

import (
	"context"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Restore replaces the rows that a staged store has in a span of a state's keys with those of the host. No batch may run.
func (e *Env) Restore(ctx context.Context, staged *pebblestate.DB, name string, keys state.Span) error {
	w := NewWriter(e, staged, name)
	w.asReset = true
	if err := w.writeSpan(ctx, staged, keys, state.Delete); err != nil {
		return err
	}
	return w.writeSpan(ctx, e.Host, keys, state.Set)
}

// writeSpan sets or deletes each row that a store has in a span.
func (w *Writer) writeSpan(ctx context.Context, from *pebblestate.DB, keys state.Span, op state.Op) error {
	snap, err := from.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for row, err := range snap.Scan(ctx, w.name, keys.From, keys.To) {
		if err != nil {
			return err
		}
		if op == state.Delete {
			row.Value = nil
		}
		if err := w.Write(ctx, op, row.Key, row.Value); err != nil {
			return err
		}
	}
	return w.Flush(ctx)
}

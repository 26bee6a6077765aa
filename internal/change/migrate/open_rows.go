package migrate

import (
	"bytes"
	"context"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/change/relayout"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// addOpenRows adds the step that writes the rows of an aggregate's hidden windows to a staged store, which has its other
// rows by then. No batch runs meanwhile.
func (f *filling) addOpenRows(open *relayout.OpenRows, into *pebblestate.DB) {
	if !definition.Holds(f.r.Change.Stored)(open.From.Name) {
		return
	}
	f.steps = append(f.steps, func(ctx context.Context, _ bool) error {
		if err := f.writeOpenRows(ctx, open, into); err != nil {
			return phrase.Errorf("writing the open windows of %s: %w", f.label(open.To), err)
		}
		return nil
	})
}

func (f *filling) writeOpenRows(ctx context.Context, open *relayout.OpenRows, into *pebblestate.DB) error {
	snap, err := f.env.Host.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	out := fill.NewWriter(&f.env, into, open.To)
	merge := func(key, cells []byte) error { return out.Write(ctx, state.Merge, key, cells) }
	row := paging.StoredRow(ctx, snap, open.From.Name, open.From.Name)
	for stored, err := range (paging.Reader{Snapshot: snap, Schema: &open.From}).Rows(ctx, state.Span{}, nil) {
		if err != nil {
			return err
		}
		row.Key = bytes.Clone(stored.Key)
		row.Value = stored.Value
		if err := open.Each(row, merge); err != nil {
			return err
		}
	}
	return out.Flush(ctx)
}

package migrate

import (
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// The open windows of a state that loses its allowed lateness become unsent: see compute.AsUnsent. All readers get their
// rows when they close, so a fill leaves those rows out.

// withUnsentWindows replaces the windows of the states in Edits.Unsent, among those that the switch writes.
func (f *switchRows) withUnsentWindows(windows rows) rows {
	parts := []rows{withoutStates(windows, f.Unsent)}
	for _, name := range f.Unsent {
		stored := f.underName(compute.WindowsSchema().Name, cmp.Or(f.Duplicates[name], f.oldName(name)), name)
		parts = append(parts, mapped(stored, func(row pebblestate.Row) (pebblestate.Row, error) {
			row.Value = compute.AsUnsent(row.Value)
			return row, nil
		}))
	}
	return concat(parts...)
}

// unsentWindows returns the sorted, encoded starts of the windows that are unsent after the migration, by the stored
// names of their states.
func (f *filling) unsentWindows(ctx context.Context) (map[string][][]byte, error) {
	snap, err := f.env.Host.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	all := map[string][][]byte{}
	for row, err := range snap.Scan(ctx, compute.WindowsSchema().Name, nil, nil) {
		if err != nil {
			return nil, err
		}
		state, start, err := value.DecodeKey(row.Key)
		if err != nil {
			return nil, err
		}
		name := state.Str()
		if slices.Contains(f.edits.Unsent, f.edits.newName(name)) {
			row.Value = compute.AsUnsent(row.Value)
		}
		if compute.IsUnsent(row.Value) {
			all[name] = append(all[name], slices.Clone(start))
		}
	}
	return all, nil
}

package migrate

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/txstate"
)

// This file finds the stored results that a step of a fill reads.

// locateResults returns the input of each source of a step's plan, by the name of its state.
func (f *filling) locateResults(ctx context.Context, d *plan.Plan) (map[string]fill.Input, error) {
	unsent, err := f.unsentWindows(ctx)
	if err != nil {
		return nil, err
	}
	inputs := map[string]fill.Input{}
	for _, s := range d.Sources {
		in := f.inputOf(s.ID)
		if query.HasPrivateRows(s.Results) && !f.edits.fills(s.ID) {
			if in, err = f.gather(ctx, s.Results); err != nil {
				return nil, err
			}
		}
		if !f.edits.fills(s.ID) {
			in.Omitted = unsent[f.edits.oldName(s.ID)]
		}
		inputs[s.ID] = in
	}
	return inputs, nil
}

// gather locates a kept operator that computes its results from several states. It reads them by their new names from
// one store, so they are copied if any of them is renamed or rewritten.
func (f *filling) gather(ctx context.Context, e *plan.Exchange) (fill.Input, error) {
	inputs := map[string]fill.Input{}
	var names []string
	for _, st := range e.Private() {
		names = append(names, st.Schema.Name)
		inputs[st.Schema.Name] = f.inputOf(st.Schema.Name)
	}
	if shared := e.Process().Shared; shared != "" {
		names = append(names, shared)
		inputs[shared] = f.inputOf(shared)
		if f.edits.fills(shared) { // the stored one has the same rows for this join
			inputs[shared] = fill.Input{Store: f.env.Host, State: f.edits.oldName(shared)}
		}
	}
	moves := func(name string) bool { return inputs[name].Store != f.env.Host || inputs[name].State != name }
	if !slices.ContainsFunc(names, moves) {
		return inputs[names[0]], nil
	}
	db, err := f.stage(ctx)
	if err != nil {
		return fill.Input{}, err
	}
	for _, name := range names {
		m := fill.NewMapping(&f.env, inputs[name], fill.Unchanged, db, name, f.subject())
		f.closers = append(f.closers, m)
		f.steps = append(f.steps, func(ctx context.Context, _ bool) error { return m.Round(ctx) })
	}
	return fill.Input{Store: db, State: names[0]}, nil
}

// windowsOf lists the windows of a state. The result is not nil.
func (f *filling) windowsOf(ctx context.Context, name string) ([]fill.Window, error) {
	index := fill.Input{Store: f.env.Host, State: f.edits.oldName(name)}
	if f.edits.fills(name) {
		index = f.inputOf(name)
	}
	snap, err := index.Store.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	windows := []fill.Window{}
	prefix := value.AppendKeyString(nil, index.State)
	for row, err := range snap.Scan(ctx, compute.WindowsSchema().Name, prefix, enc.PrefixEnd(prefix)) {
		if err != nil {
			return nil, err
		}
		start, closedAt, err := compute.WindowOf(row.Key, row.Value)
		if err != nil {
			return nil, err
		}
		if start, err = aggregate.MoveWindow(start, f.edits.delayOf(name)); err != nil {
			return nil, err
		}
		windows = append(windows, fill.Window{Start: start, ClosedAt: closedAt})
	}
	return windows, nil
}

// closingWatermarks returns, for each of some states, the watermark by which the last batch would have closed its windows.
// If the ledger no longer says that, the windows stay open until the next batch.
func (f *filling) closingWatermarks(ctx context.Context, states []string) (map[string]int64, error) {
	before, err := f.watermarksBeforeLastBatch(ctx)
	if err != nil {
		return nil, err
	}
	all := map[string]int64{}
	for _, e := range f.Plan.Exchanges {
		if slices.ContainsFunc(states, e.ClosesWindowsOf) {
			all[e.OwnState().Schema.Name] = f.leastWatermark(e.OwnState(), before)
		}
	}
	return all, nil
}

// leastWatermark returns the event time of a state, given the watermark of each source that has one.
func (f *filling) leastWatermark(st *plan.State, bySource map[string]int64) int64 {
	least := int64(math.MaxInt64)
	for _, i := range st.TimeSources {
		at, known := bySource[f.Plan.Sources[i].ID]
		if !known {
			at = txstate.NoTime
		}
		least = min(least, at)
	}
	return least
}

// watermarksBeforeLastBatch returns those of each source, by its new name.
func (f *filling) watermarksBeforeLastBatch(ctx context.Context) (map[string]int64, error) {
	all := map[string]int64{}
	first, last := f.env.Host.Ledger()
	passedBatch := false
	for txid := last; txid >= max(first, 1); txid-- {
		for e, err := range f.env.Host.Store().Entries(ctx, txid, txid) {
			if err != nil {
				return nil, err
			}
			if passedBatch {
				for _, w := range e.Watermarks {
					all[cmp.Or(f.edits.Sources[w.Source], w.Source)] = w.Time
				}
				return all, nil
			}
			passedBatch = !e.Reset
		}
	}
	return all, nil
}

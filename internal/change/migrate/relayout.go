package migrate

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/change/relayout"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// addRelayouts adds the steps for the operators and views that keep their rows with other columns. They write to a store
// of their own, because an earlier step may have staged their input under the same names.
func (f *filling) addRelayouts(ctx context.Context) error {
	if len(f.r.Rewrites) == 0 {
		return nil
	}
	db, err := f.stage(ctx)
	for i := 0; i < len(f.r.Rewrites) && err == nil; i++ {
		err = f.addRelayout(ctx, &f.r.Rewrites[i], db)
	}
	return err
}

func (f *filling) addRelayout(ctx context.Context, w *plandiff.Rewrite, into *pebblestate.DB) error {
	steps, err := relayout.Steps(w, f.Plan)
	if err != nil {
		return err
	}
	holds := definition.Holds(f.r.Change.Stored)
	steps = slices.DeleteFunc(steps, func(s relayout.Step) bool { // an empty copy of the input would count as a complete one
		from := f.inputOf(s.From)
		return from.Store == f.env.Host && !holds(from.State)
	})
	for _, s := range steps {
		var m *fill.Mapping
		if s.Value != nil {
			get := func(key []byte) ([]byte, bool, error) { return m.Get(ctx, key) }
			s.Row = func(key, val []byte) (_, _ []byte, err error) {
				val, err = s.Value(plan.StoredRow{Key: key, Value: val, Shards: into.Shards(), Get: get})
				return key, val, err
			}
		}
		m = fill.NewMapping(&f.env, f.inputOf(s.From), s.Row, into, s.To.Name, f.Plan.Outline.Label(w.Is.Rows.Name))
		if s.Packed {
			m.Unpack(&s.To)
		}
		f.closers = append(f.closers, m)
		f.steps = append(f.steps, func(ctx context.Context, _ bool) error { return m.Round(ctx) })
		if s.Open != nil {
			f.addOpenRows(s.Open, into)
		}
	}
	for _, s := range steps {
		f.edits.Staged = slices.DeleteFunc(f.edits.Staged, func(o pebblestate.StagedState) bool { return o.Schema.Name == s.To.Name })
		f.provide(into, s.To)
	}
	return nil
}

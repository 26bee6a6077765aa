package query

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// checkFirstLoad fails for a store without batches if a run has begun to copy tables into it. It needs no plan.
func checkFirstLoad(ctx context.Context, snap *pebblestate.Snapshot) error {
	progress, receives, err := inbox.Progress(ctx, snap)
	if err != nil || !receives {
		return err
	}
	return stillLoading("the pipeline", progress)
}

// Loaded returns the snapshot from which a state of a plan is read: see Answers.Rewind. It fails if the state needs rows
// that have not been copied yet, or that are suspended.
func Loaded(p *plan.Plan, snap *pebblestate.Snapshot, state string) (*pebblestate.Snapshot, error) {
	if !slices.ContainsFunc(p.Sources, func(s *plan.Source) bool { return s.Received != nil }) {
		return snap, nil
	}
	a := NewAnswers(p)
	snap = a.Rewind(snap, state).Snapshot
	return snap, cmp.Or(a.CheckSuspended(snap, state), a.checkLoaded(snap, state))
}

// checkLoaded fails if one of some states needs rows or columns of a table that have not been copied from its database
// yet. Before the first batch, all states do. Without states it checks all tables.
func (a *Answers) checkLoaded(snap *pebblestate.Snapshot, states ...string) error {
	if at := a.loadedAt.Load(); at != 0 && uint64(snap.Txid()) >= at {
		return nil
	}
	ctx, complete := context.Background(), true // the reads are local
	for _, s := range a.plan.Sources {
		if s.Received == nil {
			continue
		}
		columns, loaded, err := replica.Unloaded(ctx, snap.Get, s.Received)
		if err != nil {
			return err
		}
		if len(columns) == 0 {
			continue
		}
		complete = false
		needs := func(state string) bool { return a.needs(state, s.Received, columns, loaded) }
		if snap.Txid() > 0 && len(states) > 0 && !slices.ContainsFunc(states, needs) {
			continue
		}
		progress, receives, err := inbox.Progress(ctx, snap)
		if err != nil {
			return err
		}
		if receives || snap.Txid() == 0 { // otherwise a test has supplied the rows
			return stillLoading("table "+s.Received.State, progress)
		}
	}
	if complete {
		a.loadedAt.Store(uint64(snap.Txid()))
	}
	return nil
}

// needs reports whether a state depends on a table that is not loaded, or else on some of its columns.
func (a *Answers) needs(state string, source *plan.Received, columns []string, loaded bool) bool {
	if source.Readers == nil {
		d := a.plan.Definition.State(state)
		return d != nil && slices.Contains(a.plan.Definition.SourcesOf(d.Paths), source.Table.Source)
	}
	used, reads := source.Readers[state]
	return reads && (!loaded || slices.ContainsFunc(used, func(c string) bool { return slices.Contains(columns, c) }))
}

func stillLoading(subject, progress string) error {
	cause := fmt.Errorf("%s is still loading: %s", subject, cmp.Or(progress, "the copied rows are not applied yet"))
	return batch.NewError(batch.Transient, batch.CodeLoading, "query", cause, "try again later; the pipeline must be running")
}

// states lists the states that the table's rows are read from.
func (t *Table) states() []string {
	if t.Stream == nil {
		return []string{t.Schema.Name}
	}
	var names []string
	for _, p := range t.Stream.Parts {
		names = append(names, p.Exchange.Rows().Schema.Name)
	}
	return names
}

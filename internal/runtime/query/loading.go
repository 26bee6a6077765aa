package query

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// checkFirstLoad fails for a store without batches if a run has begun to copy tables into it. It needs no plan.
func checkFirstLoad(ctx context.Context, snap *pebblestate.Snapshot) error {
	loading, err := inbox.LoadingOf(ctx, snap)
	if err != nil || !loading.Begun {
		return err
	}
	return stillLoading("the pipeline", loading.Progress)
}

// completeSince records the txid from which a table or a total is known to be complete. It is valid for only one layout
// of the store, because a migration, which changes the layout, can remove the rows again.
type completeSince struct {
	layout uint64
	txid   batch.Txid
}

func completeAt(snap *pebblestate.Snapshot) *completeSince {
	return &completeSince{layout: pebblestate.LayoutOf(snap), txid: snap.Txid()}
}

// covers reports whether c applies to a snapshot. c may be nil.
func (c *completeSince) covers(snap *pebblestate.Snapshot) bool {
	return c != nil && c.layout == pebblestate.LayoutOf(snap) && snap.Txid() >= c.txid
}

// checkLoaded fails if any of the given states needs rows or columns of a table that have not been copied from its
// database yet. Before the first batch, all states do.
func (a *Answers) checkLoaded(ctx context.Context, snap *pebblestate.Snapshot, states []string) error {
	if a.loaded.Load().covers(snap) {
		return nil
	}
	complete := true
	for _, r := range a.replicas {
		columns, loaded, err := replica.Unloaded(ctx, snap.Get, r.Received)
		if err != nil {
			return err
		}
		unchecked, err := inbox.AwaitsCheck(ctx, snap, r.Received)
		if err != nil {
			return err
		}
		loaded = loaded && !unchecked
		if loaded && len(columns) == 0 {
			continue
		}
		complete = false
		waits := func(state string) bool { return !loaded && r.feeds(state) || r.feedsFrom(columns, state) }
		if snap.Txid() > 0 && !slices.ContainsFunc(states, waits) {
			continue
		}
		loading, err := inbox.LoadingOf(ctx, snap)
		if err != nil {
			return err
		}
		if !loading.Supplied || snap.Txid() == 0 {
			return stillLoading("table "+r.State, loading.Progress)
		}
	}
	if complete {
		a.loaded.Store(completeAt(snap))
	}
	return nil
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

package replay

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// The ledger does not say whether a run applied the files of a source in order. It did if its plan already had one of the
// states that need that order now.

// fileHistory returns the batches of a fill that depends on the order of a source's files.
func (r *run) fileHistory(ctx context.Context, s *plan.Source) fileHistory {
	history := fileHistory{entries: r.filledEntries(ctx)}
	if r.input != nil {
		history.synthetic = batch.Txid(r.input.batches())
	}
	orders := map[uint64]bool{r.sum: true} // by the hash of a plan
	history.wasOrdered = func(e *txstate.Entry) bool {
		if _, isKnown := orders[e.Plan]; !isKnown {
			was, _ := r.definition(ctx, e.Plan) // an unknown plan has no states
			orders[e.Plan] = hadOrderedState(&was, r.plan, s)
		}
		return orders[e.Plan] && !upgrade.IgnoredOrderOfFiles(e.Semantics)
	}
	return history
}

// hadOrderedState reports whether an earlier definition has one of the states of p that depend on the order of a source.
func hadOrderedState(was *plan.Definition, p *plan.Plan, s *plan.Source) bool {
	return slices.ContainsFunc(p.Exchanges, func(e *plan.Exchange) bool {
		if e.Rows() == nil || !slices.Contains(s.OrderedExchanges, e.Name) {
			return false
		}
		is := &e.Rows().Schema
		old := was.State(is.Name)
		return old != nil && slices.Contains(plan.SourcesOf(old.Paths), s.ID) && hasOperationsOf(&old.Schema, is)
	})
}

// hasOperationsOf reports whether a state has the kind, the key and all aggregate functions of another.
func hasOperationsOf(was, is *state.Schema) bool {
	isNew := func(c state.Column) bool {
		return c.Agg != "" && !slices.ContainsFunc(was.Values, func(old state.Column) bool { return old.Agg == c.Agg })
	}
	return was.Kind == is.Kind && slices.Equal(was.Key, is.Key) && !slices.ContainsFunc(is.Values, isNew)
}

package query

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// total is an aggregate without groups in SQL. It gets its row from the first batch of a new pipeline, or from the first
// after its table has been added. Until then, the views over it lack rows that they would have even without input.
type total struct {
	state   string
	key     []byte
	written atomic.Pointer[completeSince]
}

// totalsByView returns the totals that each view of a plan is computed from.
func totalsByView(p *plan.Plan) map[string][]*total {
	all := map[string][]*total{}
	for _, e := range p.Exchanges {
		if e.Total == nil || !e.Total.Eager || p.Definition == nil {
			continue
		}
		t := &total{state: e.Rows().Schema.Name, key: e.Total.Key}
		own := e.OwnState().Schema.Name
		for _, d := range p.Definition.States {
			if name := d.Schema.Name; d.NeedsAllInput && (name == own || slices.Contains(d.Joins, own)) {
				all[name] = append(all[name], t)
			}
		}
	}
	return all
}

// checkTotals refuses the views over a total that has no row yet.
func (a *Answers) checkTotals(ctx context.Context, snap *pebblestate.Snapshot, states []string) error {
	for _, view := range states {
		for _, t := range a.totals()[view] {
			switch pending, err := t.isPending(ctx, snap, view); {
			case err != nil:
				return err
			case pending:
				return stillLoading(a.plan.Outline.Label(view), "its first batch has not committed")
			}
		}
	}
	return nil
}

// isPending reports whether a view still waits for the total's row.
func (t *total) isPending(ctx context.Context, snap *pebblestate.Snapshot, view string) (bool, error) {
	if t.written.Load().covers(snap) {
		return false, nil
	}
	if _, exists := snap.Schema(view); !exists || snap.Txid() == 0 {
		return true, nil
	}
	if _, exists := snap.Schema(t.state); !exists { // the view's stored plan has other operators
		return false, nil
	}
	_, found, err := snap.Get(ctx, t.state, t.key)
	if found {
		t.written.Store(completeAt(snap))
	}
	return !found, err
}

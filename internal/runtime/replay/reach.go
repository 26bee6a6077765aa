package replay

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// EarliestStart returns the lowest txid of a copy of the store from which a replay with p reaches txid to. That batch
// may be recorded and not yet committed. The error has batch.CodePlanChanged if another pipeline has made it.
// EarliestStart reads no input.
func EarliestStart(ctx context.Context, p *plan.Plan, store *pebblestate.DB, to batch.Txid) (batch.Txid, error) {
	r := newRun(p, Options{Store: store})
	if err := r.followStore(ctx); err != nil {
		return 0, err
	}
	head, err := store.Store().Load(ctx)
	if err != nil {
		return 0, err
	}
	for i := range head.Recorded {
		if e := &head.Recorded[i]; e.Txid <= to && !r.reproduces(ctx, e.Plan) {
			return 0, r.otherPlanError(ctx, e, fmt.Sprintf("txid %d was made by another pipeline than this", e.Txid))
		}
	}
	s, err := r.stretch(ctx, to, false)
	if err != nil {
		return 0, err
	}
	if s.held == 0 { // the ledger has been trimmed beyond it
		return to, nil
	}
	return max(s.first, s.held) - 1, nil
}

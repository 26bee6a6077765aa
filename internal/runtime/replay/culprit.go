package replay

import (
	"context"

	"github.com/tridentd/tridentd/internal/runtime/verify/purity"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/pebblestate"
)

// findFunction runs the batch that differs again, until a function gives two results for one input, and adds that
// function to d. It finds none if the function has been edited, or depends on something that stays the same meanwhile,
// such as the date. If the batch matches its entry after all, it commits in db.
func (r *run) findFunction(ctx context.Context, db *pebblestate.DB, d *Different) {
	if r.plan.Probes == nil {
		return
	}
	if e := r.entry(ctx, d.Txid); e != nil && upgrade.IsEarlier(e.Semantics) {
		return
	}
	var calls purity.Comparer
	defer r.plan.Probes.Observe(&calls)()
	begins := r.o.Begins
	r.o.Begins = nil // these runs are no progress
	defer func() { r.o.Begins = begins }()
	for calls.NextRun() && ctx.Err() == nil {
		_, done := db.Ledger()
		if done >= d.Txid {
			break
		}
		r.drive(ctx, db, done+1, d.Txid, d.Txid) //nolint:errcheck // it is expected to differ, and only the calls matter
	}
	if f := calls.Finding(); f != nil {
		f.Varied = "nothing; the batch was run again"
		d.culprit = f.String()
	}
}

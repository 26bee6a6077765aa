package datadir

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// unchecked is query.ReadGate.Unchecked for a rebuilt store.
func (h *history) unchecked(ctx context.Context, db *pebblestate.DB, states ...string) (all []*plan.Received, _ error) {
	err := withSnapshot(db, func(snap *pebblestate.Snapshot) (err error) {
		all, err = h.gate.Unchecked(ctx, snap, states...)
		return err
	})
	return all, err
}

// markChecked tells a rebuilt store which generated columns the batches after its base, up to txid, have checked. If
// states are given, only the tables beneath those count.
func (h *history) markChecked(ctx context.Context, db *pebblestate.DB, base, txid batch.Txid, states []string) error {
	tables, err := h.unchecked(ctx, db, states...)
	if err != nil {
		return err
	}
	for _, table := range tables {
		for e, err := range h.db.Store().Entries(ctx, base+1, txid) {
			if err != nil {
				return err
			}
			if !inbox.EndsCheck(e.Ranges, table) {
				continue
			}
			if err := inbox.MarkChecked(ctx, db, table); err != nil {
				return err
			}
			break
		}
	}
	return nil
}

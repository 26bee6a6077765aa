package reset

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// RecordSinks notes in the ledger that the progress of some sinks is reset, and returns the txid of the entry. If a batch
// is recorded, the note goes into its entry: that batch has the next txid, and other sinks may hold it already.
func RecordSinks(ctx context.Context, p *plan.Plan, db *pebblestate.DB, sinks []string, now time.Time) (batch.Txid, error) {
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return 0, err
	}
	if len(snap.Recorded) == 0 {
		e, err := write(ctx, db, p, Initial{}, now, sinks...)
		return e.Txid, err
	}
	record := snap.Recorded[0].Clone() // batches are delivered one at a time, so no target has a later one
	record.Attempt = batch.Attempt{Epoch: snap.Epoch, N: 1}
	record.ResetSinks = append(record.ResetSinks, sinks...)
	slices.Sort(record.ResetSinks)
	record.ResetSinks = slices.Compact(record.ResetSinks)
	return record.Txid, pebblestate.ReplaceRecorded(ctx, db, record)
}

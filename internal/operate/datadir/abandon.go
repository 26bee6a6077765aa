package datadir

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// Uncommitted describes the batches that a store has recorded but not committed.
type Uncommitted struct {
	After   batch.Txid // the last committed txid
	Batches int
	// Ranges is the input of the first batch, which is the only one that a sink can hold.
	Ranges []batch.Range
	// AtLeastOnce names the sinks that may have received the batches and cannot recognize their records in other
	// batches.
	AtLeastOnce []string
}

// Abandon discards the uncommitted batches of a stopped pipeline, so that the next run plans their records again. If
// there are any, it first calls approve, with the store locked, and changes nothing if that fails. It does not contact
// the sinks and external states that without names.
func Abandon(
	ctx context.Context, t *Target, without []string, approve func(Uncommitted) error,
) (u Uncommitted, err error) {
	db, err := t.open(ctx, t.Dir)
	if err != nil {
		return u, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	snap, err := db.Store().Load(ctx)
	u = (Uncommitted{After: snap.Txid, Batches: len(snap.Recorded)})
	if err != nil || u.Batches == 0 {
		return u, err
	}
	for _, r := range snap.Recorded[0].Ranges {
		if r.Start < r.End {
			u.Ranges = append(u.Ranges, r.Range)
		}
	}
	for _, s := range t.Plan.Sinks {
		if s.AtLeastOnce {
			u.AtLeastOnce = append(u.AtLeastOnce, s.Name)
		}
	}
	if err := approve(u); err != nil {
		return u, err
	}
	if len(t.Plan.ExternalStates) > 0 { // an external state is rolled back from the rows
		if err := t.gatherToChange(ctx, db); err != nil {
			return u, err
		}
	}
	return u, afterWrites(exec.Abandon(ctx, t.Plan, db, time.Now, without...))
}

package engine

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/reset"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Move sets the position of one partition:
//
//	Position batch.Position  embedded; its Next is the new offset
//	From     int64           where a partition that the store does not know would have started
type Move = reset.Move

// Reset changes source positions of a stopped pipeline, whose store db is open for writing, so that the next run skips
// or rereads records. It writes the positions and a ledger entry in one synced write, and returns the entry.
// admin.ResetOffsets is easier to use: it opens the store and finds the offsets.
func Reset(ctx context.Context, p *Pipeline, db *pebblestate.DB, moves []Move) (txstate.Entry, error) {
	pl, err := p.Plan()
	if err != nil {
		return txstate.Entry{}, err
	}
	return reset.Positions(ctx, pl, db, moves, time.Now())
}

// Abandon discards the batches of a stopped pipeline that are recorded but not committed, such as one that a sink
// rejects. The next run plans their records again, and the pipeline may change before it. p must be the pipeline that
// recorded them. Abandon fails if a sink holds one of them. An at-least-once sink may receive their records twice.
// admin.Abandon also opens the store.
func Abandon(ctx context.Context, p *Pipeline, db *pebblestate.DB) error {
	pl, err := p.Plan()
	if err != nil {
		return err
	}
	return exec.Abandon(ctx, pl, db, time.Now)
}

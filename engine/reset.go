package engine

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/admin/edit"
	"github.com/tridentd/tridentd/internal/exec"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Move is one partition that is set by hand.
type Move = edit.Move

// Reset sets positions of a pipeline at rest, whose store is open for writing: offsets are skipped or processed again on
// purpose. It is a ledger entry of its own, which it returns, in one synced write with the positions; the next run goes on
// from there.
func Reset(ctx context.Context, p *Pipeline, db *pebblestate.DB, moves []Move) (txstate.Entry, error) {
	pl, err := p.planOn(ctx, db)
	if err != nil {
		return txstate.Entry{}, err
	}
	return edit.Reset(ctx, db, moves, edit.ResetOptions{Build: Build(), PlanSum: pl.Sum(), Now: time.Now()})
}

// Abandon drops the batches of a pipeline at rest that were recorded and have not committed, such as one that a target refuses: the next
// run plans their records anew, and the pipeline may be changed before. p is the pipeline that recorded them. It is refused where a sink
// holds one of them; a sink that is at least once may be sent their records again in other batches.
func Abandon(ctx context.Context, p *Pipeline, db *pebblestate.DB) error {
	pl, err := p.planOn(ctx, db)
	if err != nil {
		return err
	}
	x := exec.New(exec.Config{
		Plan: pl, DB: db, Shards: db.Shards(), Build: Build(), PlanSum: pl.Sum(), Now: time.Now,
		Delivery: exec.Delivery{Deliver: true},
	})
	return errors.Join(x.Abandon(ctx), x.Close(ctx))
}

// planOn compiles the pipeline under the semantics that a store keeps.
func (p *Pipeline) planOn(ctx context.Context, db *pebblestate.DB) (*plan.Plan, error) {
	pl, err := p.Plan()
	if err != nil {
		return nil, err
	}
	return exec.PlanOn(ctx, db, pl, hclog.NewNullLogger())
}

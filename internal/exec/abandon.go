package exec

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
)

// Abandon is called instead of Open. It forgets the batches that were recorded and have not committed, so that their records are planned
// anew, by any plan. It is refused where a sink's target holds one of them; the tables of outside states are brought back. What a sink
// that is at least once was sent can't be known, nor taken back.
func (x *Executor) Abandon(ctx context.Context) error {
	// By the plan that recorded them: no other is sure to know every target that may hold one.
	snap, err := x.takeOver(ctx)
	if err != nil {
		return err
	}
	for _, t := range x.targets {
		if t.progress.Txid > snap.Txid {
			return x.located(sinkError(t.name, batch.NewError(batch.Permanent, batch.CodeSinkAhead, "",
				errors.New("the target holds the batch, which can't be taken back"), "run the pipeline as it is until the batch has committed")), t.progress.Txid)
		}
	}
	for _, t := range x.outside {
		if t.progress.Txid > snap.Txid {
			if err := x.refill(ctx, t, point{snap.Txid, snap.Chain}); err != nil {
				return x.located(err, 0)
			}
		}
	}
	return x.cfg.DB.ForgetRecorded(ctx)
}

// refusedForGood adds to a target's refusal of a batch what it takes to change that batch.
func refusedForGood(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent || e.Code != batch.CodeBadRecord && e.Code != batch.CodeBatchTooLarge {
		return err
	}
	c := *e
	c.Remedy = fmt.Sprintf("%s; the batch is recorded and comes again as it is: before changing the pipeline, drop it with the command abandon", e.Remedy)
	return &c
}

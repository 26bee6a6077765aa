package exec

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Abandon discards the batches that the store of a stopped pipeline has recorded but not committed. It fails if a sink
// holds one of them. It does not contact the sinks and external states that without names.
func Abandon(ctx context.Context, p *plan.Plan, db *pebblestate.DB, now func() time.Time, without ...string) error {
	p, err := definition.PlanOn(ctx, db, p, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	x := New(Config{
		Plan: p, DB: db, Shards: db.Shards(), Build: Build(), PlanSum: p.Sum(), Now: now, settles: true,
		Delivery: Delivery{Deliver: true, Abandons: true, Without: without},
	})
	err = x.committer.targets.AdviseWithout(x.Abandon(ctx))
	return errors.Join(err, x.Close(ctx))
}

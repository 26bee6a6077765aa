package engine

import (
	"context"
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// checkUnchanged returns the error with which a run would refuse a store that needs a migration. It writes nothing.
func checkUnchanged(ctx context.Context, db *pebblestate.DB, pl *plan.Plan) error {
	head, err := db.Store().Load(ctx)
	if err != nil || head.Txid == 0 {
		return err
	}
	if pl, err = definition.PlanOn(ctx, db, pl, hclog.NewNullLogger()); err != nil {
		return err
	}
	is := definition.Of(pl)
	was, stored, err := definition.Stored(ctx, db, is)
	if err != nil {
		return err
	}
	r, err := plandiff.Resolve(was, is, stored, plandiff.Decisions{})
	if err != nil || len(r.Open) == 0 {
		return err
	}
	err = definition.Refused(r.Open)
	if e, ok := errors.AsType[*batch.Error](err); ok {
		if e.Pipeline = pl.Name; len(head.Recorded) > 0 {
			e.Remedy += "; a batch is recorded but not committed, so first run the previous version " +
				"until it commits, or drop it with `tridentd abandon FILE`"
		}
	}
	return err
}

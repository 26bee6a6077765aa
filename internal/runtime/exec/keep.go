package exec

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// KeepOptions are the settings of KeepOutput.
type KeepOptions struct {
	// Delete and NoDelete decide about the rows that a sink which upserts has and the store does not. If neither is
	// set, Approve gets those rows, and they are deleted if it agrees.
	Delete, NoDelete bool
	// Approve is called before any output changes. KeepOutput returns its error.
	Approve func(deliver.Keeping, []*deliver.ExtraRows) error
	// Gathered is deliver.Options.Gathered.
	Gathered *pebblestate.DB
	Logger   hclog.Logger
	Now      func() time.Time
}

// KeepOutput lets the next run finish the first recorded batch of a stopped pipeline, whatever it then computes. Sinks
// that have appended the batch keep that output, and all other targets go back to the last commit. The result is zero
// if no batch is recorded.
func KeepOutput(ctx context.Context, p *plan.Plan, db *pebblestate.DB, o KeepOptions) (deliver.Keeping, error) {
	if snap, err := db.Store().Load(ctx); err != nil || len(snap.Recorded) == 0 {
		return deliver.Keeping{}, err
	}
	p, err := definition.PlanOn(ctx, db, p, hclog.NewNullLogger())
	if err != nil {
		return deliver.Keeping{}, err
	}
	x := New(Config{
		Plan: p, DB: db, Shards: db.Shards(), Build: Build(), PlanSum: p.Sum(), Now: o.Now, Logger: o.Logger, settles: true,
		Delivery: Delivery{Deliver: true, Gathered: o.Gathered},
	})
	k, err := x.keepOutput(ctx, o)
	return k, errors.Join(x.located(err, k.Txid), x.Close(ctx))
}

// keepOutput writes the store last. Until then, a run still compares the batch with every sink that holds it.
func (x *Executor) keepOutput(ctx context.Context, o KeepOptions) (deliver.Keeping, error) {
	snap, err := x.takeOver(ctx)
	if err != nil {
		return deliver.Keeping{}, err
	}
	record := snap.Recorded[0].Clone() // batches are delivered one at a time, so no target has a later one
	k := x.committer.targets.PlanKeeping(&record, o.NoDelete)
	var extra []*deliver.ExtraRows
	if !o.Delete {
		if extra, err = x.committer.targets.FindExtraRows(ctx, k); err != nil {
			return k, err
		}
	}
	if err := o.Approve(k, extra); err != nil {
		return k, err
	}
	head, _ := x.line.state()
	kept, err := x.committer.targets.Keep(ctx, head, &record, k)
	if err != nil {
		return k, err
	}
	if len(kept) == 0 {
		return k, x.db().ForgetRecorded(ctx)
	}
	record.Attempt = batch.Attempt{Epoch: x.Epoch(), N: 1}
	record.Sinks = kept
	// Refusals name rows by their positions in the lost output, so the other targets must screen the batch again.
	record.Refusals = slices.DeleteFunc(record.Refusals, func(r txstate.Refusal) bool {
		return !slices.Contains(k.Kept, r.Sink)
	})
	return k, pebblestate.ReplaceRecorded(ctx, x.db(), record)
}

package compute

import (
	"cmp"
	"context"

	"github.com/tridentd/tridentd/internal/plan"
)

// customFold applies the deltas of a plan.Fold whose exchange has a plan.CustomAggregate, for one worker in one batch.
type customFold struct {
	applier plan.Applier
	context plan.KeyContext
	err     error // the first error in recording a rejected value
}

func newCustomFold(w *shardWorker) *customFold {
	f := &customFold{applier: w.exchange.Custom.NewApplier()}
	f.context = plan.KeyContext{
		Batch: w.job.Batch, OnBad: w.stages.OnBad, StepPolicies: w.stages.plan.StepPolicies, Meter: &w.meter,
		Skipped: w.job.Skipped,
		Reject: func(r plan.Rejected) {
			// Without a next stage, a shard gets its task only when it rejects a value.
			f.err = cmp.Or(f.err, w.beginTask(f.context.Shard))
			task := &w.frame.context
			task.Rejected = append(task.Rejected, r)
			f.err = cmp.Or(f.err, task.CheckRejected())
		},
	}
	return f
}

// updateCustom applies the concatenated deltas of a key, and returns its new value. If all their values are rejected,
// the key stays as it is and the result is nil.
func (w *shardWorker) updateCustom(ctx context.Context, key, deltas []byte, out *shardOutput) ([]byte, error) {
	if w.custom == nil {
		w.custom = newCustomFold(w)
	}
	old, _, err := w.readUnlessLong(ctx, w.exchange.OwnState(), w.old.state, out.shard, key, deltas)
	if err != nil {
		return nil, err
	}
	if err := w.pin(key, len(old)+len(deltas)); err != nil {
		return nil, err
	}
	c := &w.custom.context
	c.Shard = out.shard
	c.Key = key
	value, digested, err := w.custom.applier.Apply(c, old, deltas)
	if err = cmp.Or(w.custom.err, err); err != nil {
		return nil, w.operatorError(key, err)
	}
	if value == nil {
		return nil, nil
	}
	if old != nil && w.sends && w.retractions.stage != nil && !w.isInUnsent(key) {
		if err := w.retract(key, old); err != nil {
			return nil, err
		}
	}
	out.digest = out.digest.bytes(key).bytes(digested)
	out.changes++
	value = w.write(key, value, true, out)
	return value, w.spillIfNeeded(out)
}

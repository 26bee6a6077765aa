package compute

import (
	"context"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file keeps the row of a plan.Total in existence.

// visitsTotal reports whether the job visits the key of an exchange's total even without deltas.
func (j *Job) visitsTotal(e *plan.Exchange) bool {
	return e.Total != nil && !j.Legacy().OmitsEmptyTotal
}

// visit makes the only key of an exchange due.
func (in *shardInput) visit(key []byte, shards int) {
	in.due.Shards = make([][][]byte, shards)
	in.due.Shards[state.ShardOf(key, shards)] = [][]byte{key}
}

// createTotal writes and emits the vacant row of a total that has no operator, unless the row exists.
func (w *shardWorker) createTotal(ctx context.Context, st *plan.State, out *shardOutput) error {
	key, zero := w.exchange.Total.Key, st.Zero()
	if row, long, err := w.readUnlessLong(ctx, st, w.in.state, out.shard, key, zero); row != nil || long || err != nil {
		return err
	}
	out.digest = out.digest.bytes(key).bytes(zero)
	out.changes++
	w.write(key, zero, true, out)
	if !w.sends {
		return nil
	}
	return w.stage.Row(key, plan.AppendVacant(nil, zero))
}

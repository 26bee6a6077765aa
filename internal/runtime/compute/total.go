package compute

import (
	"context"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/state"
)

// This file keeps the row of a plan.Total in existence.

// dueOfTotal returns the only key of a total, as if its timer fired.
func dueOfTotal(t *plan.Total, shards int) exchange.Due {
	due := exchange.Due{Shards: make([][][]byte, shards)}
	due.Shards[state.ShardOf(t.Key, shards)] = [][]byte{t.Key}
	return due
}

// createTotal writes and emits the row that stands for empty input, for a total that has no operator, unless the row
// exists.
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
	return w.emit(key, plan.AppendVacant(nil, zero))
}

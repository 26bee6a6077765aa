package compute

import (
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A state that Appends is read and rewritten while a row is short. A long row gets merge operands that keep their
// deltas apart (aggcell.AppendSequence). Both ways give the same value and the same digest, so the choice may depend on a
// cache (TestLongListsChangeNoResult in package engine).

// longRow is the size of a long row, in bytes.
const longRow = 8 << 10

// readUnlessLong returns a row of st, nil if there is none, or reports that the row must get delta as a merge operand.
func (w *shardWorker) readUnlessLong(
	ctx context.Context, st *plan.State, rows *view, shard int, key, delta []byte,
) (row []byte, long bool, _ error) {
	var hash uint64
	appends := !w.stages.wholeRows(st)
	if appends {
		hash = xxhash.Sum64String(st.Schema.Name) ^ xxhash.Sum64(key)
		if w.stages.long.Has(hash) || rows.endsInOperand(shard, key) {
			return nil, true, nil
		}
	}
	w.reads++
	row, ok, err := rows.get(ctx, shard, key)
	switch {
	case !ok || err != nil:
		return nil, false, err
	case appends && len(row) >= longRow:
		// An operand whose cells differ from the row's would make the row unreadable, so the first operand is tested
		// against the row. If that fails, the caller gets the same error when it updates the row.
		if _, _, err := st.Update(nil, row, delta); err != nil {
			return row, false, nil
		}
		w.stages.long.Add(hash)
		return nil, true, nil
	}
	return row, false, nil
}

// readList returns a whole row of the exchange's output state, to which batches in flight may have added merge operands.
func (w *shardWorker) readList(ctx context.Context, st *plan.State, key []byte) (row []byte, ok bool, _ error) {
	shard := state.ShardOf(key, w.stages.Shards)
	if !w.old.output.endsInOperand(shard, key) {
		return w.old.output.get(ctx, shard, key)
	}
	// Those batches can commit at any moment. The snapshot's txid tells which operands its row already has.
	committed, err := w.stages.cfg.Store().Snapshot()
	if err != nil {
		return nil, false, err
	}
	defer committed.Close() //nolint:errcheck // it only reads
	if row, _, err = committed.Get(ctx, st.Schema.Name, key); err != nil {
		return nil, false, err
	}
	row = slices.Clone(row)
	for _, o := range slices.Backward(uncommitted(w.in.visible[1:], st.Schema.Name, w.job.Txid, committed.Txid())) {
		write, known, err := o.get(shard, key)
		switch {
		case !known:
		case write.Op != state.Merge:
			row = write.Value
		case row == nil:
			row, err = aggcell.Folded(write.Value)
		default:
			row, _, err = st.Update(nil, row, write.Value)
		}
		if err != nil {
			return nil, false, err
		}
	}
	return row, row != nil, nil
}

// extend implements plan.ListOutput.Extend.
func (w *shardWorker) extend(ctx context.Context, key []byte, deltas [][]byte, out *shardOutput) ([]byte, error) {
	st := w.exchange.OutputState()
	w.tmp = aggcell.AppendSequence(w.tmp[:0], deltas...)
	key, sequence := w.mem.copy(key), w.mem.copy(w.tmp)
	row, long, err := w.readUnlessLong(ctx, st, w.old.output, state.ShardOf(key, w.stages.Shards), key, sequence)
	if err != nil {
		return nil, err
	}
	stored := state.Write{Op: state.Merge, Key: key, Value: sequence}
	if long {
		if err := w.appended(ctx, st, key, len(sequence)); err != nil {
			return nil, err
		}
	} else {
		if size := len(row) + len(sequence); !w.growth.Fits(size) {
			return nil, w.growth.Check(size, w.nameKey(key))
		}
		if w.tmp, _, err = st.Update(w.tmp[:0], row, sequence); err == nil && row == nil {
			w.tmp, err = aggcell.Folded(w.tmp)
		}
		if err != nil {
			return nil, err
		}
		row = w.mem.copy(w.tmp)
		stored = writeOf(key, row)
	}
	out.rows = append(out.rows, writeOf(key, sequence))
	out.stored = append(out.stored, stored)
	return row, nil
}

// appended checks the size of a row that gets a merge operand of added bytes. See grew.
func (w *shardWorker) appended(ctx context.Context, st *plan.State, key []byte, added int) error {
	return w.grew(key, added, func() (int, error) {
		rows, err := w.stages.cfg.Store().State(st.Schema.Name)
		if err != nil {
			return 0, err
		}
		row, _, err := rows.Get(ctx, key)
		return len(row) + added, err
	})
}

// grew implements plan.ListOutput.Grew.
func (w *shardWorker) grew(key []byte, added int, size func() (int, error)) error {
	if !w.growth.Due(added) {
		return nil
	}
	n, err := size()
	if err != nil {
		return err
	}
	return w.growth.Check(n, w.nameKey(key))
}

// wholeRows reports whether batches must write the lists of st whole. Kept changes and traces must not depend on a
// cache, and are read without the store of their batch, where a reference could not be resolved.
func (s *Stages) wholeRows(st *plan.State) bool {
	return st == nil || !st.Appends || s.plan.Ledger.Changes || s.cfg.WholeRows
}

// replaceWrites replaces writes in a set with their stored forms. The set's digest must have been computed already.
func replaceWrites(set *state.WriteSet, stored []state.Write) {
	for _, w := range stored {
		writes := set.Shards[state.ShardOf(w.Key, len(set.Shards))]
		writes[firstFrom(writes, w.Key)] = w
	}
}

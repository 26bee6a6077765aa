package compute

import (
	"context"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// A state that Appends is read and rewritten while a row is short. A long row gets merge operands that keep their
// deltas apart (agg.AppendSequence). Both ways give the same value and the same digest, so the choice may depend on a
// cache (TestLongListsChangeNoResult in package engine).

const (
	longRow     = 8 << 10 // bytes
	maxLongRows = 1 << 16 // that are remembered
)

// longRows remembers the rows that were long when they were last read. The zero value is empty.
type longRows struct {
	mu     sync.Mutex
	hashes map[uint64]bool
}

func (l *longRows) has(hash uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hashes[hash]
}

func (l *longRows) add(hash uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hashes == nil || len(l.hashes) >= maxLongRows {
		l.hashes = map[uint64]bool{}
	}
	l.hashes[hash] = true
}

// readUnlessLong returns a row of st, nil if there is none, or reports that the row must get delta as a merge operand.
func (w *shardWorker) readUnlessLong(
	ctx context.Context, st *plan.State, rows *view, shard int, key, delta []byte,
) (row []byte, long bool, _ error) {
	var hash uint64
	appends := w.job.Semantics != txstate.SemanticsInitial && !w.stages.wholeRows(st)
	if appends {
		hash = xxhash.Sum64String(st.Schema.Name) ^ xxhash.Sum64(key)
		if w.stages.long.has(hash) || rows.endsInOperand(shard, key) {
			return nil, true, nil
		}
	}
	row, ok, err := rows.get(ctx, shard, key)
	switch {
	case !ok || err != nil:
		return nil, false, err
	case appends && len(row) >= longRow:
		// An operand of other cells than the row's would make it unreadable, so a run tries its first one. The caller
		// meets the error again.
		if _, _, err := st.Update(nil, row, delta); err != nil {
			return row, false, nil
		}
		w.stages.long.add(hash)
		return nil, true, nil
	}
	return row, false, nil
}

// extend implements plan.KeyContext.Extend.
func (w *shardWorker) extend(ctx context.Context, key []byte, deltas [][]byte, out *shardOutput) ([]byte, error) {
	st := w.exchange.Output
	w.tmp = agg.AppendSequence(w.tmp[:0], deltas...)
	key, sequence := w.mem.copy(key), w.mem.copy(w.tmp)
	row, long, err := w.readUnlessLong(ctx, st, w.output, state.ShardOf(key, w.stages.Shards), key, sequence)
	if err != nil {
		return nil, err
	}
	stored := state.Write{Op: state.Merge, Key: key, Value: sequence}
	if !long {
		if w.tmp, _, err = st.Update(w.tmp[:0], row, sequence); err == nil && row == nil {
			w.tmp, err = agg.Folded(w.tmp)
		}
		if err != nil {
			return nil, err
		}
		row = w.mem.copy(w.tmp)
		stored = writeOf(key, row)
	}
	out.rows, out.stored = append(out.rows, outputRow{key: key, value: sequence}), append(out.stored, stored)
	return row, nil
}

// wholeRows reports whether batches must write the lists of st whole. Kept changes and traces must not depend on a
// cache, and are read without the store of their batch, where a reference could not be resolved.
func (s *Stages) wholeRows(st *plan.State) bool {
	return st == nil || !st.Appends || s.plan.Ledger.Changes || s.cfg.WholeRows
}

// replaceWrites puts the stored forms of rows in the place of those that a set has digested.
func replaceWrites(set *state.WriteSet, stored []state.Write) {
	for _, w := range stored {
		writes := set.Shards[state.ShardOf(w.Key, len(set.Shards))]
		writes[firstFrom(writes, w.Key)] = w
	}
}

package compute

import (
	"bytes"
	"context"
	"maps"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func emitsCloses(e *plan.Exchange) bool { return e.State != nil && e.State.Emit&plan.EmitCloses != 0 }

// closingWindows lists the encoded starts of the windows that end at or before mark, earliest first. It considers the
// windows that the previous batch left open and those in starts, which the batch writes to. It adds to starts.
func closingWindows(st *plan.State, mark int64, closed map[string]int64, starts map[string]struct{}) [][]byte {
	name, win := st.Schema.Name, st.Schema.Window
	for start, at := range closed { // order: sorted below
		if at == 0 {
			starts[start] = struct{}{}
		}
	}
	var all [][]byte
	for _, start := range slices.Sorted(maps.Keys(starts)) {
		if endOf(win, name, start) <= mark {
			all = append(all, []byte(start))
		}
	}
	return all
}

// addStarts adds the encoded window starts that lead the keys of deltas for a state to starts.
func addStarts(starts map[string]struct{}, name string, d *plan.Deltas) {
	if d.Len() == 0 {
		return
	}
	var last []byte
	for key := range d.Keys() {
		if last == nil || !bytes.HasPrefix(key, last) {
			last = leadingTime(name, key)
			starts[string(last)] = struct{}{}
		}
	}
}

// closingRows returns the rows of closing windows in one shard as they were before the batch, in key order.
func (w *shardWorker) closingRows(ctx context.Context, shard int) (rows []state.Write, err error) {
	for _, span := range w.ClosingSpans {
		for row, err := range w.committed.ScanShard(ctx, w.exchange.State.Schema.Name, shard, span.From, span.To) {
			if err != nil {
				return nil, err
			}
			rows = append(rows, state.Write{Op: state.Set, Key: row.Key, Value: row.Value})
		}
	}
	for _, o := range slices.Backward(w.uncommitted) { // the oldest first
		if len(o.dropped) > 0 {
			rows = slices.DeleteFunc(rows, func(r state.Write) bool { return hasAnyPrefix(r.Key, o.dropped) })
		}
		if rows, err = w.applyToClosing(rows, o.shards[shard]); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// uncommitted returns a state's overlays of the batches between txids committed and current, newest first. before are
// those of the batches before current, some of which may have committed since. An operand must not be merged twice.
func uncommitted(before []Overlays, name string, current, committed batch.Txid) (all []*overlay) {
	for i, b := range before {
		if o := b[name]; o != nil && committed+batch.Txid(i)+1 < current {
			all = append(all, o)
		}
	}
	return all
}

// KeySpan holds the keys with from <= key < to.
type KeySpan struct{ From, To []byte }

// ClosingSpans returns the keys of the closing windows in order, as few spans as possible. known holds all windows that
// have rows.
func closingSpans(closing [][]byte, known map[string]int64) (spans []KeySpan) {
	if len(closing) == 0 {
		return nil
	}
	var others []string        // between the first and the last
	for start := range known { // order: sorted below
		if start > string(closing[0]) && start < string(closing[len(closing)-1]) {
			others = append(others, start)
		}
	}
	slices.Sort(others)
	for i, start := range closing {
		apart := i == 0
		for ; len(others) > 0 && others[0] <= string(start); others = others[1:] {
			apart = apart || others[0] != string(start)
		}
		if apart {
			spans = append(spans, KeySpan{From: start})
		}
		spans[len(spans)-1].To = enc.PrefixEnd(start)
	}
	return spans
}

// applyToClosing applies those of the writes that belong to closing windows to the rows of these windows.
func (w *shardWorker) applyToClosing(rows, writes []state.Write) (_ []state.Write, err error) {
	for _, span := range w.ClosingSpans {
		own := between(writes, span.From, span.To)
		if st := w.exchange.State; st.Mergeable || st.Appends {
			if own, err = w.resolveOperands(rows, own); err != nil {
				return nil, err
			}
		}
		rows = applyWrites(rows, own)
	}
	return rows, nil
}

// resolveOperands replaces the merge operands among the writes with the values that they make of their rows. All three
// are in key order.
func (w *shardWorker) resolveOperands(rows, operands []state.Write) (_ []state.Write, err error) {
	values := make([]state.Write, len(operands))
	for i, op := range operands {
		for len(rows) > 0 && bytes.Compare(rows[0].Key, op.Key) < 0 {
			rows = rows[1:]
		}
		switch {
		case op.Op != state.Merge:
		case len(rows) > 0 && bytes.Equal(rows[0].Key, op.Key):
			w.tmp, err = w.exchange.Merge(w.tmp[:0], rows[0].Value, op.Value)
			op.Value = w.mem.copy(w.tmp)
		default:
			op.Value, err = agg.Folded(op.Value)
		}
		if err != nil {
			return nil, w.fail("merge", op.Key, err)
		}
		values[i] = writeOf(op.Key, op.Value)
	}
	return values, nil
}

func (w *shardWorker) sendClosed(tc *plan.TaskContext, rows []state.Write) error {
	tc.Final = true
	for _, r := range rows {
		if err := w.stage.Row(r.Key, r.Value); err != nil {
			return err
		}
	}
	return nil
}

// minClosedRows is the least number of rows that is worth a task of its own.
const minClosedRows = 64

// EmitClosed runs the next stage over the rows of closing windows that the shards have collected. A window's start
// leads its keys, so the windows of one key are spread over all shards. The rows are therefore sorted and cut into
// consecutive tasks, whose numbers follow those of the shards. Their order does not depend on batch boundaries.
func (s *Stages) emitClosed(ctx context.Context, in *shardInput, shards []shardOutput) ([]shardOutput, error) {
	rows := mergeClosed(shards)
	if len(rows) == 0 {
		return nil, nil
	}
	pass := &shardInput{job: in.job, exchange: in.exchange, times: in.times, visible: in.visible}
	pass.closed = slices.Collect(slices.Chunk(rows, max(minClosedRows, (len(rows)-1)/s.Shards+1)))
	tasks := make([]shardOutput, len(pass.closed))
	for i := range tasks {
		tasks[i].shard = s.Shards + i
	}
	return tasks, s.runShards(ctx, pass, tasks)
}

// mergeClosed returns the closed rows of all shards in key order.
func mergeClosed(shards []shardOutput) []state.Write {
	n := 0
	for i := range shards {
		n += len(shards[i].closed)
	}
	rows := make([]state.Write, 0, n)
	for i := range shards {
		rows = append(rows, shards[i].closed...)
	}
	order, index := make([]uint64, n), uint64(1)<<bits.Len(uint(n))-1
	for i := range order {
		order[i] = uint64(i)
	}
	sortByKey(order, index, func(word uint64) []byte { return rows[word&index].Key })
	sorted := make([]state.Write, n)
	for i, word := range order {
		sorted[i] = rows[word&index]
	}
	return sorted
}

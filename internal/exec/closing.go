package exec

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

// closingWindows lists the encoded starts of the windows that end at or before mark, earliest first. It considers the
// windows that the previous batch left open and those that the deltas write to.
func closingWindows(st *plan.State, mark int64, closed map[string]int64, in []*plan.Deltas) [][]byte {
	name, win := st.Schema.Name, st.Schema.Window
	starts := startsIn(name, in)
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

// startsIn lists the encoded window starts that lead the keys of deltas.
func startsIn(name string, in []*plan.Deltas) map[string]struct{} {
	starts := map[string]struct{}{}
	for _, d := range in {
		var last []byte
		for key := range d.Keys() {
			if last == nil || !bytes.HasPrefix(key, last) {
				last = leadingTime(name, key)
				starts[string(last)] = struct{}{}
			}
		}
	}
	return starts
}

// closingRows collects the rows of closing windows in one shard as they were before the batch.
func (w *shardWorker) closingRows(ctx context.Context, shard int) (map[string][]byte, error) {
	rows := map[string][]byte{}
	for _, start := range w.closing {
		for row, err := range w.committed.ScanShard(ctx, w.exchange.State.Schema.Name, shard, start, enc.PrefixEnd(start)) {
			if err != nil {
				return nil, err
			}
			rows[string(row.Key)] = row.Value
		}
	}
	for _, o := range slices.Backward(w.state.overlays) { // the oldest first
		for _, start := range o.dropped {
			maps.DeleteFunc(rows, func(k string, _ []byte) bool { return bytes.HasPrefix([]byte(k), start) })
		}
		for k, v := range o.shards[shard] { // order: a key is there once
			switch {
			case v == nil:
				delete(rows, k)
			case hasAnyPrefix([]byte(k), w.closing):
				rows[k] = v
			}
		}
	}
	return rows, nil
}

// closedRow is a row of a window that closes.
type closedRow struct{ key, value []byte }

// finalRows applies the batch's own changes to the rows of closing windows, and returns them in key order.
func (w *shardWorker) finalRows(rows, own map[string][]byte) []closedRow {
	for k, v := range own { // order: a key is there once
		switch {
		case v == nil:
			delete(rows, k)
		case hasAnyPrefix([]byte(k), w.closing):
			rows[k] = v
		}
	}
	all := make([]closedRow, 0, len(rows))
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		all = append(all, closedRow{[]byte(k), rows[k]})
	}
	return all
}

func (w *shardWorker) sendClosed(tc *plan.TaskContext, rows []closedRow) error {
	tc.Final = true
	for _, r := range rows {
		if err := w.stage.Row(r.key, r.value); err != nil {
			return err
		}
	}
	return nil
}

// minClosedRows is the least number of rows that is worth a task of its own.
const minClosedRows = 64

// emitClosed runs the next stage over the rows of closing windows that the shards have collected. A window's start
// leads its keys, so the windows of one key are spread over all shards. The rows are therefore sorted and cut into
// consecutive tasks, whose numbers follow those of the shards. Their order does not depend on batch boundaries.
func (s *stages) emitClosed(ctx context.Context, in *shardInput, shards []shardOutput) ([]shardOutput, error) {
	var rows []closedRow
	for i := range shards {
		rows = append(rows, shards[i].closed...)
	}
	if len(rows) == 0 {
		return nil, nil
	}
	slices.SortFunc(rows, func(a, b closedRow) int { return bytes.Compare(a.key, b.key) })
	pass := &shardInput{job: in.job, exchange: in.exchange, times: in.times, visible: in.visible}
	pass.closed = slices.Collect(slices.Chunk(rows, max(minClosedRows, (len(rows)-1)/s.shards+1)))
	tasks := make([]shardOutput, len(pass.closed))
	for i := range tasks {
		tasks[i].shard = s.shards + i
	}
	return tasks, s.runShards(ctx, pass, tasks)
}

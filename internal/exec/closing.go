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

// sendClosing sends the rows of closing windows to the next stage, after applying the batch's own changes.
func (w *shardWorker) sendClosing(rows, own map[string][]byte) error {
	for k, v := range own { // order: a key is there once
		switch {
		case v == nil:
			delete(rows, k)
		case hasAnyPrefix([]byte(k), w.closing):
			rows[k] = v
		}
	}
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		if err := w.stage.Row([]byte(k), rows[k]); err != nil {
			return err
		}
	}
	return nil
}

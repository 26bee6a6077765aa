package convert

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Up to semantics version 9, count_distinct kept a value once for each of its sliding windows, in an aggregate.Seen. A
// sliding.Distinct keeps it once. The store's schemas are enough to convert that.

// distinctTasks returns a task for each aggregate that still has the old state.
func distinctTasks(all []state.Schema) (tasks []task) {
	for _, results := range all {
		if !sliding.CountsBySpans(results.Window) {
			continue
		}
		isSeen := func(s state.Schema) bool { return s.Name == plan.RoleSeen.Of(results.Name) && s.Kind == "opaque" }
		at := slices.IndexFunc(all, isSeen)
		if at < 0 {
			continue
		}
		d := distinctValues{seen: all[at], spans: sliding.DistinctSchema(results, all[at].Values), windows: sliding.Number(results.Window)}
		tasks = append(tasks, task{
			from: d.seen.Name, writes: []state.Schema{d.spans}, drops: []string{d.seen.Name}, retimes: true, convertAll: d.convert,
		})
	}
	return tasks
}

// distinctValues converts the values that one aggregate has counted.
type distinctValues struct {
	seen, spans state.Schema
	windows     sliding.Windows
}

// sortedBytes is the memory for sorting the occurrences of the values.
const sortedBytes = 16 << 20

func (d distinctValues) convert(w *worker) error {
	create := func() (spill.File, error) { return pebblestate.NewFillFile(pebblestate.StoreOf(w.old)) }
	pool := spill.NewPool(spill.Limits{Budget: sortedBytes}, 1, create)
	defer pool.Close()
	space := pool.NewSpace()
	sorted := space.NewSortBuffer()
	for row, err := range (paging.Reader{Snapshot: w.old, Schema: &d.seen}).Rows(w.ctx, state.Span{}, nil) {
		if err != nil {
			return err
		}
		if err := d.addOccurrences(sorted, row); err != nil {
			return w.explain(d.seen.Name, row.Key, err)
		}
	}
	var key []byte
	var occurrences [][]byte
	op := sliding.NewCounted(d.windows, len(d.seen.Values))
	for _, e := range sorted.All() {
		if !bytes.Equal(e.Key, key) {
			if err := d.write(w, op, key, occurrences); err != nil {
				return err
			}
			key = bytes.Clone(e.Key)
			occurrences = nil
		}
		occurrences = append(occurrences, bytes.Clone(e.Value))
	}
	if err := space.Err(); err != nil {
		return err
	}
	return d.write(w, op, key, occurrences)
}

// addOccurrences adds an entry for each value and function in a row of the old state.
func (d distinctValues) addOccurrences(to *spill.SortBuffer, row pebblestate.Row) error {
	number, key, err := d.windows.CutRowKey(row.Key)
	if err != nil {
		return err
	}
	encodedBucket := afterColumns(key, len(d.spans.Key)-1)
	group := key[:len(key)-len(encodedBucket)]
	bucket, _, err := value.ViewKey(encodedBucket)
	if err != nil {
		return err
	}
	span := sliding.Span{From: number, To: number + 1}
	return aggregate.EachSeen(row.Value, len(d.seen.Values), func(function int, offset uint16) {
		e := spill.Entry{Key: bytes.Clone(key), Value: sliding.AppendOccurrence(nil, function, span)}
		if d.seen.Values[function].Type == vec.Int.String() {
			e.Key = value.AppendKeyInt(bytes.Clone(group), aggregate.JoinInt(bucket.Int(), offset))
		}
		to.Add(0, e)
	})
}

// write stores a value of a group with its timer. It does nothing without occurrences.
func (d distinctValues) write(w *worker, op plan.Operator, key []byte, occurrences [][]byte) error {
	c := &plan.KeyContext{Now: txstate.NoTime, Emit: func([]byte) error { return nil }}
	val, keep, err := op.Key(c, key, nil, occurrences)
	if err != nil || !keep {
		return err
	}
	if err := w.set(d.spans.Name, key, val); err != nil || op.Wake(val) == plan.NoWake {
		return err
	}
	return w.set(compute.TimersState, compute.TimerKey(d.spans.Name, op.Wake(val), key), nil)
}

package compute

import (
	"iter"

	"github.com/tridentd/tridentd/internal/plan"
)

// combineRows is combine for an exchange that sorts its rows, which has a delta for each row instead of for each task.
func (w *shardWorker) combineRows(m *merging, key []byte, i, j int) ([]byte, error) {
	w.tree.Reset(m.merge)
	for delta := range w.deltasOf(i, j) {
		w.meter.Tick()
		if err := w.tree.Add(delta); err != nil {
			return nil, w.fail("merge", key, err)
		}
		if err := w.pin(key, w.tree.Bytes()); err != nil {
			return nil, err
		}
	}
	delta, err := w.tree.Result()
	if err != nil {
		return nil, w.fail("merge", key, err)
	}
	if m.state != nil && !hasOverlays(m.state) {
		delta = w.mem.copy(delta)
	}
	return delta, nil
}

// combineCustomRows is combineRows for a user's aggregate, whose recombiner makes a single run.
func (w *shardWorker) combineCustomRows(r plan.Recombiner, key []byte, i, j int) ([]byte, error) {
	runs, err := w.recombine(r, key, w.deltasOf(i, j))
	if err != nil {
		return nil, w.operatorError(key, err)
	}
	return runs[0], nil
}

// deltasOf yields all deltas of the key whose loaded ones are those from i to j.
func (w *shardWorker) deltasOf(i, j int) iter.Seq[[]byte] {
	loaded := func(yield func([]byte) bool) {
		for k := i; k < j; k++ {
			if !yield(w.sorted.Delta(k)) {
				return
			}
		}
	}
	return w.withRest(loaded, w.sorted.Continues(j))
}

// withRest yields the loaded deltas of a key and, if it continues, those beyond the piece.
func (w *shardWorker) withRest(loaded iter.Seq[[]byte], continues bool) iter.Seq[[]byte] {
	if !continues {
		return loaded
	}
	return func(yield func([]byte) bool) {
		for delta := range loaded {
			if !yield(delta) {
				return
			}
		}
		w.sorted.Rest()(yield)
	}
}

// recombine returns a delta for each run of a key's sorted deltas, of which there must be at least one.
func (w *shardWorker) recombine(r plan.Recombiner, key []byte, deltas iter.Seq[[]byte]) (runs [][]byte, _ error) {
	size := 0
	endRun := func() error {
		run, err := r.Append(nil)
		runs = append(runs, run)
		size += len(run)
		r.Begin(key)
		return err
	}
	add := func(delta []byte) error {
		if added, err := r.Add(delta); added || err != nil {
			return err
		}
		if err := endRun(); err != nil {
			return err
		}
		_, err := r.Add(delta)
		return err
	}
	r.Begin(key)
	for delta := range deltas {
		w.meter.Tick()
		if err := add(delta); err != nil {
			return nil, err
		}
		if err := w.pin(key, size+r.Bytes()); err != nil {
			return nil, err
		}
	}
	if err := endRun(); err != nil {
		return nil, err
	}
	return runs, w.job.Space.Err()
}

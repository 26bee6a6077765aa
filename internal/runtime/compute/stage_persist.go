package compute

import (
	"cmp"
	"context"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// persistWriter is the plan.ReadWriter of a partitionPersist. Reads see the batch's own writes.
type persistWriter struct {
	RowWriter
	before  *view
	reads   *int64
	emitted []any
	account spill.Account
	size    int
	content spill.Content
}

// persistedBytes is about the memory of a write of n bytes, in the map and in the write set.
func persistedBytes(n int) int { return 2*n + 128 }

// hold accounts for the memory of a write or an emitted value, and reports whether it fits. If it does not, the batch's
// spill.Space records the error.
func (w *persistWriter) hold(bytes int) bool {
	w.size += persistedBytes(bytes)
	return w.account.Pin(w.size, &w.content) == nil && w.account.Space().Err() == nil
}

func (w *persistWriter) Set(key, val []byte) {
	if w.replace(key, len(val)) {
		w.RowWriter.Set(key, val)
	}
}

func (w *persistWriter) Delete(key []byte) {
	if w.replace(key, 0) {
		w.RowWriter.Delete(key)
	}
}

// replace accounts for a write like hold, but first subtracts any earlier write to the same key.
func (w *persistWriter) replace(key []byte, size int) bool {
	if old, ok := w.RowWriter[state.ShardOf(key, len(w.RowWriter))][string(key)]; ok {
		w.size -= persistedBytes(len(key) + len(old))
	}
	return w.hold(len(key) + size)
}

func (w *persistWriter) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	if err := w.account.Space().Err(); err != nil { // writes are being dropped
		return nil, false, err
	}
	*w.reads++
	shard := state.ShardOf(key, len(w.RowWriter))
	if v, ok := w.RowWriter[shard][string(key)]; ok {
		return v, v != nil, nil
	}
	return w.before.get(ctx, shard, key)
}

func (w *persistWriter) Emit(row any) {
	if w.hold(0) {
		w.emitted = append(w.emitted, row)
	}
}

// RowsFor returns the task's rows for persist i, or nil.
func (t *Task) RowsFor(i int) any {
	if t.Persist == nil {
		return nil
	}
	return t.Persist[i]
}

// persistInputs returns the input of each call of persist i.
func (s *Stages) persistInputs(j *Job, i int, tasks []Task) (inputs []plan.PersistInput) {
	for _, t := range tasks {
		if rows := t.RowsFor(i); rows != nil {
			inputs = append(inputs, plan.PersistInput{Partition: t.Partition, Rows: rows})
		}
	}
	if regroup := s.plan.Persists[i].Regroup; regroup != nil {
		return regroup(j.Batch, inputs)
	}
	return inputs
}

// runPersist applies the rows that out.tasks have for persist i, one call after the other, and adds the writes to out.
// It returns the tasks of the stage that follows the persist.
func (s *Stages) runPersist(ctx context.Context, j *Job, prior Past, i int, out *stateOutput) ([]Task, error) {
	p := s.plan.Persists[i]
	before, err := s.viewOf(p.Schema.Name, prior.Overlays)
	if err != nil {
		return nil, err
	}
	w := &persistWriter{RowWriter: NewRowWriter(s.Shards), before: before, reads: &out.reads, account: j.Space.Account()}
	w.content = spill.Content{Op: "persist " + p.Name, What: "what the function writes and emits in one batch", Remedy: spill.SmallerBatches}
	var emitted [][]any // by call
	for _, in := range s.persistInputs(j, i, out.tasks) {
		out.meter.Check()
		w.emitted = nil
		err := p.Apply(ctx, j.Batch, in.Partition, in.Rows, w)
		if err = cmp.Or(j.Space.Err(), err); err != nil {
			return nil, err
		}
		emitted = append(emitted, w.emitted)
	}
	out.addReadable(w.writeSet(p.Schema.Name))
	if p.Next == nil {
		return nil, nil
	}
	return s.runAfterPersist(j, prior, i, emitted, out)
}

// runAfterPersist runs a task of the stage after persist i for each group of rows that it has emitted.
func (s *Stages) runAfterPersist(j *Job, prior Past, i int, emitted [][]any, out *stateOutput) (tasks []Task, _ error) {
	p, pools := s.plan.Persists[i], s.pools()
	own := &pools.persists[i]
	next, ok := own.tasks.Get()
	if !ok {
		next = p.Next()
	}
	frame := &taskFrame{outbox: s.takeOutbox(pools), spares: &own.spares}
	states := s.readers(out.visible(prior), &out.reads)
	load := 0
	limit := s.keptLoad(j.Space)
	for n, rows := range emitted {
		if len(rows) == 0 {
			continue
		}
		tc := s.beginTask(frame, j, prior.Times, n)
		tc.Meter = &out.meter
		tc.State, tc.Stage = states, s.stageAfter(s.placeOf(p))-len(s.plan.Persists)+i
		if err := next.Begin(tc); err != nil {
			return nil, err
		}
		for _, row := range rows {
			out.meter.Emit()
			if err := next.Row(row); err != nil {
				return nil, err
			}
		}
		if err := next.End(); err != nil {
			return nil, err
		}
		t := frame.finish(stagePartition(p.Name, n))
		tasks = append(tasks, t)
		load = load + rowLoad*len(rows) + t.outputBytes(limit)
	}
	frame.release(pools)
	if load <= limit {
		own.tasks.Put(next)
	}
	return tasks, nil
}

package compute

import "github.com/tridentd/tridentd/internal/plan"

// operatorOutput adds an operator's writes to the output of the current shard.
type operatorOutput struct {
	keys   *keyWorker
	worker *shardWorker
}

var (
	_ plan.ListOutput  = (*operatorOutput)(nil)
	_ plan.SweepOutput = (*operatorOutput)(nil)
)

func (o *operatorOutput) Get(key []byte) ([]byte, bool, error) {
	w := o.worker
	w.reads++
	if st := o.keys.process.Output; st.Appends {
		return w.readList(w.ctx, st, key)
	}
	return w.old.output.Get(w.ctx, key)
}

func (o *operatorOutput) Put(key, value []byte) {
	if value == nil {
		value = []byte{}
	}
	o.write(key, value)
}

func (o *operatorOutput) Delete(key []byte) { o.write(key, nil) }

func (o *operatorOutput) Expire(key []byte) {
	w, out := o.worker, o.keys.out
	if len(w.stages.plan.ExternalStates) > 0 { // only external states treat it differently
		out.expired = append(out.expired, w.mem.copy(key))
	}
	o.write(key, nil)
}

// write sets a row to a value, or deletes it if that is nil.
func (o *operatorOutput) write(key, value []byte) {
	w, k := o.worker, o.keys
	w.meter.Tick()
	if !k.out.spillInOrder(writeOf(key, value), w.stages.Shards) {
		o.keep(key, value)
	}
	if !w.growth.Fits(len(value)) {
		k.deferError(w.pin(k.key, len(value)))
	}
	k.deferError(w.spillIfNeeded(k.out))
}

// keep copies a write to the worker's memory.
func (o *operatorOutput) keep(key, value []byte) {
	w, out := o.worker, o.keys.out
	if value != nil {
		value = w.mem.copy(value)
	}
	if out.rows == nil {
		out.rows = w.lists.take(w.sorted.Keys())
	}
	out.rows = append(out.rows, writeOf(w.mem.copy(key), value))
}

func (o *operatorOutput) Extend(key []byte, deltas [][]byte) ([]byte, error) {
	return o.worker.extend(o.worker.ctx, key, deltas, o.keys.out)
}

func (o *operatorOutput) NeedsWholeRows() bool {
	return o.worker.stages.wholeRows(o.keys.process.Output)
}

func (o *operatorOutput) PutAs(key, value, short []byte) {
	mem, out := &o.worker.mem, o.keys.out
	o.Put(key, short)
	out.stored = append(out.stored, writeOf(mem.copy(key), mem.copy(value)))
}

func (o *operatorOutput) Grew(added int, size func() (int, error)) error {
	return o.worker.grew(o.keys.key, added, size)
}

func (o *operatorOutput) Sweep() error { return o.keys.beginSweep(o.worker.ctx) }

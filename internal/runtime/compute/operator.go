package compute

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/packing"
	"github.com/tridentd/tridentd/state"
)

// timerChange is a change of a key's timer. plan.NoWake means that there is none.
type timerChange struct {
	key      []byte
	was, now int64
}

// operation is a shardWorker's operator, and what it is working on.
type operation struct {
	operator  plan.Operator
	context   *plan.KeyContext
	out       *shardOutput // of the current shard
	key       []byte
	keyDeltas [][]byte
	sweep     *sweep // nil unless the operator has asked for one in this shard
	continues bool   // the key has further deltas in sorted.Rest
}

// keyContext returns the operator's view of the batch, which serves all shards of the worker.
func (w *shardWorker) keyContext(ctx context.Context) *plan.KeyContext {
	row := func(k, v []byte) {
		if w.out.rows == nil {
			w.out.rows = make([]state.Write, 0, w.sorted.Keys())
		}
		w.out.rows = append(w.out.rows, writeOf(w.mem.copy(k), v))
		if !w.growth.Fits(len(v)) {
			_ = w.pin(w.key, len(v)) // the batch's space has the error
		}
		_ = w.relieve(w.out) // likewise
	}
	c := &plan.KeyContext{
		Batch: w.job.Batch, Legacy: w.legacy, OnBad: w.stages.OnBad, Now: w.Now,
		WholeRows: w.stages.wholeRows(w.exchange.Output),
		Index:     w.indexOf(cmp.Or(w.exchange.Index, w.exchange.State).Schema.Name),
		Emit: func(row []byte) error {
			if !w.sends() {
				panic("exec: " + w.exchange.Name + " sends rows on, and nothing takes them")
			}
			return w.stage.Row(w.key, row)
		},
		Reject: func(r plan.Rejected) {
			w.task.Rejected = append(w.task.Rejected, r)
			_ = w.task.CheckRejected() // likewise
		},
		Warn: func(warning plan.Warning) { w.task.Warn(warning) },
		Row:  func(k []byte) ([]byte, bool, error) { return w.output.Get(ctx, k) },
		Put:  func(k, v []byte) { row(k, w.mem.copy(v)) },
		PutAs: func(k, v, short []byte) {
			row(k, w.mem.copy(short))
			w.out.stored = append(w.out.stored, writeOf(w.mem.copy(k), w.mem.copy(v)))
		},
		Extend: func(k []byte, deltas [][]byte) ([]byte, error) { return w.extend(ctx, k, deltas, w.out) },
		Delete: func(k []byte) { row(k, nil) },
		Expire: func(k []byte) {
			if len(w.stages.plan.Outside) > 0 { // only external states treat it differently
				w.out.expired = append(w.out.expired, w.mem.copy(k))
			}
			row(k, nil)
		},
		Grew: func(added int, size func() (int, error)) error { return w.grew(w.key, added, size) },
		Node: func(k []byte) ([]byte, bool, error) { return w.state.Get(ctx, k) },
		PutNode: func(k, v []byte) {
			w.out.nodes = append(w.out.nodes, writeOf(w.mem.copy(k), bytes.Clone(v)))
			w.mem.size += len(v)
			_ = w.relieve(w.out)
		},
	}
	c.Sweep, c.State = func() error { return w.beginSweep(ctx) }, w.stages.readers(w.visible)
	if pairs, ok := w.stage.(plan.PairTask); ok {
		c.EmitPair = func(left, right []byte, time int64) error { return pairs.Pair(w.key, left, right, time) }
	}
	w.addRetractions(c)
	c.Index.Bind(w.job.Space)
	c.Index.Pin = func(size int) error { return w.pin(w.key, size) }
	return c
}

// operate gives the operator the keys of one shard that have deltas or are due, in key order.
func (w *shardWorker) operate(ctx context.Context, out *shardOutput) error {
	if w.operator == nil {
		w.operator, w.context = w.exchange.Operator(), w.keyContext(ctx)
	}
	c, shard := w.context, out.shard
	c.Shard, w.out, w.key = shard, out, nil
	defer func() { out.indexRuns, out.indexed = c.Index.Spilled(), c.Index.Writes() }()
	if op, ok := w.operator.(plan.Segmenting); ok {
		return w.withSegments(ctx, op, c, out)
	}
	directories := w.stages.directories[w.exchange.State]
	if directories == nil {
		return w.eachKey(ctx, c, nil, out)
	}
	if err := w.runs.Load(ctx, w.state.Get, directories[shard]); err != nil {
		return err
	}
	keys, err := w.runs.Note(&w.sorted)
	if err == nil {
		err = w.runs.Take(ctx, w.state.Get, w.Now)
	}
	if err != nil {
		return err
	}
	w.packs = keys >= packing.MinKeys
	if err := w.eachKey(ctx, c, directories[shard], out); err != nil {
		return err
	}
	was, now := w.runs.Save(func(key, value []byte) { out.nodes = append(out.nodes, writeOf(key, value)) })
	if was != now {
		out.timers = append(out.timers, timerChange{directories[shard], was, now})
	}
	return nil
}

// withSegments is eachKey for an operator that has a timer for the whole shard.
func (w *shardWorker) withSegments(ctx context.Context, op plan.Segmenting, c *plan.KeyContext, out *shardOutput) error {
	deltas, _, err := w.sorted.Count(nil)
	if err != nil {
		return err
	}
	timer, was, err := op.BeginShard(c, plan.ShardLoad{Shards: w.stages.Shards, Deltas: deltas, Horizon: w.Horizon})
	if err != nil {
		return w.operatorError(timer, err)
	}
	if err := w.eachKey(ctx, c, timer, out); err != nil {
		return err
	}
	if wake := op.EndShard(c); wake != was {
		out.timers = append(out.timers, timerChange{timer, was, wake})
	}
	return nil
}

// operatorError adds the key to an error that has no code yet.
func (w *shardWorker) operatorError(key []byte, err error) error {
	if _, ok := errors.AsType[*batch.Error](err); ok {
		return err
	}
	return w.fail("operate", key, err)
}

// eachKey works on the keys that have deltas, are due or have left their runs. It keeps the current one in w.key.
// shardTimer, unless it is nil, is the key of a timer that belongs to the whole shard.
func (w *shardWorker) eachKey(ctx context.Context, c *plan.KeyContext, shardTimer []byte, out *shardOutput) error {
	due := w.due.Queue(w.job.Space, out.shard, shardTimer)
	defer w.endSweep()
	taken := w.runs.Taken
	for i := 0; i < w.sorted.Len() || w.sorted.More() || due.Ok || len(taken) > 0; {
		if i == w.sorted.Len() && w.sorted.More() {
			if err := w.nextPiece(); err != nil {
				return err
			}
			i = 0
		}
		fromDeltas := i < w.sorted.Len()
		found := fromDeltas
		if found {
			w.key = w.sorted.Key(i)
		}
		if due.Ok && (!found || bytes.Compare(due.Head, w.key) < 0) {
			w.key, found, fromDeltas = due.Head, true, false
		}
		if len(taken) > 0 && (!found || bytes.Compare(taken[0].Key, w.key) < 0) {
			w.key, fromDeltas = taken[0].Key, false
		}
		if w.sweep != nil {
			if err := w.sweepTo(ctx, c, w.key, out); err != nil {
				return err
			}
		}
		if w.keyDeltas = w.keyDeltas[:0]; fromDeltas {
			_, end := w.sorted.Group(i)
			for w.keyDeltas = slices.Grow(w.keyDeltas, end-i); i < end; i++ {
				w.keyDeltas = append(w.keyDeltas, w.sorted.Delta(i))
			}
			w.continues = w.sorted.Continues(i)
		}
		if due.Ok && bytes.Equal(due.Head, w.key) {
			due.Pop()
		}
		var from *packing.Key
		if len(taken) > 0 && bytes.Equal(taken[0].Key, w.key) {
			from, taken = &taken[0], taken[1:]
		}
		if err := w.work(ctx, c, w.key, from, out); err != nil {
			return err
		}
	}
	if w.sweep != nil {
		return w.sweepTo(ctx, c, nil, out)
	}
	return nil
}

// callOperator calls the operator with a key and w.keyDeltas.
func (w *shardWorker) callOperator(c *plan.KeyContext, key, old []byte) (val []byte, keep bool, err error) {
	var deltas [][]byte
	switch order := w.exchange.Changes; {
	case order == plan.NoChanges && w.continues:
		deltas, err = w.allDeltas(key)
	case order == plan.NoChanges:
		deltas = w.keyDeltas
	case w.continues:
		err = c.Changes.LoadMany(order, w.keyDeltas, w.sorted.Rest(), w.job.Space)
	default:
		err = c.Changes.Load(order, w.keyDeltas)
	}
	if w.continues = false; err != nil {
		return nil, false, err
	}
	c.Index.Select(c.Shard, key)
	val, keep, err = w.operator.Key(c, key, old, deltas)
	return val, keep, cmp.Or(w.job.Space.Err(), c.Index.Err(), err)
}

// allDeltas returns the deltas of a key that continues, for an operator that needs all of them at once.
func (w *shardWorker) allDeltas(key []byte) ([][]byte, error) {
	const perDelta = 8
	deltas, size := w.keyDeltas, 0
	for d := range w.sorted.Rest() {
		deltas, size = append(deltas, d), size+len(d)+perDelta
		if err := w.pin(key, size); err != nil {
			return nil, err
		}
	}
	return deltas, w.job.Space.Err()
}

// work gives the operator one key with w.keyDeltas. from is nil unless the key has left a run.
func (w *shardWorker) work(ctx context.Context, c *plan.KeyContext, key []byte, from *packing.Key, out *shardOutput) (err error) {
	var old []byte
	hasRow, was := false, int64(plan.NoWake)
	switch {
	case from != nil:
		old = from.Value
	case !w.exchange.IndexOnly:
		if old, hasRow, err = w.state.get(ctx, c.Shard, key); err != nil {
			return err
		}
	}
	if hasRow {
		was = w.operator.Wake(old)
	}
	val, keep, err := w.callOperator(c, key, old)
	if err != nil {
		return w.operatorError(key, err)
	}
	wake := int64(plan.NoWake)
	if keep {
		if wake = w.operator.Wake(val); wake != plan.NoWake && wake <= w.Now {
			panic(fmt.Sprintf("exec: %s: key %x sets a timer at %d, although its clock has reached %d: batches would be started endlessly", w.exchange.Name, key, wake, w.Now))
		}
	}
	shortLived := wake != plan.NoWake && wake <= w.Horizon && (from == nil || !from.Aged)
	if w.packs && shortLived && !hasRow && len(val) <= packing.MaxValue {
		if w.spilled != nil {
			key = w.mem.copy(key) // otherwise it would keep its piece in memory
		}
		return w.runs.Add(packing.Key{Key: key, Value: w.mem.copy(val), Wake: wake}, &w.pinned)
	}
	if wake != was {
		out.timers = append(out.timers, timerChange{key, was, wake})
	}
	switch {
	case keep && (!hasRow || !bytes.Equal(old, val)):
		val = w.write(key, val, true, out)
	case !keep && hasRow:
		val = w.write(key, nil, false, out)
	default:
		return w.relieve(out) // it stays as it is
	}
	out.digest = out.digest.bytes(key).nullable(val)
	out.changes++
	return w.relieve(out)
}

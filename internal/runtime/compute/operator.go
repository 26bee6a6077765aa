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
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/paging"
)

// timerChange is a change of a key's timer. plan.NoWake means that there is none.
type timerChange struct {
	key      []byte
	was, now int64
}

// keyWorker runs the operator of a plan.Process over the keys of a shardWorker's shards.
type keyWorker struct {
	keyBatch
	worker  *shardWorker
	process *plan.Process
	lasting plan.KeyContext // the fields of the context that are the same in each batch
	pages   paging.Shard    // of the current shard
}

// keyBatch is the part of a keyWorker that belongs to one batch.
type keyBatch struct {
	// operator is created for each batch: its buffers grow with the state that it reads, however small the batch is.
	operator   plan.Operator
	context    plan.KeyContext // serves all shards
	recombiner plan.Recombiner // nil unless the batch sorts the rows

	// The current shard.
	out   *shardOutput
	sweep *sweep // nil unless the operator has asked for one

	// The current key.
	key       []byte
	deltas    [][]byte
	continues bool // it has further deltas in sorted.Rest

	// deferred is the first error of a function of the context that cannot return one. It fails the current key.
	deferred error
}

func newKeyWorker(w *shardWorker, process *plan.Process) *keyWorker {
	k := &keyWorker{worker: w, process: process}
	task := &w.frame.context
	k.lasting = plan.KeyContext{
		Meter:        &w.meter,
		Changes:      plan.Changes{Meter: &w.meter},
		OnBad:        w.stages.OnBad,
		StepPolicies: w.stages.plan.StepPolicies,
		Output:       &operatorOutput{keys: k, worker: w},
		Node:         func(key []byte) ([]byte, bool, error) { return w.readNode(w.ctx, key) },
		PutNode:      k.putNode,
		MapChanged:   k.mapChanged,
		Emit: func(row []byte) error {
			if !w.sends {
				panic("exec: " + w.exchange.Name + " sends rows on, and nothing takes them")
			}
			return w.emit(k.key, row)
		},
		Send: func(exchange int, key, delta []byte) error {
			w.meter.Emit()
			return task.Out[exchange].Add(key, delta)
		},
		Reject: func(r plan.Rejected) {
			if w.in.sharesTasks {
				k.deferError(errNeedsShard)
				return
			}
			task.Rejected = append(task.Rejected, r)
			k.deferError(task.CheckRejected())
		},
		Warn:            task.Warn,
		NoteLateVersion: task.NoteLateVersion,
		Speller:         w.stages.plan.Speller(),
	}
	if pairs, ok := w.stage.(plan.PairTask); ok {
		k.lasting.Pairs.Emit = func(left, right []byte, time int64) error {
			w.meter.Emit()
			w.load += rowLoad + len(left) + len(right)
			return pairs.Pair(k.key, left, right, time)
		}
	}
	k.addRetractions(&k.lasting)
	return k
}

// begin starts a batch.
func (k *keyWorker) begin() {
	w, c := k.worker, &k.context
	k.operator, *c = k.process.NewOperator(), k.lasting
	if w.exchange.Ordered && k.process.NewRecombiner != nil {
		k.recombiner = k.process.NewRecombiner(w.job.Uncombined)
	}
	c.Batch = w.job.Batch
	c.Skipped = w.job.Skipped
	c.Now = w.in.Now
	c.Cutoff, c.NextCutoff = w.stages.cutoffsOf(k.process.State, w.in.times)
	c.State = w.read
	c.Index = w.indexOf(cmp.Or(k.process.Index, k.process.State).Schema.Name)
	c.Index.Bind(w.job.Space)
	c.Index.Pin = func(size int) error { return w.pin(k.key, size) }
	if k.process.Shared != "" {
		c.Shared = w.versionsOf(k.process.Shared)
	}
}

// finish forgets the batch.
func (k *keyWorker) finish() {
	k.keyBatch = keyBatch{}
	k.worker.load += k.pages.BufferBytes()
}

// deferError keeps an error, which may be nil, until the operator returns.
func (k *keyWorker) deferError(err error) {
	if err != nil && k.deferred == nil {
		k.deferred = err
	}
}

// putNode implements plan.KeyContext.PutNode.
func (k *keyWorker) putNode(key, value []byte) {
	w := k.worker
	k.out.nodes = append(k.out.nodes, writeOf(w.mem.copy(key), bytes.Clone(value)))
	w.mem.size += len(value)
	k.deferError(w.spillIfNeeded(k.out))
}

// runProcess gives the operator the keys of one shard that have deltas or are due, in key order.
func (w *shardWorker) runProcess(ctx context.Context, process *plan.Process, out *shardOutput) error {
	if w.keys == nil {
		w.keys = newKeyWorker(w, process)
	}
	if w.keys.operator == nil {
		w.keys.begin()
	}
	if err := w.keys.runShard(ctx, out); err != nil {
		return err
	}
	return w.keys.deferred
}

func (k *keyWorker) runShard(ctx context.Context, out *shardOutput) error {
	w := k.worker
	c := &k.context
	shard := out.shard
	c.Shard = shard
	k.out = out
	k.key = nil
	defer func() { out.indexRuns, out.indexed = c.Index.Spilled(), c.Index.Writes() }()
	if pages := w.stages.pages[k.process.State]; pages != nil {
		defer k.pages.Close()
		if err := k.beginPages(ctx, pages); err != nil {
			return err
		}
	}
	var err error
	if op, ok := k.operator.(plan.Segmenting); ok {
		err = k.withSegments(ctx, op)
	} else {
		err = k.eachKey(ctx, nil)
	}
	if err = firstError(err, w.job.Space.Err()); err != nil { // after an error of the space, entries may be missing
		return err
	}
	k.warnOfFullIndex()
	return k.pages.Save(ctx)
}

// withSegments is eachKey for an operator that has a timer for the whole shard.
func (k *keyWorker) withSegments(ctx context.Context, op plan.Segmenting) error {
	w := k.worker
	c := &k.context
	out := k.out
	timer, was, err := op.BeginShard(c, plan.ShardLoad{Shards: w.stages.Shards, Deltas: w.sorted.Total(), Horizon: w.in.Horizon})
	if err != nil {
		return w.operatorError(timer, err)
	}
	if err := k.eachKey(ctx, timer); err != nil {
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

// eachKey calls the operator for each key that has deltas or a timer that is due. It keeps the current key in k.key.
// shardTimer, unless it is nil, is the key of a timer that belongs to the whole shard.
func (k *keyWorker) eachKey(ctx context.Context, shardTimer []byte) error {
	w := k.worker
	head, directory := k.pages.TimerKeys()
	due := w.in.due.Queue(w.job.Space, k.out.shard, exchange.Except{shardTimer, head, directory})
	defer k.endSweep()
	for i := 0; i < w.sorted.Len() || w.sorted.More() || due.Ok || k.pages.Peek() != nil; {
		if i == w.sorted.Len() && w.sorted.More() {
			if err := w.nextPiece(); err != nil {
				return err
			}
			i = 0
		}
		fromDeltas := i < w.sorted.Len()
		found := fromDeltas
		if found {
			k.key = w.sorted.Key(i)
		}
		if due.Ok && (!found || bytes.Compare(due.Head, k.key) < 0) {
			k.key = due.Head
			found = true
			fromDeltas = false
		}
		var from *paging.Entry
		if next := k.pages.Peek(); next != nil {
			switch order := bytes.Compare(next.Key, k.key); {
			case !found || order < 0:
				from = k.pages.Next()
				k.key = from.Key
				fromDeltas = false
			case order == 0:
				from = k.pages.Next()
			}
		}
		if from != nil && from.Wake <= w.in.Now {
			w.meter.Timer()
		} else if from != nil && !fromDeltas {
			if err := k.keepEntry(from); err != nil {
				return err
			}
			continue
		}
		if k.sweep != nil {
			if err := k.sweepTo(ctx, k.key); err != nil {
				return err
			}
		}
		k.deltas = k.deltas[:0]
		if fromDeltas {
			_, end := w.sorted.Group(i)
			for k.deltas = slices.Grow(k.deltas, end-i); i < end; i++ {
				k.deltas = append(k.deltas, w.sorted.Delta(i))
			}
			k.continues = w.sorted.Continues(i)
		}
		if due.Ok && bytes.Equal(due.Head, k.key) {
			w.meter.Timer()
			due.Pop()
		}
		if err := k.work(ctx, k.key, from); err != nil {
			return err
		}
	}
	if k.sweep != nil {
		return k.sweepTo(ctx, nil)
	}
	return nil
}

// callOperator calls the operator with a key and k.deltas.
func (k *keyWorker) callOperator(key, old []byte) (val []byte, keep bool, err error) {
	w, c := k.worker, &k.context
	var deltas [][]byte
	deletes := w.deletes(key)
	switch order := k.process.Changes; {
	case deletes:
		if k.continues {
			w.discardRest()
		}
	case k.recombiner != nil && (len(k.deltas) > 1 || k.continues):
		deltas, err = w.recombine(k.recombiner, key, w.withRest(slices.Values(k.deltas), k.continues))
	case order == plan.NoChanges && k.continues:
		deltas, err = k.allDeltas(key)
	case order == plan.NoChanges:
		deltas = k.deltas
	case k.continues:
		err = c.Changes.LoadMany(order, k.deltas, w.sorted.Rest(), w.job.Space)
	default:
		err = c.Changes.Load(order, k.deltas)
	}
	k.continues = false
	if err != nil {
		return nil, false, err
	}
	c.Key = key
	c.Index.Select(c.Shard, key)
	c.Shared.Select(c.Shard, key)
	if deletes {
		val, keep, err = k.operator.(plan.Deleting).Delete(c, old)
	} else {
		val, keep, err = k.operator.Key(c, key, old, deltas)
	}
	return val, keep, firstError(w.job.Space.Err(), k.deferred, c.Index.Err(), c.Shared.Err(), err)
}

// firstError is cmp.Or, which calls the runtime for each comparison of interfaces.
func firstError(all ...error) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}

// allDeltas returns all deltas of a key, including those beyond the loaded piece, for an operator that needs them at
// once.
func (k *keyWorker) allDeltas(key []byte) ([][]byte, error) {
	w := k.worker
	const perDelta = 8
	deltas, size := k.deltas, 0
	for d := range w.sorted.Rest() {
		deltas = append(deltas, d)
		size = size + len(d) + perDelta
		if err := w.pin(key, size); err != nil {
			return nil, err
		}
	}
	return deltas, w.job.Space.Err()
}

// work calls the operator for one key with k.deltas, and records the new value and timer. from is the key's entry in
// the shard's pages, or nil.
func (k *keyWorker) work(ctx context.Context, key []byte, from *paging.Entry) (err error) {
	w, out := k.worker, k.out
	var old []byte
	hasRow, was := false, int64(plan.NoWake)
	switch {
	case from != nil:
		old = from.Value
	case !k.process.IndexOnly && k.pages.MayHaveRows():
		w.reads++
		if old, hasRow, err = w.old.state.get(ctx, out.shard, key); err != nil {
			return err
		}
	}
	if hasRow {
		was = k.operator.Wake(old)
	}
	w.meter.BeginKey(key)
	w.meter.Examine(max(len(k.deltas), 1))
	val, keep, err := k.callOperator(key, old)
	w.meter.EndKey()
	if err != nil {
		return w.operatorError(key, err)
	}
	wake := int64(plan.NoWake)
	if keep {
		wake = k.operator.Wake(val)
		if wake != plan.NoWake && wake <= w.in.Now {
			panic(fmt.Sprintf("exec: %s: key %x sets a timer at %d, although its clock has reached %d: batches would be started endlessly",
				w.exchange.Name, key, wake, w.in.Now))
		}
	}
	isUnchanged := keep && bytes.Equal(old, val)
	switch {
	case isUnchanged && hasRow:
		return w.spillIfNeeded(out)
	case isUnchanged && from != nil && from.Wake == wake:
		return k.keepEntry(from)
	case from != nil:
		k.pages.Remove(from)
	}
	if keep {
		isPaged, err := k.pages.Add(key, val, wake)
		if err != nil {
			return err
		}
		if isPaged {
			keep = false
			wake = plan.NoWake
		}
	}
	return k.setRow(key, keyRow{hasRow, was}, keyRow{keep, wake}, val)
}

// keepEntry keeps an entry of the shard's pages unchanged, there or in a row.
func (k *keyWorker) keepEntry(e *paging.Entry) error {
	k.worker.meter.Tick()
	isKept, err := k.pages.Keep(e)
	switch {
	case err != nil:
		return err
	case isKept:
		return k.worker.spillIfNeeded(k.out)
	}
	key := k.worker.mem.copy(e.Key) // otherwise its timer would keep the page in memory
	return k.setRow(key, keyRow{false, plan.NoWake}, keyRow{true, e.Wake}, e.Value)
}

// keyRow says whether a key has a row of its own, and when its timer fires.
type keyRow struct {
	exists bool
	wake   int64
}

// setRow writes or deletes the row of a key, and moves its timer.
func (k *keyWorker) setRow(key []byte, was, now keyRow, val []byte) error {
	w, out := k.worker, k.out
	if now.wake != was.wake {
		out.timers = append(out.timers, timerChange{key, was.wake, now.wake})
	}
	switch {
	case !was.exists && !now.exists:
		return w.spillIfNeeded(out)
	case !was.exists:
		k.pages.CountRow(key, 1)
	case !now.exists:
		k.pages.CountRow(key, -1)
	}
	val = w.write(key, val, now.exists, out)
	out.digest = out.digest.bytes(key).nullable(val)
	out.changes++
	return w.spillIfNeeded(out)
}

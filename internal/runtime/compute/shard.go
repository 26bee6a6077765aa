package compute

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/packing"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// shardInput is what the shards of one exchange read in one batch. It is immutable while they run.
type shardInput struct {
	Bounds
	job      *Job
	exchange *plan.Exchange
	deltas   []*plan.Deltas   // of the tasks that have any, in task order
	spilled  []*spill.Run     // the runs of all those deltas, if any have spilled
	times    *watermark.Times // as the previous batch left them

	state   *view      // the exchange's state before the batch; nil if it is not read
	output  *view      // the operator's output state before the batch; nil if it has none
	visible []Overlays // what the next stage reads: this batch's earlier exchanges, then the batches before it

	committed   *pebblestate.Snapshot // for the rows of closing windows
	uncommitted []*overlay            // what earlier batches add to that, newest first
	closed      []pieces              // set for the second pass, which emits those rows: see EmitClosed

	due exchange.Due // the keys whose timers fire, or that of a total
}

// shardOutput is what one shard of an exchange produced.
type shardOutput struct {
	shard   int            // for an in-order exchange, the index in shardInput.deltas
	senders []*plan.Deltas // those of shardInput.deltas that have any for the shard
	writes  []state.Write
	digest  digest
	changes int64
	timers  []timerChange
	rows    []state.Write // to the operator's output, in the order of the calls
	expired [][]byte      // the keys among them that are deleted only because of their age
	stored  []state.Write // what replaces some of rows once they are digested
	nodes   []state.Write // further rows of the operator's state
	indexed []state.Write // to the operator's index
	closed  []state.Write // rows of closing windows that are still to be emitted
	next    Task          // of the next stage, with the rows that an operator rejected; zero if none ran
	peeked  []plan.Peeked

	account   spill.Account
	spilled   *spilledOutput // nil if all is in memory
	indexRuns []*spill.Run   // in place of indexed
}

// busyShards returns an empty output for each shard that has work, so that a small batch does not pay for the others.
func (in *shardInput) busyShards(n int) (shards []shardOutput) {
	if in.exchange.InOrder {
		shards = make([]shardOutput, len(in.deltas))
		for i := range shards {
			shards[i].shard = i
		}
		return shards
	}
	held := in.deltas
	if in.spilled != nil {
		held = nil
	}
	senders, busy := exchange.Senders(held, n), make([]int, 0, n)
	for i := range n {
		if len(senders(i)) > 0 || len(in.Closing) > 0 || in.due.Has(i) || exchange.InShard(in.spilled, i) {
			busy = append(busy, i)
		}
	}
	shards = make([]shardOutput, len(busy))
	for k, i := range busy {
		shards[k].shard, shards[k].senders = i, senders(i)
	}
	return shards
}

// sends reports whether rows may go to the next stage.
func (in *shardInput) sends() bool {
	e := in.exchange
	return e.Next != nil && (e.State == nil || e.Operator != nil || e.State.Emit&plan.EmitUpdates != 0 ||
		in.closed != nil || len(in.Closing) > 0 && in.job.Legacy().ClosesWindowsByShard)
}

// shardWorker runs shards of one exchange in one goroutine. It holds only buffers. Its writes refer to the tasks'
// deltas and to mem, which live until the batch has committed.
type shardWorker struct {
	*shardInput
	stages *Stages
	legacy plan.Legacy // of the job
	mem    arena

	sorted    exchange.Shard
	pinned    spill.Account // for the deltas and the value of one key
	growth    longlist.Watch
	acc, tmp  []byte
	task      *plan.TaskContext
	unused    []*plan.Deltas // of the previous shard, which sent nothing on
	stage     plan.StageTask
	read      func(string) state.Reader
	readIndex func(name string, key []byte) *index.Index
	operation
	retractions retractions
	indexes     indexes
	runs        packing.Directory
	packs       bool // the current shard gets a new run
}

// runShard applies the deltas of shard out.shard in key order and task order, and runs the next stage over the rows
// that result.
func (w *shardWorker) runShard(ctx context.Context, out *shardOutput) error {
	shard := out.shard
	if w.spilled != nil {
		if err := w.sorted.LoadSpilled(w.job.Space, w.spilled, shard); err != nil {
			return err
		}
	} else if !w.exchange.InOrder && w.closed == nil {
		w.sorted.Load(out.senders, shard)
	}
	out.digest, out.account, w.mem.size = seedChange, w.job.Space.Account(), w.sorted.PieceBytes()
	defer func() {
		if out.spilled != nil || !out.account.Keep(w.outputBytes(out)) {
			w.spill(out)
		}
	}()
	if w.exchange.State != nil && w.exchange.Operator == nil {
		out.writes = make([]state.Write, 0, w.sorted.Keys())
	}
	w.growth.Begin(w.job.Space.Ceiling(), w.job.Txid, shard)
	idle := w.sorted.Len() == 0
	if len(w.Closing) > 0 && idle {
		if err := w.closeWindows(ctx, out); err != nil || len(out.closed) == 0 && out.spilled == nil {
			return err
		}
	}
	var tc *plan.TaskContext
	if w.sends() || w.exchange.Operator != nil {
		tc = w.beginTask(shard)
	}
	if w.sends() {
		if w.stage == nil {
			w.stage, w.read = w.exchange.Next(), w.stages.readers(w.visible)
			if w.readIndex = w.indexOfKey; w.exchange.Retract != nil {
				w.retractions.stage = w.exchange.Retract()
			}
		}
		tc.Index = w.readIndex
		if tc.Out, tc.State, w.unused = w.unused, w.read, nil; tc.Out == nil {
			tc.Out = w.stages.newDeltas(w.job, w.exchange.Name)
		}
		defer func() { out.peeked = tc.Peeked }()
		if err := w.stage.Begin(tc); err != nil {
			return err
		}
	}
	var err error
	switch {
	case w.closed != nil:
		err = w.sendClosed(tc, w.closed[shard-w.stages.Shards])
	case w.exchange.InOrder:
		err = HandInOrder(w.stage, w.deltas[shard])
	case w.exchange.Operator != nil:
		err = w.operate(ctx, out)
	case w.due.Has(shard) && idle:
		err = w.createTotal(ctx, out)
	default:
		err = w.merge(ctx, shard, out)
	}
	if err == nil && len(w.Closing) > 0 && !idle {
		err = w.closeWindows(ctx, out)
	}
	if err == nil && len(w.Closing) > 0 && w.legacy.ClosesWindowsByShard {
		err = w.sendClosed(tc, w.takeClosed(out))
	}
	if err != nil {
		return err
	}
	if w.sends() {
		if err := cmp.Or(w.retractions.end(), w.stage.End()); err != nil {
			return err
		}
	}
	if tc != nil {
		if !slices.ContainsFunc(tc.Out, func(d *plan.Deltas) bool { return d.Len() > 0 }) {
			w.unused, tc.Out = tc.Out, nil
		}
		out.next = finishTask(tc, stagePartition(w.exchange.Name, shard))
	}
	return nil
}

// beginTask returns the context for a shard. A small batch has only a few rows for each, so one context serves all.
func (w *shardWorker) beginTask(shard int) *plan.TaskContext {
	if w.task == nil {
		w.task = w.stages.taskContext(w.job, w.times, shard)
	} else {
		w.stages.resetContext(w.task, w.job, w.times, shard)
	}
	w.task.Stage = w.stages.stageAfter(w.exchange)
	return w.task
}

// HandInOrder gives a stage the deltas of one task as they were added.
func HandInOrder(stage plan.StageTask, in *plan.Deltas) error {
	for _, run := range in.Runs() {
		c := run.Read(0)
		for c.Next() {
			if err := stage.Row(c.Key, c.Value); err != nil {
				return err
			}
		}
		if err := c.Err(); err != nil {
			return err
		}
	}
	for _, d := range in.InOrder() {
		if err := stage.Row(in.Key(&d), in.Value(&d)); err != nil {
			return err
		}
	}
	return nil
}

// merge combines the deltas of each key, then updates the state or forwards the result.
func (w *shardWorker) merge(ctx context.Context, shard int, out *shardOutput) error {
	emits := w.sends() && (w.exchange.State == nil || w.exchange.State.Emit&plan.EmitUpdates != 0)
	deletes := emits && w.exchange.State != nil && w.exchange.State.Emit&plan.EmitDeletes != 0
	for i := 0; i < w.sorted.Len() || w.sorted.More(); {
		if i == w.sorted.Len() {
			if err := w.nextPiece(); err != nil {
				return err
			}
			i = 0
		}
		key, j := w.sorted.Group(i)
		delta, err := w.sorted.Delta(i), error(nil)
		if j > i+1 || w.sorted.Continues(j) {
			if delta, err = w.combine(key, i, j); err != nil {
				return err
			}
		}
		row := delta
		if w.exchange.State != nil {
			out.digest = out.digest.bytes(key).bytes(delta)
			out.changes++
			value, err := w.update(ctx, shard, key, delta, out)
			if err != nil {
				return err
			}
			if err := w.relieve(out); err != nil {
				return err
			}
			row = value
		}
		if emits && row != nil || deletes {
			if err := w.stage.Row(key, row); err != nil {
				return err
			}
		}
		i = j
	}
	return nil
}

// nextPiece loads the next piece of deltas that have spilled. The shard's output may refer to it.
func (w *shardWorker) nextPiece() error {
	err := w.sorted.Next()
	w.mem.size += w.sorted.PieceBytes()
	return err
}

// combine returns the combination of a key's deltas, which are those from i to j and any that continue them. For a
// Divisible exchange, it sends all but the last part on.
func (w *shardWorker) combine(key []byte, i, j int) ([]byte, error) {
	e, delta := w.exchange, w.sorted.Delta(i)
	if e.Merge == nil {
		w.acc = append(w.acc[:0], delta...)
		delta = w.acc
	}
	add := func(next []byte) (err error) {
		if e.Divisible && len(delta) >= w.job.Space.Piece() {
			if err := w.stage.Row(key, delta); err != nil {
				return err
			}
			delta = delta[:0]
		}
		if err := w.pin(key, len(delta)+len(next)); err != nil {
			return err
		}
		if e.Merge == nil {
			w.acc = append(delta, next...)
		} else if w.tmp, err = e.Merge(w.tmp[:0], delta, next); err != nil {
			return w.fail("merge", key, err)
		} else {
			w.acc, w.tmp = w.tmp, w.acc // delta may be in acc, so the next merge writes to the other buffer
		}
		delta = w.acc
		return nil
	}
	for k := i + 1; k < j; k++ {
		if err := add(w.sorted.Delta(k)); err != nil {
			return nil, err
		}
	}
	if w.sorted.Continues(j) {
		for next := range w.sorted.Rest() {
			if err := add(next); err != nil {
				return nil, err
			}
		}
	}
	if e.State != nil && !hasOverlays(e.State) {
		delta = w.mem.copy(delta)
	}
	return delta, nil
}

// pin refuses the batch if the value or the deltas of one key, which take size bytes, are too large for memory.
func (w *shardWorker) pin(key []byte, size int) error {
	const copies, minBytes = longlist.Copies, 64 << 10
	if size < minBytes || copies*size <= w.pinned.Allowed() {
		return nil
	}
	return w.pinned.Pin(copies*size, &spill.Content{
		Op: "process", What: fmt.Sprintf("stream %s, key %s: its value or its rows in one batch", w.exchange.Name, w.keyText(key)),
		Remedy: "keep fewer rows for each key, spread them over more keys, or " + spill.SmallerBatches,
	})
}

// update writes the change of one key and returns its new value. That is nil if the key was removed, or if the
// change is written as a merge operand.
func (w *shardWorker) update(ctx context.Context, shard int, key, delta []byte, out *shardOutput) ([]byte, error) {
	st := w.exchange.State
	if st.Mergeable {
		if hasOverlays(st) {
			key, delta = w.mem.copy(key), w.mem.copy(delta)
		}
		out.writes = append(out.writes, state.Write{Op: state.Merge, Key: key, Value: delta})
		return nil, w.appended(ctx, st, key, len(delta))
	}
	old, long, err := w.readUnlessLong(ctx, st, w.state, shard, key, delta)
	if err != nil {
		return nil, err
	}
	if long {
		w.tmp = agg.AppendSequence(w.tmp[:0], delta)
		out.writes = append(out.writes, state.Write{Op: state.Merge, Key: w.mem.copy(key), Value: w.mem.copy(w.tmp)})
		return nil, w.appended(ctx, st, key, len(delta))
	}
	if old != nil && w.retractions.stage != nil {
		if err := w.retract(key, old); err != nil {
			return nil, err
		}
	}
	if err := w.pin(key, len(old)+len(delta)); err != nil {
		return nil, err
	}
	value, keep, err := st.Update(w.tmp[:0], old, delta)
	if err != nil {
		return nil, w.fail("update", key, err)
	}
	if keep {
		w.tmp = value
	} else {
		value = nil
	}
	return w.write(key, value, keep, out), nil
}

// write sets or removes a key, and returns the value as it is kept.
func (w *shardWorker) write(key, value []byte, keep bool, out *shardOutput) []byte {
	if keep {
		value = w.mem.copy(value) // never nil: an empty value is a value
	} else {
		value = nil
	}
	if out.writes == nil {
		out.writes = make([]state.Write, 0, w.sorted.Keys())
	}
	out.writes = append(out.writes, writeOf(w.mem.copy(key), value))
	return value
}

func (w *shardWorker) keyText(key []byte) string {
	if w.exchange.FormatKey != nil {
		return w.exchange.FormatKey(key)
	}
	return fmt.Sprintf("%x", key)
}

func (w *shardWorker) fail(op string, key []byte, err error) error {
	name := w.keyText(key)
	return batch.NewError(batch.Permanent, CodeOf(err), op, fmt.Errorf("stream %s, key %s: %w", w.exchange.Name, name, err),
		"fix the function or the values of this key; nothing of this batch was applied")
}

// CodeOf returns the code for the error of a merge or an update. One that is not permanent comes from a function of the
// user.
func CodeOf(err error) batch.Code {
	if batch.KindOf(err) == batch.Permanent {
		return batch.CodeOf(err)
	}
	return batch.CodeUserError
}

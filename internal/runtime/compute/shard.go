package compute

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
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

	inFlight int // the number of earlier batches that may not have committed

	state   *view      // the exchange's state before the batch; nil if it is not read
	output  *view      // the operator's output state before the batch; nil if it has none
	visible []Overlays // what the next stage reads: this batch's earlier exchanges, then the batches before it

	committed   *pebblestate.Snapshot // for the rows of closing windows
	uncommitted []*overlay            // what earlier batches add to that, newest first
	closed      []pieces              // set for the second pass, which emits those rows: see emitClosed

	due     exchange.Due // the keys whose timers fire, or that of a total
	deleted deletedKeys

	wasEmpty func(name string) bool // see plan.TaskContext

	sharesTasks bool // consecutive shards may have one task: see runSharing
}

// shardOutput is what one shard of an exchange produced.
type shardOutput struct {
	shard   int            // for a plan.Lookup, the index in shardInput.deltas
	senders []*plan.Deltas // those of shardInput.deltas that have any for the shard
	writes  []state.Write
	digest  digest
	changes int64
	maps    mapDigests
	timers  []timerChange
	rows    []state.Write // to the operator's output, in the order of the calls
	expired [][]byte      // the keys among them that are deleted only because of their age
	stored  []state.Write // what replaces some of rows once they are digested
	nodes   []state.Write // further rows of the operator's state
	indexed []state.Write // to the operator's index
	closed  []state.Write // rows of closing windows that are still to be emitted
	next    Task          // of the next stage, with the rows that an operator rejected; zero if none has ended here
	peeked  []plan.Peeked
	reads   int64         // see Span.Reads
	helped  time.Duration // see Span.Helped; a goroutine puts all of its time on its last shard

	account   spill.Account
	spilled   *spilledOutput // nil if all is in memory
	indexRuns []*spill.Run   // in place of indexed
}

// busyShards returns an empty output for each shard that has work, so that a small batch does not pay for the others.
// It uses the memory of spare, which is empty and zeroed, or nil.
func (in *shardInput) busyShards(n int, spare []shardOutput) (shards []shardOutput) {
	if in.exchange.IsLookup() {
		shards = slices.Grow(spare, len(in.deltas))[:len(in.deltas)]
		for i := range shards {
			shards[i].shard = i
		}
		return shards
	}
	var fed []exchange.ShardSenders
	if in.spilled == nil {
		fed = exchange.Senders(in.deltas, n)
	}
	if in.spilled != nil || len(in.Closing) > 0 || in.due.Any() {
		fed = in.withUnfed(fed, n)
	}
	shards = slices.Grow(spare, len(fed))[:len(fed)]
	for i, f := range fed {
		shards[i].shard, shards[i].senders = f.Shard, f.Tasks
	}
	return shards
}

// withUnfed extends fed, the shards that have deltas in memory, by the shards that have other work: closing windows,
// timers that are due, or spilled deltas.
func (in *shardInput) withUnfed(fed []exchange.ShardSenders, n int) (all []exchange.ShardSenders) {
	for i := range n {
		switch {
		case len(fed) > 0 && fed[0].Shard == i:
			all = append(all, fed[0])
			fed = fed[1:]
		case len(in.Closing) > 0 || in.due.Has(i) || exchange.InShard(in.spilled, i):
			all = append(all, exchange.ShardSenders{Shard: i})
		}
	}
	return all
}

// sends reports whether rows may go to the next stage.
func (in *shardInput) sends() bool {
	if in.exchange.Next == nil {
		return false
	}
	fold, folds := in.exchange.Kind.(*plan.Fold)
	if !folds {
		return true
	}
	return fold.State.Emit&plan.EmitUpdates != 0 || in.closed != nil
}

// shardWorker runs shards of one exchange in one goroutine. Its writes refer to the tasks' deltas and to mem, which
// live until the batch has committed. From one batch to the next it keeps only its tasks and buffers. The zero value is
// ready for begin.
type shardWorker struct {
	shardBatch
	meter effort.Meter

	// The current shard's deltas, and the memory for working on them.
	sorted   exchange.Shard
	acc, tmp []byte

	// The next stage. stage is nil until sends has been true.
	stage       plan.StageTask
	frame       taskFrame
	retractions retractions
	readIndex   func(name string, key []byte) *index.Index

	keys     *keyWorker // nil unless the exchange is a plan.Process
	load     int        // about the bytes that have passed through the buffers in the last batch, besides the deltas
	borrowed int        // its part of pools.borrowed while it is idle
}

// shardBatch is the part of a shardWorker that belongs to one batch.
type shardBatch struct {
	ctx      context.Context
	stages   *Stages
	in       *shardInput
	job      *Job           // in.job
	exchange *plan.Exchange // in.exchange
	sends    bool           // see shardInput.sends

	hasSpilled bool // the output of a shard is on disk

	inTask  bool // a task of the next stage has begun, and has not ended
	mem     arena
	lists   writeLists
	tree    plan.MergeTree
	pinned  spill.Account // for the deltas and the value of one key
	growth  longlist.Watch
	read    func(string) state.Reader
	old     oldRows
	custom  *customFold // nil until updateCustom is called
	indexes indexes
	reads   int64 // of keys, since the last shard; the indexes count their own
}

// begin starts a batch.
func (w *shardWorker) begin(ctx context.Context, s *Stages, from *pools, in *shardInput) {
	w.shardBatch = shardBatch{
		ctx: ctx, stages: s, in: in, job: in.job, exchange: in.exchange, sends: in.sends(),
		pinned: in.job.Space.Account(), read: s.readers(in.visible, &w.reads),
	}
	w.read = s.assertingUpstream(in.Number, w.read)
	w.load = 0
	w.sorted.Meter = &w.meter
	w.sorted.Ordered = in.exchange.Ordered
	if w.sends {
		w.frame.outbox, w.frame.spares = s.takeOutbox(from), &from.exchanges[in.Number].spares
	}
}

// finish prepares a worker whose shards have succeeded for another batch.
func (w *shardWorker) finish(to *pools) {
	w.load += cap(w.acc) + cap(w.tmp)
	w.frame.release(to)
	w.sorted.Release()
	w.retractions.context = plan.TaskContext{Rows: w.retractions.context.Rows}
	if w.keys != nil {
		w.keys.finish()
	}
}

// close releases what the worker holds of the batch.
func (w *shardWorker) close() {
	w.pinned.Release()
	w.indexes.close()
	w.shardBatch = shardBatch{}
}

// emit passes a row to the next stage.
func (w *shardWorker) emit(key, row []byte) error {
	w.meter.Emit()
	w.load += rowLoad + len(key) + len(row)
	return w.stage.Row(key, row)
}

// runShard applies the deltas of shard out.shard in key order and task order, and runs the next stage over the rows
// that result.
func (w *shardWorker) runShard(ctx context.Context, out *shardOutput) error {
	if err := w.loadDeltas(out); err != nil {
		return err
	}
	out.digest = seedChange
	out.account = w.job.Space.Account()
	if w.hasSpilled { // spillAll would move this output to disk anyway
		w.spill(out)
	}
	w.mem.size = w.sorted.PieceBytes()
	w.old.open(w.in, out.shard, max(w.sorted.ExpectedKeys(), w.in.due.ExpectedKeys(out.shard, w.stages.Shards)))
	defer w.old.close()
	w.growth.Begin(w.job.Space.Ceiling(), w.job.Txid, out.shard)
	defer func() {
		out.reads = w.takeReads()
		if out.spilled != nil || !out.account.Keep(w.outputBytes(out)) {
			w.spill(out)
		}
	}()
	switch kind := w.exchange.Kind.(type) {
	case *plan.Shuffle:
		m := merging{merge: kind.Merge, divisible: kind.Divisible}
		if w.exchange.Custom != nil { // concatenating in pairs would take quadratic time for uncombined values
			m.merge = nil
		}
		return w.withTask(out, func() error { return w.mergeKeys(ctx, m, out) })
	case *plan.Fold:
		return w.runFold(ctx, kind, out)
	case *plan.Process:
		return w.withTask(out, func() error { return w.runProcess(ctx, kind, out) })
	case *plan.Lookup:
		return w.withTask(out, func() error { return HandInOrder(&w.meter, w.stage, w.in.deltas[out.shard]) })
	}
	panic("exec: exchange " + w.exchange.Name + " has no kind")
}

// loadDeltas sorts the shard's deltas by key, unless the exchange does not group them.
func (w *shardWorker) loadDeltas(out *shardOutput) error {
	switch {
	case w.in.spilled != nil:
		return w.sorted.LoadSpilled(w.job.Space, w.in.spilled, out.shard)
	case !w.exchange.IsLookup() && w.in.closed == nil:
		w.sorted.Load(out.senders, out.shard)
	}
	return nil
}

// runFold updates the state of a shard and closes its windows. In the second pass, it emits closed rows instead.
func (w *shardWorker) runFold(ctx context.Context, fold *plan.Fold, out *shardOutput) error {
	if w.in.closed != nil {
		return w.withTask(out, func() error { return w.sendClosed(w.in.closed[out.shard-w.stages.Shards]) })
	}
	out.writes = w.lists.take(w.sorted.Keys())
	closes, idle := len(w.in.Closing) > 0, w.sorted.Len() == 0
	if closes && idle { // most such shards have no rows in the windows, and need no task
		if err := w.closeWindows(ctx, out); err != nil || len(out.closed) == 0 && out.spilled == nil {
			return err
		}
	}
	m := merging{merge: fold.Merge, state: fold.State}
	if w.exchange.Custom != nil {
		m = merging{state: fold.State, custom: true}
	}
	return w.withTask(out, func() (err error) {
		if idle && w.in.due.Has(out.shard) {
			err = w.createTotal(ctx, fold.State, out)
		} else {
			err = w.mergeKeys(ctx, m, out)
		}
		if err == nil && closes && !idle {
			err = w.closeWindows(ctx, out)
		}
		return err
	})
}

// withTask calls work within the shard's task of the next stage. An operator gets a task even if there is no such stage,
// for the rows that it rejects. If shards share tasks, the caller ends it.
func (w *shardWorker) withTask(out *shardOutput, work func() error) error {
	if !w.sends && w.exchange.Process() == nil {
		if err := work(); err != nil || !w.inTask {
			return err
		}
		return w.endTask(out) // a customFold has begun it
	}
	defer func() { out.peeked = w.frame.context.Peeked }()
	if err := w.beginTask(out.shard); err != nil {
		return err
	}
	if err := work(); err != nil || w.in.sharesTasks {
		return err
	}
	return w.endTask(out)
}

// beginTask begins a task of the next stage, unless that of the previous shard continues.
func (w *shardWorker) beginTask(shard int) error {
	if w.inTask {
		return nil
	}
	w.inTask = true
	if w.in.sharesTasks {
		shard = noShard
	}
	tc := w.stages.beginTask(&w.frame, w.job, w.in.times, shard)
	tc.Meter = &w.meter
	tc.Stage = w.stages.stageAfter(w.in.Number)
	if !w.sends {
		return nil
	}
	return w.beginStage(tc)
}

// endTask ends the current task, and adds it to the output of its last shard.
func (w *shardWorker) endTask(out *shardOutput) error {
	w.inTask = false
	if w.sends {
		if err := cmp.Or(w.retractions.end(), w.stage.End()); err != nil {
			return err
		}
	}
	out.next = w.frame.finish(stagePartition(w.exchange.Name, out.shard))
	w.load += w.frame.context.Built + out.next.outputBytes(maxKeptLoad-w.load)
	return nil
}

// outputBytes is about the size of what a task has produced in memory. It stops counting records beyond a limit.
func (t *Task) outputBytes(limit int) (n int) {
	for _, d := range t.Deltas {
		n += int(d.Bytes())
	}
	for _, records := range t.Sinks {
		for i := 0; i < len(records) && n <= limit; i++ {
			n += records[i].Size()
		}
	}
	return n
}

// beginStage starts the next stage for a shard. The worker creates its tasks for its first shard.
func (w *shardWorker) beginStage(tc *plan.TaskContext) error {
	if w.stage == nil {
		w.stage, w.readIndex = w.exchange.Next(), w.indexOfKey
		if w.exchange.Retract != nil {
			w.retractions.stage = w.exchange.Retract()
		}
	}
	tc.State, tc.Index = w.read, w.readIndex
	tc.WasEmpty = w.in.wasEmpty
	return w.stage.Begin(tc)
}

// merging holds the settings of a plan.Shuffle or a plan.Fold.
type merging struct {
	merge     plan.MergeFunc
	divisible bool
	state     *plan.State // nil for a shuffle
	custom    bool        // the deltas are concatenated for updateCustom
}

// mergeKeys combines the deltas of each key, then updates the state or forwards the result.
func (w *shardWorker) mergeKeys(ctx context.Context, m merging, out *shardOutput) error {
	emits := w.sends && (m.state == nil || m.state.Emit&plan.EmitUpdates != 0)
	deletes := emits && m.state != nil && m.state.Emit&plan.EmitDeletes != 0 && !m.custom
	isOnTime := emitsOnTime(m.state)
	for i := 0; i < w.sorted.Len() || w.sorted.More(); {
		if i == w.sorted.Len() {
			if err := w.nextPiece(); err != nil {
				return err
			}
			i = 0
		}
		key, j := w.sorted.Group(i)
		w.meter.Examine(j - i)
		if w.deletes(key) {
			if err := w.deleteFolded(ctx, m.state, key, j, out); err != nil {
				return err
			}
			i = j
			continue
		}
		delta, err := w.sorted.Delta(i), error(nil)
		if j > i+1 || w.sorted.Continues(j) {
			if delta, err = w.combine(&m, key, i, j); err != nil {
				return err
			}
		}
		row := delta
		switch {
		case len(delta) == 0 && m.state != nil && m.state.HidesOpen: // it only announces windows
		case m.custom:
			if row, err = w.updateCustom(ctx, key, delta, out); err != nil {
				return err
			}
		case m.state != nil:
			out.digest = out.digest.bytes(key).bytes(delta)
			out.changes++
			value, err := w.update(ctx, m.state, key, delta, out)
			if err != nil {
				return err
			}
			if err := w.spillIfNeeded(out); err != nil {
				return err
			}
			row = value
		}
		switch {
		case !deletes && (!emits || row == nil):
		case row != nil && w.isInUnsent(key):
		case isOnTime:
			err = w.emitChange(m.state, key, row)
		default:
			err = w.emit(key, row)
		}
		if err != nil {
			return err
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

// combine merges the deltas of a key: those from i to j, and any that follow in later pieces. For a divisible shuffle,
// it emits a large result in parts and returns only the last part.
func (w *shardWorker) combine(m *merging, key []byte, i, j int) ([]byte, error) {
	if w.sorted.Ordered && w.exchange.Custom != nil {
		if r := w.exchange.Custom.NewRecombiner(w.job.Uncombined); r != nil {
			return w.combineCustomRows(r, key, i, j)
		}
	}
	if w.sorted.Ordered && m.merge != nil {
		return w.combineRows(m, key, i, j)
	}
	delta := w.sorted.Delta(i)
	if m.merge == nil {
		w.acc = append(w.acc[:0], delta...)
		delta = w.acc
	}
	add := func(next []byte) (err error) {
		if m.divisible && len(delta) >= w.job.Space.Piece() {
			if err := w.emit(key, delta); err != nil {
				return err
			}
			delta = delta[:0]
		}
		if err := w.pin(key, len(delta)+len(next)); err != nil {
			return err
		}
		if m.merge == nil {
			w.acc = append(delta, next...)
		} else if w.tmp, err = m.merge(w.tmp[:0], delta, next); err != nil {
			return w.fail("merge", key, err)
		} else {
			w.acc, w.tmp = w.tmp, w.acc // delta may be in acc, so the next merge writes to the other buffer
		}
		delta = w.acc
		return nil
	}
	for k := i + 1; k < j; k++ {
		w.meter.Tick()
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
	if m.state != nil && !hasOverlays(m.state) {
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
		Op: "process", Of: w.nameKey(key), What: "its value or its rows in one batch",
		Remedy: "keep fewer rows for each key, spread them over more keys, or " + spill.SmallerBatches,
	})
}

// update writes the change of one key and returns its new value. That is nil if the key was removed, or if the
// change is written as a merge operand.
func (w *shardWorker) update(ctx context.Context, st *plan.State, key, delta []byte, out *shardOutput) ([]byte, error) {
	if st.Mergeable {
		if hasOverlays(st) {
			key, delta = w.mem.copy(key), w.mem.copy(delta)
		}
		out.writes = append(out.writes, state.Write{Op: state.Merge, Key: key, Value: delta})
		return nil, w.appended(ctx, st, key, len(delta))
	}
	retracts := w.sends && w.retractions.stage != nil
	if st.Overwrites && !retracts {
		return w.updateFrom(st, key, nil, delta, out)
	}
	old, long, err := w.readUnlessLong(ctx, st, w.old.state, out.shard, key, delta)
	if err != nil {
		return nil, err
	}
	if long {
		w.tmp = aggcell.AppendSequence(w.tmp[:0], delta)
		out.writes = append(out.writes, state.Write{Op: state.Merge, Key: w.mem.copy(key), Value: w.mem.copy(w.tmp)})
		return nil, w.appended(ctx, st, key, len(delta))
	}
	if old != nil && retracts && !w.isInUnsent(key) {
		if err := w.retract(key, old); err != nil {
			return nil, err
		}
	}
	return w.updateFrom(st, key, old, delta, out)
}

// updateFrom writes the value that a delta makes of an old one, and returns it.
func (w *shardWorker) updateFrom(st *plan.State, key, old, delta []byte, out *shardOutput) ([]byte, error) {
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
		out.writes = w.lists.take(w.sorted.Keys())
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

// nameKey names a key of the exchange in a message.
func (w *shardWorker) nameKey(key []byte) phrase.Phrase {
	return phrase.Of("%s, key %s", phrase.Stream(w.exchange.Name), w.keyText(key))
}

func (w *shardWorker) fail(op string, key []byte, err error) error {
	return batch.NewError(batch.Permanent, CodeOf(err), op, phrase.Errorf("%s: %w", w.nameKey(key), err),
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

package compute

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func emitsCloses(e *plan.Exchange) bool {
	fold, folds := e.Kind.(*plan.Fold)
	return folds && fold.State.Emit&plan.EmitCloses != 0
}

// goesByDeltas reports whether the keys of an exchange's deltas say which windows close or open in a batch.
func goesByDeltas(e *plan.Exchange) bool {
	fold, folds := e.Kind.(*plan.Fold)
	return emitsCloses(e) || folds && fold.State.HidesOpen
}

// closingWindows lists the encoded starts of the windows that close at or before mark, earliest first. It considers the
// windows that the previous batch left open and those in starts, which the batch writes to. It adds to starts.
func closingWindows(st *plan.State, mark int64, known stateWindows, starts map[string]struct{}) [][]byte {
	name, win := st.Schema.Name, st.Schema.Window
	for _, start := range known.open.dueBy(mark) {
		if closingOf(win, name, start) <= mark {
			starts[start] = struct{}{}
		}
	}
	var all [][]byte
	for _, start := range slices.Sorted(maps.Keys(starts)) {
		if closingOf(win, name, start) <= mark {
			all = append(all, []byte(start))
		}
	}
	return all
}

// addStarts adds the encoded window start at the beginning of each key in d to starts. name is the name of the state.
func addStarts(starts map[string]struct{}, name string, d *plan.Deltas) {
	if d.Len() == 0 {
		return
	}
	var last []byte
	for key := range d.Keys() {
		last = noteStart(starts, name, key, last)
	}
	for _, run := range d.Runs() {
		for _, shard := range run.Parts() {
			for c := run.Read(shard); c.Next(); { // the batch's spill.Space records any error
				last = noteStart(starts, name, c.Key, last)
			}
		}
	}
}

// noteStart adds the encoded window start at the beginning of key to starts, and returns it. last is the window start
// of the previous key, or nil.
func noteStart(starts map[string]struct{}, name string, key, last []byte) []byte {
	if last == nil || !bytes.HasPrefix(key, last) {
		last = leadingTime(name, key)
		starts[string(last)] = struct{}{}
	}
	return last
}

// expandAnnounced replaces the announcements among the starts of a state with plan.State.HidesOpen by the starts of
// their windows. It leaves out the windows that are open already, because an announcement does not change those.
func expandAnnounced(st *plan.State, known stateWindows, starts map[string]struct{}) map[string]struct{} {
	windows := sliding.Number(st.Schema.Window)
	expanded := map[string]struct{}{}
	var spans []sliding.Span
	for start := range starts { // order: sorted below
		if span, isAnnouncement := sliding.Announced([]byte(start)); isAnnouncement {
			spans = append(spans, span)
		} else {
			expanded[start] = struct{}{}
		}
	}
	slices.SortFunc(spans, func(a, b sliding.Span) int { return cmp.Compare(a.From, b.From) })
	done := int64(math.MinInt64) // the spans of several tasks overlap
	for _, span := range spans {
		known.addUnopened(expanded, &windows, sliding.Span{From: max(span.From, done), To: span.To})
		done = max(done, span.To)
	}
	return expanded
}

// pieces yields sorted writes, some at a time.
type pieces = iter.Seq2[[]state.Write, error]

func onePiece(writes []state.Write) pieces {
	return func(yield func([]state.Write, error) bool) { yield(writes, nil) }
}

// closeWindows adds the rows that the closing windows have in a shard to out.closed, in key order. The shard's own writes
// are complete.
func (w *shardWorker) closeWindows(ctx context.Context, out *shardOutput) error {
	if out.spilled == nil {
		return w.closeRange(ctx, KeySpan{}, out.writes, out)
	}
	w.spill(out)
	var from []byte
	for own, err := range spill.Pieces([]*spill.Run{out.spilled.writes.Flush()}, out.shard) {
		if err != nil {
			return err
		}
		to := append(slices.Clone(own[len(own)-1].Key), 0)
		if err := w.closeRange(ctx, KeySpan{From: from, To: to}, own, out); err != nil {
			return err
		}
		from = to
	}
	return w.closeRange(ctx, KeySpan{From: from}, nil, out)
}

// closeRange is closeWindows for the keys of a span, whose To may be nil. own holds the shard's writes to them.
func (w *shardWorker) closeRange(ctx context.Context, keys KeySpan, own []state.Write, out *shardOutput) error {
	for {
		rows, next, err := w.committedRows(ctx, out.shard, keys)
		if err != nil {
			return err
		}
		to := keys.To
		if next != nil {
			to = next
		}
		for _, o := range slices.Backward(w.in.uncommitted) { // the oldest first
			if len(o.dropped) > 0 {
				rows = slices.DeleteFunc(rows, func(r state.Write) bool { return hasAnyPrefix(r.Key, o.dropped) })
			}
			if rows, err = w.applyToClosing(rows, within(o.shards[out.shard], keys.From, to)); err != nil {
				return err
			}
		}
		if rows, err = w.applyToClosing(rows, within(own, keys.From, to)); err != nil {
			return err
		}
		if st := w.exchange.OwnState(); marksClosingRows(st) {
			w.markTimings(st, rows)
		}
		for i := range rows {
			w.mem.size += len(rows[i].Key) + len(rows[i].Value)
		}
		if out.closed == nil {
			out.closed = rows
		} else {
			out.closed = append(out.closed, rows...)
		}
		if err := w.spillIfNeeded(out); err != nil || next == nil {
			return err
		}
		keys.From = next
	}
}

// committedRows returns the stored rows of closing windows in one span of a shard's keys. It stops once they reach the
// size of spill.Space.Piece. next is the key of the first row that it leaves out, or nil.
func (w *shardWorker) committedRows(ctx context.Context, shard int, keys KeySpan) (rows []state.Write, next []byte, _ error) {
	room := w.job.Space.Piece()
	for _, span := range w.in.ClosingSpans {
		if bytes.Compare(span.From, keys.From) < 0 {
			span.From = keys.From
		}
		if keys.To != nil && bytes.Compare(keys.To, span.To) < 0 {
			span.To = keys.To
		}
		if bytes.Compare(span.From, span.To) >= 0 {
			continue
		}
		for row, err := range w.in.committed.ScanShard(ctx, w.exchange.OwnState().Schema.Name, shard, span.From, span.To) {
			if err != nil || room <= 0 {
				return rows, row.Key, err
			}
			rows = append(rows, state.Write{Op: state.Set, Key: row.Key, Value: row.Value})
			room -= len(row.Key) + len(row.Value) + spill.WriteBytes
		}
	}
	return rows, nil, nil
}

// uncommitted returns the overlays of a state from the batches after committed and before current, newest first. before
// has the overlays of the batches that precede current. Some of those may have committed since, and are left out so
// that no operand is merged twice.
func uncommitted(before []Overlays, name string, current, committed batch.Txid) (all []*overlay) {
	for i, b := range before {
		if o := b[name]; o != nil && committed+batch.Txid(i)+1 < current {
			all = append(all, o)
		}
	}
	return all
}

// KeySpan holds the keys with from <= key < to.
type KeySpan = state.Span

// closingSpans returns the keys of the closing windows in order, as few spans as possible. known holds all windows that
// have rows.
func closingSpans(closing [][]byte, known stateWindows) (spans []KeySpan) {
	var previous string
	for i, start := range closing {
		next := string(start)
		if i == 0 || known.open.hasBetween(previous, next) || known.closed.hasBetween(previous, next) {
			spans = append(spans, KeySpan{From: start})
		}
		spans[len(spans)-1].To = enc.PrefixEnd(start)
		previous = next
	}
	return spans
}

// consecutiveSpans is closingSpans for a state whose closed windows are not known. Any gap between two closing windows may
// have one, so only neighbors share a span.
func consecutiveSpans(st *plan.State, closing [][]byte) (spans []KeySpan) {
	w := st.Schema.Window
	var previous int64
	for i, start := range closing {
		end := endOf(w, st.Schema.Name, string(start))
		isNext := i > 0 && w.Zone == "" && end-previous == cmp.Or(w.Slide, w.Size)
		if !isNext {
			spans = append(spans, KeySpan{From: start})
		}
		spans[len(spans)-1].To = enc.PrefixEnd(start)
		previous = end
	}
	return spans
}

// applyToClosing applies those of the writes that belong to closing windows to the rows of these windows.
func (w *shardWorker) applyToClosing(rows, writes []state.Write) (_ []state.Write, err error) {
	for _, span := range w.in.ClosingSpans {
		own := between(writes, span.From, span.To)
		if st := w.exchange.OwnState(); st.Mergeable || st.Appends {
			if own, err = w.resolveOperands(rows, own); err != nil {
				return nil, err
			}
		}
		rows = applyWrites(rows, own)
	}
	return rows, nil
}

// resolveOperands returns the given writes, with each merge operand replaced by the result of merging it into its row.
// Both arguments and the result are in key order.
func (w *shardWorker) resolveOperands(rows, operands []state.Write) (_ []state.Write, err error) {
	values := make([]state.Write, len(operands))
	for i, op := range operands {
		for len(rows) > 0 && bytes.Compare(rows[0].Key, op.Key) < 0 {
			rows = rows[1:]
		}
		switch {
		case op.Op != state.Merge:
		case len(rows) > 0 && bytes.Equal(rows[0].Key, op.Key):
			w.tmp, err = w.exchange.Merger()(w.tmp[:0], rows[0].Value, op.Value)
			op.Value = w.mem.copy(w.tmp)
		default:
			op.Value, err = aggcell.Folded(op.Value)
		}
		if err != nil {
			return nil, w.fail("merge", op.Key, err)
		}
		values[i] = writeOf(op.Key, op.Value)
	}
	return values, nil
}

func (w *shardWorker) sendClosed(all pieces) error {
	w.frame.context.Final = true
	emit := w.emit
	if marksClosingRows(w.exchange.OwnState()) {
		emit = w.emitMarked
	}
	for rows, err := range all {
		for i := 0; i < len(rows) && err == nil; i++ {
			err = emit(rows[i].Key, rows[i].Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// minClosedRows is the least number of rows that is worth a task of its own.
const minClosedRows = 64

// emitClosed runs the next stage over the rows of closing windows that the shards have collected. Each stored key
// begins with its window's start, so the windows of one group are spread over all shards. The rows are therefore sorted
// and cut into consecutive tasks, whose numbers follow those of the shards. Their order does not depend on batch
// boundaries.
func (s *Stages) emitClosed(ctx context.Context, meter *effort.Meter, in *shardInput, shards []shardOutput) ([]shardOutput, error) {
	if !emitsCloses(in.exchange) && len(in.Closing) == 0 {
		return nil, nil
	}
	if !spillAll(in.exchange, shards, s.Shards) {
		return s.runClosed(ctx, in, s.cutClosed(mergeClosed(meter, shards)))
	}
	runs := make([]*spill.Run, len(shards))
	for i := range shards {
		runs[i] = shards[i].spilled.closed.Flush()
	}
	return s.runClosed(ctx, in, s.cutSpilledClosed(in.job.Space, runs))
}

// runClosed runs a task of the next stage over each part of the closed rows.
func (s *Stages) runClosed(ctx context.Context, in *shardInput, parts []pieces) ([]shardOutput, error) {
	if err := in.job.Space.Err(); err != nil || parts == nil {
		return nil, err
	}
	pass := &shardInput{
		Bounds: Bounds{Number: in.Number}, job: in.job, exchange: in.exchange, times: in.times, visible: in.visible, closed: parts,
	}
	tasks := make([]shardOutput, len(pass.closed))
	for i := range tasks {
		tasks[i].shard = s.Shards + i
	}
	return tasks, s.runShards(ctx, pass, tasks)
}

func (p *Program) closedPerTask(rows int) int { return max(minClosedRows, (rows-1)/p.Shards+1) }

// cutClosed divides sorted closed rows into those of each task.
func (p *Program) cutClosed(rows []state.Write) (tasks []pieces) {
	for part := range slices.Chunk(rows, p.closedPerTask(len(rows))) {
		tasks = append(tasks, onePiece(part))
	}
	return tasks
}

// cutSpilledClosed is cutClosed for sorted runs, which it merges.
func (p *Program) cutSpilledClosed(space *spill.Space, runs []*spill.Run) (tasks []pieces) {
	var total int64
	for _, run := range runs {
		n, _ := run.Size()
		total += n
	}
	merged := space.NewWriter()
	c := space.Sorted(runs, 0)
	size := p.closedPerTask(int(total))
	for n := 0; c.Next(); n++ {
		merged.Add(n/size, c.Entry)
	}
	run := merged.Flush()
	for _, task := range run.Parts() {
		tasks = append(tasks, spill.Pieces([]*spill.Run{run}, task))
	}
	return tasks
}

// mergeClosed returns the closed rows of all shards in key order.
func mergeClosed(meter *effort.Meter, shards []shardOutput) []state.Write {
	n := 0
	for i := range shards {
		n += len(shards[i].closed)
	}
	rows := make([]state.Write, 0, n)
	for i := range shards {
		rows = append(rows, shards[i].closed...)
	}
	order, index := make([]uint64, n), uint64(1)<<bits.Len(uint(n))-1
	for i := range order {
		order[i] = uint64(i)
	}
	keysort.SortMetered(meter, order, index, func(word uint64) []byte { return rows[word&index].Key })
	sorted := make([]state.Write, n)
	for i, word := range order {
		sorted[i] = rows[word&index]
	}
	return sorted
}

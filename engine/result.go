package engine

import (
	"fmt"
	"reflect"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// State is the state of an [Aggregate]. [Updates] and [Closed] turn its rows into streams.
type State[K comparable] struct {
	stateRows
	key *value.Codec[K]
}

// stateRows is the part of a State or Table that does not depend on the key type.
type stateRows struct {
	p        *Pipeline
	name     string
	exchange *plan.Exchange // nil if the declaration has failed
	sources  []*sourceDef
	trail    *trail
	rows     *node              // the input of the downstream stage; nil if there is none
	paced    outlet             // for its updates, if early ones are held back
	timed    bool               // the state's input stream has event times
	windows  *plan.Windows      // nil without windows
	keyed    *window.Windows    // the shape of sessions or count windows; nil for other states
	expires  func(Expiry)       // sets the TTL of AggregateRows; nil for other states
	history  time.Duration      // how long a table keeps replaced rows
	stamps   *stamps.Table      // nil unless it is a table of Latest that reads topics
	remove   func(box any) bool // the condition of Table.Remove; nil for none
	// neverCloses is true for count windows of changing rows.
	neverCloses bool
	captured    *captured   // nil unless it is a table of Capture
	replicated  bool        // it is a table of Replicate
	updater     *updaterDef // nil unless it is a table of UpdateByKey

	decoded bool // an operator reads the rows of the table as Go values
}

// Span is a window. A time window is [Start, End), in UTC. A count window holds the values [First, Limit) of its key,
// which are numbered from 0. The Span of a row without a window is zero.
type Span struct {
	Start, End   time.Time
	First, Limit int64
}

// Result is a row of a state.
type Result[K comparable, R any] struct {
	Window Span
	Key    K
	Value  R
}

// stateRow is a row as the downstream stage receives it.
type stateRow struct {
	key   []byte // without the window
	cells []byte
	span  Span
	kind  keyedwindow.RowKind
	// timing is plan.TaskContext.Timing.
	timing window.Timing
	from   int64 // the event time, if the row is a late value
}

// Updates emits the new value of each key that a batch changed, once per batch and key, in the order of shards and
// keys. It is Trident's newValuesStream. R is the aggregate's value (int64 for a count), or the struct of accumulators
// given to agg.Fields. With event-time windows, a result's event time is the last nanosecond of its window.
// With [AllowedLateness], it emits a window's results when that ends, and then their corrections.
//
// Nothing is retracted: an aggregate downstream counts every update as a new value, so its result depends on batch
// boundaries. Likewise, a session that grows replaces the earlier results that it covers without taking them back. For
// a stream that retracts, use [FromState].
func Updates[R any, K comparable](s *State[K]) Stream[Result[K, R]] {
	return results[R](s, "updates of", plan.EmitUpdates)
}

// Closed emits the rows of each window when it closes. A time window closes once the watermark, or the batch timestamp,
// has passed its end, which starts a batch even if there are no records. A count window closes in the batch that has
// its last value. The windows of a key are emitted in order of time.
//
// A result's event time is the last nanosecond of its window and is never late, so windows downstream lose nothing. If
// a new source holds the watermark back and a batch writes to a closed tumbling or sliding window, that window closes
// again and its rows are emitted again.
func Closed[R any, K comparable](s *State[K]) Stream[Result[K, R]] {
	s.checkCloses("Closed")
	return results[R](s, "closed windows of", plan.EmitCloses)
}

// Pane is a result of a window, with its timing.
type Pane[K comparable, R any] struct {
	Window Span
	Key    K
	Value  R
	Timing window.Timing
}

// Panes emits what [Updates] emits for a state with windows, and says whether each result is early, on time or corrected.
// When a window closes, it emits each of its rows as final, even if the value has not changed. Only windows with an
// [AllowedLateness] have results that are on time or corrected.
func Panes[R any, K comparable](s *State[K]) Stream[Pane[K, R]] {
	s.checkCloses("Panes")
	all := results[R](s, "panes of", plan.EmitUpdates|plan.EmitCloses)
	out := derive[Pane[K, R]](all)
	out.trail.passesAll = true
	attach(all, func(b *builder) push[Result[K, R]] {
		next := consumersOf(out, b)
		return func(rc *rec, r Result[K, R]) { next(rc, Pane[K, R]{r.Window, r.Key, r.Value, rc.timing}) }
	})
	return out
}

// checkCloses reports a reader of closed windows if the state has none.
func (s *stateRows) checkCloses(reader string) {
	if s.exchange != nil && s.windows == nil {
		s.p.errorf("%s: state %s has no windows; use Updates", reader, s.name)
	}
	if s.neverCloses {
		s.p.errorf("%s: the count windows of state %s never close, because their rows can change; use FromState", reader, s.name)
	}
}

// isResult reports whether a row goes to a stream of the given kinds of results.
func (r *stateRow) isResult(kind plan.Emit) bool {
	isFinal := r.kind == keyedwindow.Final
	isUpdate := r.kind == keyedwindow.Update || isFinal && r.timing != 0
	return r.cells != nil && (isFinal && kind&plan.EmitCloses != 0 || isUpdate && kind&plan.EmitUpdates != 0)
}

// paneTiming returns the Pane.Timing of a result.
func (r *stateRow) paneTiming() window.Timing {
	if r.kind == keyedwindow.Final {
		return window.Final
	}
	return max(r.timing, window.Early)
}

func results[R any, K comparable](s *State[K], what string, kind plan.Emit) Stream[Result[K, R]] {
	p := s.p
	step := what + " " + s.name
	out := Stream[Result[K, R]]{n: newNode[Result[K, R]](""), flow: &flow{p: p, sources: s.sources, trail: s.trail.downstream(&step)}}
	if s.exchange == nil {
		return out
	}
	st := s.exchange.Rows()
	schema := st.Schema
	out.at = []*int{&s.exchange.Parallel}
	out.timed = s.windows.TimesResults()
	written := p.writersOf(&schema)
	if _, err := decoderOf[R](schema.Values, written); err != nil {
		p.errorf("%s: %w", step, err)
		return out
	}
	s.readAs(reflect.TypeFor[R]())
	st.Emit |= kind
	if kind != plan.EmitCloses {
		s.checkShown("Updates")
		st.Emit |= s.windows.Updates()
		st.NeedWholeRows()
	}
	s.stage(step)
	from := s.outletFor(kind)
	out.at = from.at
	out.trail.state = s.name
	out.trail.passesAll = true
	if s.windows.ByEventTime() {
		out.trail.lateRows.rejecter = "the window of state " + s.name
	}
	if kind != plan.EmitCloses {
		out.trail.updatesOf = s.name
		p.report.dependsOnBatches(&step, perBatchEvents)
	}
	from.rows.add(func(b *builder) push[stateRow] {
		next := consumersOf(out, b)
		dec, err := decoderOf[R](schema.Values, written)
		if err != nil {
			panic(err) // the same call succeeded above
		}
		return func(rc *rec, row stateRow) {
			if !row.isResult(kind) || s.withholds(rc, row) {
				return
			}
			rc.timing = row.paneTiming()
			r := Result[K, R]{Window: row.span}
			if r.Key, err = s.key.Decode(row.key); err == nil {
				err = dec(row.cells, &r.Value)
			}
			if err != nil {
				rc.fail(internalError(step, rc.key, err))
				return
			}
			next(rc, r)
		}
	})
	p.describe("  %s", step)
	return out
}

// withholds reports whether a row is the result of an incomplete window, and would stay as its last one.
func (s *stateRows) withholds(rc *rec, row stateRow) bool {
	mayBeLast := row.kind == keyedwindow.Final || row.timing != 0
	return mayBeLast && rc.tc.Cutoffs.IsIncomplete(s.name, row.span.Start.UnixNano())
}

func internalError(step string, key []byte, err error) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeInternal, step, fmt.Errorf("key %s: %w", value.KeyText(key), err), "")
}

// stage creates the stage downstream of the state, if there is none yet.
func (s *stateRows) stage(step string) {
	if s.rows != nil {
		return
	}
	if s.p.hasStage(s.name) {
		s.p.errorf("%s: a batch aggregate is named %q, too", step, s.name)
	}
	s.rows = newNode[stateRow]("")
	s.exchange.Next = func() plan.StageTask { return s.newResultTask(s.rows, s.name) }
}

// newResultTask returns a task of the named stage, which pushes the state's rows to a node.
func (s *stateRows) newResultTask(rows *node, stage string) *resultTask {
	t := &resultTask{chains: chains{n: rows}, name: stage, total: s.exchange.Total != nil}
	if s.keyed != nil {
		t.decode = keyedRow(s.keyed)
	} else {
		t.decode = timedRow(s.exchange.OwnState().Schema.Window)
	}
	return t
}

// lateRows attaches a consumer for the values that the state's window operator finds to be late.
func (s *stateRows) lateRows(f func(b *builder) push[stateRow]) {
	s.stage("late for " + s.name)
	s.rows.add(func(b *builder) push[stateRow] {
		next := f(b)
		return func(rc *rec, row stateRow) {
			if row.kind == keyedwindow.Late {
				next(rc, row)
			}
		}
	})
}

// resultTask forwards the rows of one shard of a state.
type resultTask struct {
	chains
	name   string
	total  bool // see plan.Exchange.Total
	decode func(tc *plan.TaskContext, key, b []byte) (row stateRow, time int64, err error)
	tc     *plan.TaskContext
	row    int64
}

// timedRow returns the decoder for the rows of a state that has tumbling or sliding windows, or none if w is nil.
func timedRow(w *state.Window) func(tc *plan.TaskContext, key, b []byte) (stateRow, int64, error) {
	return func(tc *plan.TaskContext, key, b []byte) (stateRow, int64, error) {
		row := stateRow{key: key, cells: b, kind: keyedwindow.Update, timing: tc.Timing}
		if tc.Final {
			row.kind = keyedwindow.Final
		}
		if w == nil {
			return row, txstate.NoTime, nil
		}
		start, rest, err := value.DecodeKey(key)
		if err == nil && w.Slide != 0 {
			_, rest, err = value.DecodeKey(rest)
		}
		if err != nil {
			return row, 0, err
		}
		end := w.End(start.Nanos())
		row.key, row.span = rest, timeSpan(start.Nanos(), end)
		if w.ByBatch {
			return row, txstate.NoTime, nil
		}
		return row, end - 1, nil
	}
}

// keyedRow returns the decoder for the rows of a state that has session or count windows.
func keyedRow(w *window.Windows) func(tc *plan.TaskContext, key, b []byte) (stateRow, int64, error) {
	return func(_ *plan.TaskContext, key, b []byte) (stateRow, int64, error) {
		r, err := keyedwindow.ReadRow(b)
		row := stateRow{key: key, cells: r.Cells, kind: r.Kind, timing: r.Timing}
		switch {
		case err != nil:
			return row, 0, err
		case r.Kind == keyedwindow.Late:
			row.from = r.Start
			return row, r.Start, nil
		case w.Kind() == window.OfCount:
			row.span = Span{First: r.Start, Limit: r.End}
			return row, txstate.NoTime, nil
		}
		row.span = timeSpan(r.Start, r.End)
		if w.BatchTime() {
			return row, txstate.NoTime, nil
		}
		return row, r.End - 1, nil
	}
}

func timeSpan(start, end int64) Span {
	return Span{Start: time.Unix(0, start).UTC(), End: time.Unix(0, end).UTC()}
}

func (t *resultTask) Begin(tc *plan.TaskContext) error {
	tc.Careful = true // there is no source record here, so a panic is attributed to its step and key
	tc.Partition = batch.Partition{Source: t.name, Number: int32(tc.Shard)}
	t.tc, t.row = tc, 0
	return t.start(tc)
}

func (t *resultTask) Row(key, b []byte) error {
	if t.total {
		b, _ = plan.CutVacant(b)
	}
	row, at, err := t.decode(t.tc, key, b)
	if err != nil {
		return internalError(t.name, key, err)
	}
	t.rc.key = key
	t.rc.offset = t.row
	t.rc.time = at
	t.row++
	forward(&t.chains, row)
	return t.rc.err
}

func (t *resultTask) End() error { return t.finish() }

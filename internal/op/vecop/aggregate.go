package vecop

import (
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// combineStep finds the group of each row that reaches an aggregate on one path, and evaluates the arguments. Its
// combiner adds the rows up at the end of the block.
type combineStep struct {
	arguments
	to *rel.Aggregate
	c  *combiner

	orderKeys *orderKeys

	key     []byte
	keyEnds []int
	direct  []vec.Kind // by key column: see chooseEncodings
	sel     []int32    // the rows to add
	groups  []int32    // and the group of each

	times  *vec.Column   // event times of the records; nil unless windows or a TTL go by them
	fixed  *state.Window // nil without tumbling or sliding windows
	simple bool          // see plan.Windows.Simple
	layout window.Layout
	starts []int64 // the window of each row in sel
	panes  panes
	kept   []int32
	late   lateRows

	closing closingTimes

	lateColumns []*vec.Column // what a row that may be late carries to a session operator
	wire        []byte
}

// maxBlockWindows bounds the rows of a block times the windows of each, because memory is checked only between blocks.
const maxBlockWindows = 32 << 10

func newCombine(at site, d *stages.Step, a *rel.Aggregate) *combineStep {
	t, s := at.t, &combineStep{arguments: newArguments(at, d.Input, a.Values), to: a}
	s.fixed, s.simple = a.Windows.Fixed(), a.Windows.Simple()
	s.c = collectorOf(t, a, func() *combiner {
		c := newCombiner(t, d.To, a)
		t.onWatermarkChange = append(t.onWatermarkChange, c.readMark)
		return c
	})
	s.c.paths = append(s.c.paths, s)
	s.orderKeys = newOrderKeys(at, at.t.ordering.operators[d.To])
	if a.Windows.ByEventTime() || s.c.expires {
		s.times = t.times
	}
	s.closing = newClosingTimes(at.f, d.Input.Key, a.Closes)
	if s.fixed != nil {
		s.layout = s.fixed.Layout()
		if slide := s.fixed.Slide; slide > 0 && s.c.slides == nil {
			t.blockRows = min(t.blockRows, max(int(maxBlockWindows/(s.fixed.Size/slide+1)), 1))
		}
	}
	s.late.branches = t.newBranches(d.Next, at.f)
	if d.LateInput != nil {
		s.lateColumns = s.f.carried(d.To.Late, d.LateInput)
	}
	return s
}

func (s *combineStep) begin(tc *plan.TaskContext) {
	s.sel = nil
	s.panes.reset()
	beginAll(s.late.branches, tc)
}

func (s *combineStep) run(sel []int32) []int32 {
	s.groups = s.groups[:0]
	switch {
	case s.simple:
		sel = s.assign(sel)
	case s.c.slides != nil && s.times != nil:
		sel = s.withoutLateSpans(sel)
	case s.fixed != nil && s.times != nil:
		sel = s.withoutLate(sel)
	}
	s.late.flush()
	if len(sel) == 0 {
		return nil
	}
	before := len(sel)
	sel = s.evalArguments(sel)
	switch {
	case s.c.list != nil:
		s.list(sel)
	case s.fixed != nil && !s.simple && s.c.slides == nil:
		sel = s.groupByPane(sel)
	default:
		if s.simple && len(sel) != before {
			// Realign starts with the remaining rows. None of them is late, so no row is rejected twice.
			sel = s.assign(sel)
		}
		s.group(sel)
	}
	if s.c.expires {
		for k, i := range sel {
			s.c.latest.Note(int(s.groups[k]), s.times.Int[s.f.records[i]])
		}
	}
	s.sel = sel
	return nil
}

// assign finds the simple window of each row, and returns the rows that are not late.
func (s *combineStep) assign(sel []int32) []int32 {
	w := s.fixed
	s.starts = s.starts[:0]
	kept := s.kept[:0]
	for _, i := range sel {
		start := window.Start(s.closing.or(s.times.Int[s.f.records[i]], i), w.Size, w.Offset)
		end := start + w.Size
		if end < start {
			end = math.MaxInt64
		}
		if s.c.mark.Closed(end) {
			s.tooLate(i, start)
			continue
		}
		s.starts = append(s.starts, start)
		kept = append(kept, i)
	}
	s.kept = kept
	return kept
}

// withoutLate returns the rows whose windows are all open.
func (s *combineStep) withoutLate(sel []int32) []int32 {
	kept := s.kept[:0]
	for _, i := range sel {
		if p := s.paneOf(s.times.Int[s.f.records[i]]); p.isLate {
			s.tooLate(i, p.lastClosed)
			continue
		}
		kept = append(kept, i)
	}
	s.kept = kept
	return kept
}

func (s *combineStep) tooLate(row int32, start int64) {
	if !s.late.take(row) {
		record := s.f.records[row]
		if s.closing.from != nil { // the message names the bound that the query has
			start = s.closing.from.Int[row]
		}
		at := s.times.Int[record]
		s.t.rejectLate(s.c.x, record, s.to.WindowLabel, s.c.mark.Delay(at), s.to.Windows.ClosedCause(s.c.mark, start, at))
	}
}

// keysAtOnce is how many bytes of keys are encoded before they are looked up.
const keysAtOnce = 2048

// group finds the group of each row. It encodes many keys before it looks up the first, because a processor stalls
// when it reads words from bytes that it has just stored.
func (s *combineStep) group(sel []int32) {
	keys, ends := s.key[:0], s.keyEnds[:0]
	s.chooseEncodings()
	for n, i := range sel {
		if s.c.slides != nil {
			keys = s.appendSpan(keys, i)
		} else if s.fixed != nil {
			keys = s.appendWindow(keys, s.starts[n])
		}
		start := len(keys)
		keys = s.appendGroupKey(keys, int(i))
		if s.c.expires {
			keys = s.c.runs.AppendRun(keys, start, s.times.Int[s.f.records[i]])
		}
		ends = append(ends, len(keys))
		if len(keys) >= keysAtOnce || n == len(sel)-1 {
			s.groups = s.c.groups.NumberAll(s.groups, keys, ends)
			keys, ends = keys[:0], ends[:0]
		}
	}
	s.key, s.keyEnds = keys, ends
}

func (s *combineStep) appendWindow(dst []byte, start int64) []byte {
	dst = value.AppendKeyTime(dst, start)
	if s.fixed.Slide != 0 {
		dst = value.AppendKeyTime(dst, s.layout.End(start))
	}
	return dst
}

// chooseEncodings notes the key columns of the block that appendGroupKey can encode directly.
func (s *combineStep) chooseEncodings() {
	s.direct = s.direct[:0]
	for k, c := range s.keys {
		kind := vec.Any
		if c.Type == s.to.Key[k].Type.Type && !c.HasNulls() {
			kind = c.Type.Kind
		}
		s.direct = append(s.direct, kind)
	}
}

// appendGroupKey appends the key columns of row i.
func (s *combineStep) appendGroupKey(dst []byte, i int) []byte {
	for k, c := range s.keys {
		switch s.direct[k] {
		case vec.Int:
			dst = value.AppendKeyInt(dst, c.Int[i])
		case vec.String:
			dst = value.AppendKeyString(dst, c.Str[i])
		default:
			dst = appendKeyAs(dst, c, i, s.to.Key[k].Type.Type)
		}
	}
	return dst
}

// list makes each row a group of its own, for an operator that assigns rows to sessions or count windows. Rows that
// keyedwindow.Spans combines share one.
func (s *combineStep) list(sel []int32) {
	l, shape := s.c.list, s.to.Windows.Shape
	path := slices.Index(s.c.paths, s)
	s.chooseEncodings()
	for _, i := range sel {
		keyStart := len(l.keys)
		l.keys = s.appendGroupKey(l.keys, int(i))
		record := s.f.records[i]
		if shape.Kind() == window.OfSession {
			var d keyedwindow.Delta
			if s.times != nil {
				d.Time = s.times.Int[record]
			}
			if s.c.mark.Passed(d.Time) {
				// The row may be late, so the operator needs enough to reject or forward it.
				d.Origin = s.t.sessionOrigin(record)
				s.wire = vec.AppendRow(s.wire[:0], s.lateColumns, int(i))
				d.Wire = s.wire
			}
			next := int32(len(l.rows))
			if d.Origin != nil || s.c.spans.Gap == 0 {
				l.data = keyedwindow.AppendDelta(l.data, &d)
			} else if row := s.c.spans.Add(l.keys[keyStart:], d.Time, next); row != next {
				s.groups = append(s.groups, row)
				l.keys = l.keys[:keyStart]
				continue
			}
		}
		s.groups = append(s.groups, int32(len(l.rows)))
		l.add(s.f.offsets[i], path)
		s.orderKeys.note(&l.orderKeys, i)
	}
}

// sessionOrigin returns what a session operator needs to reject a record.
func (t *task) sessionOrigin(record int32) *keyedwindow.Origin {
	if from, row := t.feeder.origin(record); from != nil {
		return &keyedwindow.Origin{Partition: from.Partition, Offset: from.Offset, Value: row}
	}
	rec := &t.records[record]
	return &keyedwindow.Origin{Partition: t.tc.Partition, Offset: rec.Offset, Timestamp: rec.Timestamp, Key: rec.Key, Value: rec.Value}
}

package vecop

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// retractingStep sends the arguments of each row on one path to an aggregate that retracts.
type retractingStep struct {
	arguments
	out              *changeSender
	path             int
	orderKeys        *orderKeys
	updates, stamped bool
	expires          bool // a TTL goes by event time

	// runs are the columns of the arguments, cut after each function that also needs the position of the row.
	runs  [][]*vec.Column
	order rowOrder

	// These are for windows.
	windows  *plan.Windows
	window   *state.Window // of tumbling or sliding windows
	layout   window.Layout
	starts   []int64
	lateness aggregate.Lateness
	late     lateRows
	closing  closingTimes
	mark     plan.Watermark
	// identity names the upstream row, and lateFields are what a session operator emits of a late one.
	identity, lateFields []*vec.Column
	buf                  []byte
}

func newRetracting(at site, d *stages.Step, a *rel.Aggregate) *retractingStep {
	op := stored.Retracting(d.To, a)
	s := &retractingStep{
		arguments: newArguments(at, d.Input, a.Values), updates: d.Rows.Updating(), stamped: op.Stamped(),
		expires: a.State.TTL.ByEventTime(), order: newRowOrder(at, d),
	}
	s.windows, s.window = a.Windows, a.Windows.Fixed()
	s.closing = newClosingTimes(at.f, d.Input.Key, a.Closes)
	if s.windows != nil {
		s.lateness, s.identity = stored.Lateness(d, a), at.f.columns(d.Input.Identity)
		s.late.branches = at.t.newBranches(d.Next, at.f)
	}
	if s.window != nil {
		s.layout = s.window.Layout()
	}
	if d.LateInput != nil {
		s.lateFields = at.f.carried(d.To.Late, d.LateInput)
	}
	s.out, s.path = at.t.newPath(d.To)
	s.orderKeys = newOrderKeys(at, at.t.ordering.operators[d.To])
	start, end := 0, 0
	for i, f := range op.Functions {
		end += len(d.Input.Args[i])
		if f.Args > len(d.Input.Args[i]) {
			s.runs = append(s.runs, s.all[start:end])
			start = end
		}
	}
	s.runs = append(s.runs, s.all[start:])
	return s
}

func (s *retractingStep) begin(tc *plan.TaskContext) {
	s.mark = s.windows.Closing(tc.Watermark(s.out.to.TimeSources))
	beginAll(s.late.branches, tc)
}

func (s *retractingStep) run(sel []int32) []int32 {
	l := &s.out.rows
	for _, i := range s.evalArguments(sel) {
		if s.window != nil {
			s.sendToWindows(i)
			continue
		}
		l.keys = s.out.appendKey(l.keys, s.keys, int(i))
		s.out.start(s.updates, s.f.records[i])
		switch {
		case s.windows == nil:
		case s.windows.Shape.Kind() == window.OfCount:
			l.data = value.AppendBinary(l.data, value.BytesOf(s.order.of(i)))
		default:
			l.data = s.appendHead(l.data, s.blockLateness(), i)
			s.buf = s.appendIfLate(s.buf[:0], i)
			l.data = aggregate.AppendSessionTime(l.data, s.timeOf(i), s.buf)
		}
		l.data = s.appendRow(l.data, i)
		l.add(s.f.offsets[i], s.path)
		s.orderKeys.note(&l.orderKeys, i)
	}
	s.late.flush()
	return nil
}

// appendIfLate appends what a session operator needs if row i is late: see aggregate.AppendSessionTime.
func (s *retractingStep) appendIfLate(dst []byte, i int32) []byte {
	at := s.timeOf(i)
	switch {
	case s.out.to.Retracted:
		return vec.AppendRow(dst, s.lateFields, int(i))
	case s.mark.Passed(at):
		return keyedwindow.AppendDelta(dst, &keyedwindow.Delta{Time: at, Origin: s.t.sessionOrigin(s.f.records[i])})
	}
	return dst
}

// blockLateness returns what becomes of the late rows of the current block.
func (s *retractingStep) blockLateness() aggregate.Lateness {
	if s.t.neverLate && s.windows.ByEventTime() {
		return aggregate.Applied
	}
	return s.lateness
}

// timeOf returns the time that decides the windows of row i.
func (s *retractingStep) timeOf(i int32) int64 {
	if s.windows.Shape.BatchTime() {
		return s.t.tc.Batch.Time.UnixNano()
	}
	if s.closing.from != nil { // the updates of windows may have no event time
		return s.closing.or(0, i)
	}
	return s.t.times.Int[s.f.records[i]]
}

func (s *retractingStep) appendHead(dst []byte, l aggregate.Lateness, i int32) []byte {
	s.buf = s.buf[:0]
	for _, c := range s.identity {
		s.buf = vec.AppendKey(s.buf, c, int(i))
	}
	return l.AppendHead(dst, s.buf)
}

// sendToWindows sends row i to each of its windows, also to closed ones: only the operator sees whether the old and the new
// version of a row differ. The exceptions are late rows that are never retracted.
func (s *retractingStep) sendToWindows(i int32) {
	record := s.f.records[i]
	l := &s.out.rows
	at := s.timeOf(i)
	lateness := s.blockLateness()
	s.starts = s.layout.Starts(s.starts[:0], at)
	if last, isLate := s.mark.LastClosed(&s.layout, s.starts); isLate && lateness != aggregate.Applied {
		taken := s.late.take(i)
		if !s.updates {
			if !taken {
				if s.closing.from != nil {
					last, at = s.closing.from.Int[i], s.t.times.Int[record]
				}
				label := s.out.to.Node.(*rel.Aggregate).WindowLabel
				s.t.rejectLate(s.out.to, record, label, s.mark.Delay(at), s.windows.ClosedCause(s.mark, last, at))
			}
			return
		}
	}
	for n, start := range s.starts {
		l.keys = s.out.appendKey(aggregate.AppendWindow(l.keys, s.window, start), s.keys, int(i))
		s.out.start(s.updates, record)
		l.data = s.appendRow(s.appendHead(l.data, lateness.In(n), i), i)
		l.add(s.f.offsets[i], s.path)
		s.orderKeys.note(&l.orderKeys, i)
	}
}

// appendRow appends row i as the aggregate takes it.
func (s *retractingStep) appendRow(dst []byte, i int32) []byte {
	if s.stamped {
		var at int64
		if s.expires {
			at = s.t.times.Int[s.f.records[i]]
		}
		dst = aggregate.AppendStamp(dst, s.t.tc.Batch, at)
	}
	for n, columns := range s.runs {
		if n > 0 {
			dst = value.AppendBinary(dst, value.BytesOf(s.order.of(i)))
		}
		dst = vec.AppendRow(dst, columns, int(i))
	}
	return dst
}

// rowOrder is the order of the rows of an updating stream: see rel.Aggregate.
type rowOrder struct {
	at       site
	timed    bool
	columns  []*vec.Column
	position []byte
}

func newRowOrder(at site, d *stages.Step) rowOrder {
	return rowOrder{at: at, timed: d.Rows.Timed, columns: at.f.columns(d.Input.Order)}
}

// of returns bytes that sort as row i does. They are valid until the next call.
func (o *rowOrder) of(i int32) []byte {
	o.position = o.position[:0]
	if o.timed {
		o.position = value.AppendSortKey(o.position, value.TimeOf(o.at.t.times.Int[o.at.f.records[i]]))
	}
	for _, c := range o.columns {
		o.position = value.AppendSortKey(o.position, c.Value(int(i)))
	}
	return o.position
}

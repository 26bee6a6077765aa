package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/over"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// over builds the exchange of an OVER window.
func (c compiler) over(e *plan.Exchange, x *stages.Operator, o *rel.Over, rows state.Schema) {
	frame := over.Frame{Functions: o.Calls(), Rows: o.Rows, Range: int64(o.Range)}
	switch {
	case o.Closes != nil:
		sorting := over.Sorting{Descending: o.Order.Descending, Closes: *o.Closes, Spread: o.Spread, ClosesKeys: o.ClosesKeys}
		over.InstallSorted(e, rows, frame, sorting).TimeSources = x.TimeSources
	case o.ByEventTime():
		over.InstallTimed(e, rows, frame).TimeSources = x.TimeSources
	default:
		over.InstallOrdered(e, rows, frame, o.Order.Descending, stored.Horizon(x)).TimeSources = x.TimeSources
	}
	leading := max(len(o.Order.Descending), 1)
	for _, f := range frame.Functions {
		leading += f.Args
	}
	e.Next = func() plan.StageTask { return &overStage{shuffleStage: c.newShuffleStage(x), of: o, leading: leading} }
}

// overStep evaluates the arguments of an OVER window, and sends the rows that are not late.
type overStep struct {
	sender *changeStep
	arguments
	times   *vec.Column // nil unless the order is that of event time
	closing closingTimes
	late    lateRows
	kept    []int32
}

func newOver(sender *changeStep, d *stages.Step, to *rel.Over) *overStep {
	s := &overStep{sender: sender, arguments: newArguments(sender.site, d.Input, to.Values)}
	sender.columns = slices.Insert(sender.columns, len(d.Input.Order), s.all...)
	if to.ByEventTime() {
		s.times, s.late.branches = s.t.times, s.t.newBranches(d.Next, s.f)
	}
	if to.Closes != nil {
		s.closing = newClosingTimes(s.f, d.Input.Order, to.Closes)
	} else if to.ByEventTime() {
		sender.head = func(dst []byte, record int32) []byte {
			return value.AppendBinary(dst, value.TimeOf(s.times.Int[record]))
		}
	}
	return s
}

func (s *overStep) begin(tc *plan.TaskContext) {
	s.sender.begin(tc)
	beginAll(s.late.branches, tc)
}

func (s *overStep) run(sel []int32) []int32 {
	if s.times != nil {
		s.kept = s.kept[:0]
		mark := s.t.watermark(s.sender.out.to)
		for _, i := range sel {
			record := s.f.records[i]
			if at := s.closing.or(s.times.Int[record], i); !mark.Passed(at) {
				s.kept = append(s.kept, i)
			} else if !s.late.take(i) {
				s.t.rejectLate(s.sender.out.to, record, s.label, mark.Delay(at), mark.PassedCause(at))
			}
		}
		s.late.flush()
		sel = s.kept
		if len(sel) == 0 {
			return nil
		}
	}
	return s.sender.run(s.evalArguments(sel))
}

// overStage decodes what over.Ordered and over.Timed emit.
type overStage struct {
	*shuffleStage
	of      *rel.Over
	leading int // how many values precede the carried fields of a row
	key     []byte
}

// Row implements plan.StageTask.
func (s *overStage) Row(key, b []byte) error {
	f, err := over.ReadFramed(b)
	if err != nil {
		return s.malformed(key, err)
	}
	if len(s.exchange.Followers) > 0 {
		s.key = f.AppendIdentity(append(s.key[:0], key...))
		if f.Final {
			return s.final(s.key)
		}
		if s.rowIdentity, err = s.changed(s.key); err != nil {
			return err
		}
	}
	if f.Deleted || f.Final {
		return nil
	}
	at, err := s.decode(&f)
	if err != nil {
		return s.malformed(key, err)
	}
	return s.emit(key, at)
}

// decode fills the row, and returns its event time if it has one.
func (s *overStage) decode(f *over.Framed) (at int64, err error) {
	fields := f.Row
	for i := range s.leading {
		var v value.Value
		if v, fields, err = value.ViewBinary(fields); err != nil {
			return 0, err
		}
		if i == 0 && s.timed {
			at = v.Nanos()
		}
	}
	if s.of.Closes != nil {
		at = opstate.LastInstant(at, *s.of.Closes)
	}
	if err := s.readFields(0, fields); err != nil {
		return 0, err
	}
	s.row, err = aggcell.Results(s.row[:len(s.of.Fields)], f.Cells)
	return at, err
}

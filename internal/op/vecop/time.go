package vecop

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// setTimeStep fills task.times for the rows of its path.
type setTimeStep struct {
	site
	program *scalar.Program
	values  vec.Column
	kept    []int32
}

func newSetTime(at site, n *rel.SetTime) *setTimeStep {
	if at.t.times == nil {
		at.t.times = new(vec.Column)
	}
	return &setTimeStep{site: at, program: at.f.compile(n.Time)}
}

func (s *setTimeStep) run(sel []int32) []int32 {
	s.kept = s.kept[:0]
	for _, i := range s.eval(s.program, sel, &s.values) {
		if s.values.IsNull(int(i)) || !decode.IsEventTime(s.values.Instant(int(i))) {
			s.reject(i, fmt.Sprintf("the event time is %s, and must be within the years %d to %d", s.values.Value(int(i)), decode.FirstYear, decode.LastYear))
			continue
		}
		s.t.times.Int[s.f.records[i]] = s.values.Int[i]
		s.kept = append(s.kept, i)
	}
	return s.kept
}

type getTimeStep struct {
	site
	of   *rel.GetTime
	into *vec.Column
}

func (s *getTimeStep) run(sel []int32) []int32 {
	s.into.Reset(types.Time.Type, s.f.rows.N)
	for _, i := range sel {
		switch w := s.of.Window; {
		case s.of.OfBatch:
			s.into.Int[i] = s.t.tc.Batch.Time.UnixNano()
		case w != nil:
			s.into.Int[i] = w.Shape.End(w.Shape.Start(s.t.times.Int[s.f.records[i]])) - 1
		default:
			s.into.Int[i] = opstate.Plus(s.t.times.Int[s.f.records[i]], int64(s.of.Plus))
		}
	}
	return sel
}

// closingTimes replaces the event times of the rows for an operator with Closes. The zero value replaces none.
type closingTimes struct {
	from   *vec.Column
	closes time.Duration
}

// newClosingTimes counts from the first of the columns. closes may be nil.
func newClosingTimes(f *frame, columns []rel.ColumnID, closes *time.Duration) closingTimes {
	if closes == nil {
		return closingTimes{}
	}
	return closingTimes{from: f.column(columns[0]), closes: *closes}
}

// or returns the time of a row whose own event time is at.
func (c closingTimes) or(at int64, row int32) int64 {
	if c.from == nil {
		return at
	}
	return opstate.LastInstant(c.from.Int[row], c.closes)
}

func advancesWatermark(s *stages.Step) bool {
	l, ok := s.Node.(*rel.Latest)
	return ok && l.AdvancesWatermark
}

// noteTimes lets the change events that have a valid event time count for the watermark. The rows of a snapshot do not,
// because they come in no order of time.
func (t *task) noteTimes(d *decode.Changes) {
	c, limit := t.times, t.tc.FutureLimit()
	for _, i := range d.Taken {
		switch {
		case d.Events[i].Op == debezium.OpSnapshot:
			t.tc.ShowsTime = true
		case !c.IsNull(int(i)) && decode.IsEventTime(c.Instant(int(i))) && c.Int[i] <= limit:
			t.tc.EventTime = max(t.tc.EventTime, c.Int[i])
			t.tc.ShowsTime = true
		}
	}
}

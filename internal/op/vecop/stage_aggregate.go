package vecop

import (
	"fmt"
	"math"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// aggregateStage decodes the results of an aggregate: the window's boundaries, the key and the values.
type aggregateStage struct {
	*stage
	of    *rel.Aggregate
	fixed *state.Window // nil without tumbling or sliding windows
	key   []byte        // of a row of keyed windows, with its boundaries
	// expires says that the readers of the results have stages.Retractor.Forgets. That is true of all or of none.
	expires bool
	// onTime and timingValue are rel.Aggregate.EmitsOnTime and TimingValue.
	onTime      bool
	timingValue int
}

func (c compiler) newAggregateStage(x *stages.Operator, a *rel.Aggregate) *aggregateStage {
	expires := len(x.Followers) > 0 && x.Followers[0].Forgets
	return &aggregateStage{
		stage: c.newStage(x), of: a, fixed: a.Windows.Fixed(), expires: expires,
		onTime: a.EmitsOnTime(), timingValue: a.TimingValue(),
	}
}

// Row implements plan.StageTask.
func (s *aggregateStage) Row(key, cells []byte) error {
	if s.of.Total { // its only row stays in the block until the task ends
		cells, s.t.vacant = plan.CutVacant(cells)
		s.t.vacancyMayFail = s.of.WaitsForInput
	}
	own := key
	deleted := cells == nil
	final := s.t.tc.Final
	timing := s.t.tc.Timing
	if s.of.Windows.Keyed() && (len(s.exchange.Followers) > 0 || s.onTime) {
		row, err := keyedwindow.ReadRow(cells)
		if err != nil {
			return s.malformed(key, err)
		}
		s.key = keyedwindow.AppendIdentity(s.key[:0], key, row)
		own = s.key
		deleted = row.Kind == keyedwindow.Merged
		final = row.Kind == keyedwindow.Final
		timing = row.Timing
	}
	if final && s.timingValue >= 0 { // the row changes even if its other values do not
		timing = window.Final
	}
	if final && s.of.Emit == plan.EmitUpdates {
		if err := s.closed(own); err != nil || timing == 0 {
			return err
		}
	}
	if len(s.t.tc.Cutoffs) > 0 && s.withholds(key, cells) {
		return nil
	}
	identity, err := s.changed(own)
	if err != nil || deleted {
		return err
	}
	if err := s.decode(key, cells); err != nil {
		return s.malformed(key, err)
	}
	if s.timingValue >= 0 && timing != 0 {
		s.values[len(s.values)-len(s.of.Values)+s.timingValue] = value.StringOf(timing.String())
	}
	return s.add(key, recordRef{}, identity)
}

// withholds reports whether a row is the result of an incomplete window, and would stay as its final one. It leaves a
// malformed row to decode.
func (s *aggregateStage) withholds(key, cells []byte) bool {
	if s.of.Emit != plan.EmitCloses && !s.expires && !s.onTime {
		return false
	}
	if s.fixed == nil {
		row, err := keyedwindow.ReadRow(cells)
		return err == nil && s.t.tc.Cutoffs.IsIncomplete(s.of.State.Name, row.Start)
	}
	start, _, err := value.DecodeKey(key)
	return err == nil && s.t.tc.Cutoffs.IsIncomplete(s.of.State.Name, start.Nanos())
}

// closed lets the followers forget a row whose window has closed. A tumbling or sliding window in event time can reopen
// when a source is added, so they remember its rows for as long as the aggregate does.
func (s *aggregateStage) closed(key []byte) error {
	forgetAt := s.t.tc.Batch.Time.UnixNano()
	if s.fixed != nil && !s.fixed.ByBatch && !s.expires { // readers that expire rows add the retention themselves
		forgetAt += min(s.fixed.Retention, math.MaxInt64-max(forgetAt, 0))
	}
	return s.finalAt(key, forgetAt)
}

func (s *aggregateStage) decode(key, cells []byte) (err error) {
	rowStart := len(s.values)
	if s.of.Windows != nil {
		if key, cells, err = s.decodeWindow(key, cells); err != nil {
			return err
		}
	}
	keyStart := len(s.values)
	s.keys = append(s.keys, key...)
	if s.values, err = viewKey(s.values, s.keys[len(s.keys)-len(key):]); err != nil {
		return err
	}
	if n := len(s.values) - keyStart; n != len(s.of.Key) {
		return fmt.Errorf("%d columns in a key of %d", n, len(s.of.Key))
	}
	if s.values, err = aggcell.Results(s.values, cells); err != nil {
		return err
	}
	if n := len(s.values) - rowStart; n != len(s.columns) {
		return fmt.Errorf("%d values in a row of %d", n, len(s.columns))
	}
	return nil
}

// decodeWindow appends the boundaries of a row's window, and returns the rest of its key and its cells.
func (s *aggregateStage) decodeWindow(key, b []byte) (rest, cells []byte, err error) {
	var start, end int64
	if s.fixed == nil {
		row, err := keyedwindow.ReadRow(b)
		if err != nil {
			return nil, nil, err
		}
		start = row.Start
		end = row.End
		rest = key
		cells = row.Cells
	} else {
		v, after, err := value.DecodeKey(key)
		if err == nil && s.fixed.Slide != 0 {
			_, after, err = value.DecodeKey(after)
		}
		if err != nil {
			return nil, nil, err
		}
		start = v.Nanos()
		end = s.fixed.End(v.Nanos())
		rest = after
		cells = b
	}
	if s.of.Windows.Shape.Kind() == window.OfCount {
		s.values = append(s.values, value.IntOf(start), value.IntOf(end))
	} else {
		s.values = append(s.values, value.TimeOf(start), value.TimeOf(end))
	}
	if s.t.stage.Timed {
		s.times = append(s.times, end-1)
	}
	return rest, cells, nil
}

// sessionStage splits what a session operator emits into results and late rows, each with a stage of its own.
type sessionStage struct {
	results *aggregateStage // nil if nothing reads them
	late    *shuffleStage
	last    *stage // the one that took the previous row
}

func (c compiler) newSessionStage(x *stages.Operator, a *rel.Aggregate) *sessionStage {
	s := &sessionStage{late: c.newShuffleStage(x.Late)}
	if x.Next != nil {
		s.results = c.newAggregateStage(x, a)
		s.results.next = s.late.next // rejected rows are identified by their numbers
		s.late.t.sendsLast = true
	}
	return s
}

// Begin implements plan.StageTask.
func (s *sessionStage) Begin(tc *plan.TaskContext) error {
	s.last = s.late.stage
	if s.results != nil {
		if err := s.results.Begin(tc); err != nil {
			return err
		}
	}
	return s.late.Begin(tc)
}

// Row implements plan.StageTask.
func (s *sessionStage) Row(key, b []byte) error {
	row, err := keyedwindow.ReadRow(b)
	if err != nil {
		return s.late.malformed(key, err)
	}
	if row.Kind != keyedwindow.Late {
		if err := s.switchTo(s.results.stage); err != nil {
			return err
		}
		return s.results.Row(key, b)
	}
	if err := s.switchTo(s.late.stage); err != nil {
		return err
	}
	clear(s.late.row)
	if err := s.late.readFields(0, row.Cells); err != nil {
		return s.late.malformed(key, err)
	}
	return s.late.emit(key, row.Start)
}

// switchTo flushes the other stage, which keeps the rows in order for a sink that takes both kinds.
func (s *sessionStage) switchTo(next *stage) error {
	if next == s.last {
		return nil
	}
	last := s.last
	s.last = next
	return last.flush()
}

// End implements plan.StageTask.
func (s *sessionStage) End() error {
	if s.results != nil {
		if err := s.results.End(); err != nil {
			return err
		}
	}
	return s.late.End()
}

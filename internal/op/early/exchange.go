package early

import (
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Schema describes the operator's state, given that of the aggregate's results.
func Schema(results state.Schema) state.Schema {
	key := results.Key
	if results.Window == nil { // they are sessions
		key = key[2:]
	}
	return state.Schema{Name: plan.RoleEarly.Of(results.Name), Kind: "opaque", Key: key}
}

// NewExchange returns the exchange for the results of an aggregate. The caller sets its Next.
func NewExchange(results state.Schema, interval time.Duration) *plan.Exchange {
	newOperator := func() plan.Operator {
		return &Operator{Interval: interval, results: results.Name, sessions: results.Window == nil}
	}
	own := &plan.State{
		Schema: Schema(results), Clock: plan.ClockBatch, Settings: plan.SettingsOf("early results", newOperator()),
	}
	e := plan.NewExchange(own.Schema.Name, nil)
	e.Kind = &plan.Process{State: own, NewOperator: newOperator}
	return e
}

// Insert puts a new exchange between that of an aggregate and its next stage, and returns it. slot is its index.
func Insert(aggregate *plan.Exchange, slot int, interval time.Duration) *plan.Exchange {
	results := aggregate.Rows().Schema
	isFold := results.Window != nil
	next := aggregate.Next
	e := NewExchange(results, interval)
	e.Parallel = aggregate.Parallel
	e.Next = next
	if isFold {
		e.Next = func() plan.StageTask { return AsFold(next()) }
	}
	aggregate.Helper = true
	aggregate.Next = func() plan.StageTask { return &sender{name: aggregate.Name, to: slot, isFold: isFold} }
	return e
}

// sender is the stage after the aggregate.
type sender struct {
	name   string
	to     int
	isFold bool

	tc  *plan.TaskContext
	buf []byte
}

func (s *sender) Begin(tc *plan.TaskContext) error {
	s.tc = tc
	return nil
}

func (s *sender) Row(key, row []byte) error {
	if s.isFold {
		r := keyedwindow.Row{Kind: keyedwindow.Update, Timing: s.tc.Timing, Cells: row}
		if s.tc.Final {
			r.Kind = keyedwindow.Final
		} else if row == nil {
			r.Kind = keyedwindow.Merged
		}
		s.buf = keyedwindow.AppendRow(s.buf[:0], r)
		row = s.buf
	}
	if err := s.tc.Out[s.to].Add(key, row); err != nil {
		return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, s.name, err, "lower batch.max_records")
	}
	return nil
}

func (*sender) End() error { return nil }

// AsFold returns a task that takes the operator's rows, and passes each to next as a plan.Fold has emitted it.
func AsFold(next plan.StageTask) plan.StageTask { return &foldRows{StageTask: next} }

type foldRows struct {
	plan.StageTask
	tc *plan.TaskContext
}

func (f *foldRows) Begin(tc *plan.TaskContext) error {
	f.tc = tc
	return f.StageTask.Begin(tc)
}

func (f *foldRows) Row(key, b []byte) error {
	r, err := keyedwindow.ReadRow(b)
	if err != nil {
		return err
	}
	f.tc.Timing = r.Timing
	f.tc.Final = r.Kind == keyedwindow.Final
	if r.Kind == keyedwindow.Merged {
		r.Cells = nil
	}
	return f.StageTask.Row(key, r.Cells)
}

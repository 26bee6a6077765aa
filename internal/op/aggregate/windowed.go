package aggregate

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// AppendWindow appends the columns that the keys of a tumbling or sliding window begin with.
func AppendWindow(dst []byte, w *state.Window, start int64) []byte {
	dst = value.AppendKeyTime(dst, start)
	if w.Slide != 0 {
		dst = value.AppendKeyTime(dst, w.End(start))
	}
	return dst
}

// MoveWindow returns a key that begins with a tumbling window, for the window that is later by some duration.
func MoveWindow(key []byte, by time.Duration) ([]byte, error) {
	if by == 0 {
		return key, nil
	}
	start, rest, err := value.DecodeKey(key)
	return append(value.AppendKeyTime(nil, start.Nanos()+int64(by)), rest...), err
}

// InstallWindowed is Install for tumbling and sliding windows. It returns a new exchange, which receives the changes
// and must come before the exchange results in the plan. results has the index slot. It stores the rows that the new
// exchange sends, and closes their windows as any other aggregate does. Each row begins with a head: see
// Lateness.AppendHead. step labels late changes.
func (a Retracting) InstallWindowed(results *plan.Exchange, slot int, step string) *plan.Exchange {
	rows := results.OwnState()
	results.Kind = &plan.Fold{State: rows}
	rows.Zero = nil
	rows.Mergeable = false
	rows.Lists = false
	rows.Appends = false
	rows.Update = func(dst, _, cells []byte) ([]byte, bool, error) { return append(dst, cells...), len(cells) > 0, nil }

	groups, index := a.Schemas(rows.Schema)
	e := plan.NewExchange(groups.Name, nil)
	e.Next, e.Helper = updating.Relay(results.Name, slot, nil), true
	e.Kind = &plan.Process{
		State:   &plan.State{Schema: groups, Clock: rows.Clock, TimeSources: rows.TimeSources},
		Index:   &plan.State{Schema: index},
		Changes: a.changeOrder(),
		NewOperator: func() plan.Operator {
			late := lateChanges{step: step, upstream: a.Upstream, allowed: time.Duration(rows.AllowedLateness)}
			return &windowed{groups: a.operator(), window: rows.Schema.Window, late: late}
		},
	}
	return e
}

// windowed is the operator of a Retracting with windows. It emits the cells of each group that changes, and nothing for
// one without rows. It keeps a group until the clock is the retention past its end, because after a rebuild with
// a new source, the clock can be behind the windows that have been emitted.
type windowed struct {
	plan.HoldsNothing // the exchange of the results stands for its open windows

	groups *aggregate
	window *state.Window
	late   lateChanges
	val    []byte
}

// Key implements plan.Operator.
func (o *windowed) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	start, _, err := value.DecodeKey(key)
	if err != nil {
		return nil, false, err
	}
	if old != nil {
		r := enc.NewReader(old)
		r.Varint()
		old = r.Rest()
	}
	g, closes := o.groups, o.window.ClosingTime(start.Nanos())
	if err := g.load(c, old); err != nil {
		return nil, false, err
	}
	changed := false
	for change := range c.Changes.All() {
		r := enc.NewReader(change.Row)
		head := readHead(r)
		change.Row = r.Rest()
		if head.Lateness != Applied && closes <= c.Now {
			o.late.note(c, key, head, change, o.earliestReported(start.Nanos()))
			continue
		}
		changed, err = true, g.addRows(c, change)
		if err != nil {
			return nil, false, accum.Failure(key, "aggregate", err)
		}
	}
	o.late.flush(c, key)
	if changed {
		if err := o.emit(c, key); err != nil {
			return nil, false, err
		}
	}
	dropAt := opstate.Plus(closes, int64(o.retention()))
	if g.group.rows == 0 || dropAt <= c.Now {
		g.clear()
		return nil, false, nil
	}
	g.save()
	o.val = append(enc.AppendVarint(o.val[:0], dropAt), g.val...)
	return o.val, true, nil
}

// earliestReported returns the earliest time of a row whose first window begins at start. Earlier rows are in the window
// before it too, which reports them.
func (o *windowed) earliestReported(start int64) int64 {
	if o.window.Slide == 0 {
		return start
	}
	return max(start, o.window.End(start)-o.window.Slide)
}

// retention returns how long a group is kept. Results that stay indefinitely do not need their accumulators.
func (o *windowed) retention() time.Duration {
	if o.groups.ForgetsClosed {
		return 0
	}
	if retention := time.Duration(o.window.Retention); retention != plan.UnlimitedRetention {
		return retention
	}
	return plan.DefaultRetention
}

func (o *windowed) emit(c *plan.KeyContext, key []byte) error {
	if o.groups.group.rows == 0 {
		return c.Emit(nil)
	}
	if err := o.groups.evaluate(key); err != nil {
		return err
	}
	return c.Emit(o.groups.cells)
}

// Wake implements plan.Operator.
func (*windowed) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// DescribeRetention implements plan.RetentionDescriber.
func (o *windowed) DescribeRetention() (waiting, output string) {
	if o.groups.ForgetsClosed {
		return "until the window closes", ""
	}
	return "until " + plan.Duration(o.retention()) + " after the end of the window", ""
}

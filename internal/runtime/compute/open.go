package compute

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/state"
)

// OpenState counts the open windows of a state, or the pending items of its operator (see plan.Waiting).
type OpenState struct {
	*plan.State
	Name, Kind string
	Count      int64
	Until      int64 // the clock that closes the last of them
}

func (o *OpenState) add(count, until int64) {
	if count > 0 && until != Never { // a window that ends after the last representable time cannot close
		o.Count, o.Until = o.Count+count, max(o.Until, until)
	}
}

// OpenStates lists the states in which the last committed batch has left something open. No batch is in flight.
func (p *Program) OpenStates(ctx context.Context, db Store, h Head) ([]OpenState, error) {
	var all []OpenState
	for _, st := range p.Windowed {
		o := OpenState{State: st, Name: st.Schema.Name, Kind: "window", Until: math.MinInt64}
		clock := h.Times.Least(st.TimeSources)
		if st.Clock == plan.ClockBatch {
			clock = h.Clock.UnixNano()
		}
		for start, closed := range h.windows[o.Name].closedAt { // order: a count and a maximum
			if end := endOf(st.Schema.Window, o.Name, start); closed == 0 && end > clock {
				o.add(1, end)
			}
		}
		all = append(all, o)
	}
	for _, x := range p.plan.Exchanges {
		if x.Process() == nil {
			continue
		}
		own := OpenState{State: x.OwnState(), Name: x.Name, Until: math.MinInt64}
		if x.OutputState() != nil {
			own.Name = x.OutputState().Schema.Name
		}
		counted, err := own.scan(ctx, db, WaitingIn(x.NewOperator())...)
		if err != nil {
			return nil, err
		}
		all = append(all, counted...)
	}
	return slices.DeleteFunc(all, func(o OpenState) bool { return o.Count == 0 }), nil
}

// WaitingIn lists the kinds of items that an operator holds back, in the order in which a drain releases them.
func WaitingIn(op plan.Operator) (kinds []plan.Waiting) {
	if b, ok := op.(plan.Buffering); ok {
		kinds = append(kinds, b.Buffer())
	}
	if w, ok := op.(plan.Waiting); ok && w.WaitsWith() != "" {
		kinds = append(kinds, w)
	}
	return kinds
}

// CountWaiting counts the pending items in the stored state of an operator, which need not be part of a program.
func CountWaiting(ctx context.Context, db Store, s state.Schema, items plan.Waiting) (int64, error) {
	o := OpenState{State: &plan.State{Schema: s}}
	counted, err := o.scan(ctx, db, items)
	if err != nil {
		return 0, err
	}
	return counted[0].Count, nil
}

// scan reads the state once, and returns a copy of o with the pending items of each kind.
func (o *OpenState) scan(ctx context.Context, db Store, kinds ...plan.Waiting) ([]OpenState, error) {
	if len(kinds) == 0 {
		return nil, nil
	}
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	counted := make([]OpenState, len(kinds))
	for i, kind := range kinds {
		counted[i] = *o
		counted[i].Kind = kind.WaitsWith()
	}
	var malformed error
	add := func(value []byte) {
		for i, kind := range kinds {
			count, until, err := kind.Waits(value)
			counted[i].add(count, until)
			malformed = cmp.Or(malformed, err)
		}
	}
	if err := (paging.Reader{Snapshot: snap, Schema: &o.Schema}).EachValue(ctx, add); err != nil || malformed == nil {
		return counted, err
	}
	return nil, phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "state "+o.Schema.Name, malformed, remedy.Restore)
}

package compute

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/state"
)

// OpenState counts the open windows of a state, or the pending items of its operator (see plan.Waiting).
type OpenState struct {
	*plan.State
	Name, Kind string
	Count      int64
	Until      int64 // the clock that closes the last of them
	// Future is how many of them wait because of future rows, at least. Drained is the clock that closes all others.
	Future, Drained int64
}

func newOpenState(st *plan.State, name, kind string) OpenState {
	return OpenState{State: st, Name: name, Kind: kind, Until: math.MinInt64, Drained: math.MinInt64}
}

func (o *OpenState) add(count, until int64) {
	o.Count += count
	o.Until = max(o.Until, until)
}

// OpenStates lists the states in which the last committed batch has left something open. now decides which rows are in
// the future. No batch is in flight.
func (p *Program) OpenStates(ctx context.Context, db Store, h Head, now time.Time) ([]OpenState, error) {
	var all []OpenState
	horizons := watermark.HorizonsAt(p.plan, h.Times, now)
	for _, st := range p.Windowed {
		all = append(all, h.openWindows(st, horizons.Of(st)))
	}
	for _, x := range p.plan.Exchanges {
		if x.Process() == nil {
			continue
		}
		counted, err := openItems(ctx, db, x, horizons.Of(x.OwnState()))
		if err != nil {
			return nil, err
		}
		all = append(all, counted...)
	}
	return slices.DeleteFunc(all, func(o OpenState) bool { return o.Count == 0 }), nil
}

// openWindows counts the windows of a state that its clock has not reached.
func (h Head) openWindows(st *plan.State, horizon watermark.Horizon) OpenState {
	o := newOpenState(st, st.Schema.Name, "window")
	clock := h.Times.Least(st.TimeSources)
	if st.Clock == plan.ClockBatch {
		clock = h.Clock.UnixNano()
	}
	for key := range h.windows[o.Name].open.all {
		start := startOf(o.Name, key)
		closes := st.Schema.Window.ClosingTime(start)
		if closes <= clock || closes == Never {
			continue
		}
		o.add(1, closes)
		if horizon.IsFutureWindow(start, st.Schema.Window.End(start)) {
			o.Future++
		} else {
			o.Drained = max(o.Drained, closes)
		}
	}
	return o
}

// openItems counts the pending items of each kind in the operator of an exchange.
func openItems(ctx context.Context, db Store, x *plan.Exchange, horizon watermark.Horizon) ([]OpenState, error) {
	name := x.Name
	if x.OutputState() != nil {
		name = x.OutputState().Schema.Name
	}
	op := x.NewOperator()
	kinds := WaitingIn(op)
	horizons := HorizonsOfKinds(op, horizon)
	counted := make([]OpenState, len(kinds))
	for i, kind := range kinds {
		counted[i] = newOpenState(x.OwnState(), name, kind.WaitsWith())
	}
	err := scanWaiting(ctx, db, &x.OwnState().Schema, kinds, func(kind int, value []byte, count, until int64) {
		o, wake := &counted[kind], op.Wake(value)
		o.add(count, until)
		o.Future += horizons[kind].FutureItems(count, wake, until)
		o.Drained = max(o.Drained, horizons[kind].Drained(wake, until))
	})
	return counted, err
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

// HorizonsOfKinds returns a horizon for each element of WaitingIn, given that of the operator's state.
func HorizonsOfKinds(op plan.Operator, own watermark.Horizon) []watermark.Horizon {
	if _, ok := op.(plan.Buffering); ok {
		return []watermark.Horizon{own.OfInput(), own}
	}
	return []watermark.Horizon{own}
}

// CountWaiting counts the pending items in the stored state of an operator, which need not be part of a program.
func CountWaiting(ctx context.Context, db Store, s state.Schema, items plan.Waiting) (total int64, _ error) {
	err := scanWaiting(ctx, db, &s, []plan.Waiting{items}, func(_ int, _ []byte, count, _ int64) { total += count })
	return total, err
}

// scanWaiting reads a state once. It calls visit for each value and kind with pending items that can be released.
func scanWaiting(
	ctx context.Context, db Store, s *state.Schema, kinds []plan.Waiting, visit func(kind int, value []byte, count, until int64),
) error {
	if len(kinds) == 0 {
		return nil
	}
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	var malformed error
	add := func(value []byte) {
		for i, kind := range kinds {
			count, until, err := kind.Waits(value)
			malformed = cmp.Or(malformed, err)
			if err == nil && count > 0 && until != Never { // what ends after the last representable time cannot close
				visit(i, value, count, until)
			}
		}
	}
	if err := (paging.Reader{Snapshot: snap, Schema: s}).EachValue(ctx, add); err != nil || malformed == nil {
		return err
	}
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "state "+s.Name, malformed, remedy.Restore)
}

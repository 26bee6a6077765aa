package compute

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/packing"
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
		op, ok := x.NewOperator().(plan.Waiting)
		if !ok || op.WaitsWith() == "" {
			continue
		}
		o := OpenState{State: x.OwnState(), Name: x.Name, Kind: op.WaitsWith(), Until: math.MinInt64}
		if x.OutputState() != nil {
			o.Name = x.OutputState().Schema.Name
		}
		if err := o.scan(ctx, db, op, p.directories[x.OwnState()]); err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return slices.DeleteFunc(all, func(o OpenState) bool { return o.Count == 0 }), nil
}

// scan counts the pending items in each value of the state. directories has the keys of the state's packing
// directories, and is nil if its keys are never packed.
func (o *OpenState) scan(ctx context.Context, db Store, op plan.Waiting, directories [][]byte) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	var malformed error
	add := func(value []byte) {
		count, until, err := op.Waits(value)
		o.add(count, until)
		malformed = cmp.Or(malformed, err)
	}
	runs := packing.Prefix(&o.Schema)
	for row, err := range snap.Scan(ctx, o.Schema.Name, nil, nil) {
		if err != nil {
			return err
		}
		if !state.IsIndexKey(row.Key) && (directories == nil || !bytes.HasPrefix(row.Key, runs)) {
			add(row.Value)
		}
	}
	get := func(ctx context.Context, key []byte) ([]byte, bool, error) { return snap.Get(ctx, o.Schema.Name, key) }
	if err := packing.Each(ctx, get, directories, add); err != nil || malformed == nil {
		return err
	}
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "state "+o.Schema.Name, malformed, remedy.Restore)
}

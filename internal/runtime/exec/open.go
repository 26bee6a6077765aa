package exec

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
)

// openState counts the open windows of a state, or what its operator waits with.
type openState struct {
	*plan.State
	name, kind string
	count      int64
	until      int64 // the clock that closes the last of them
}

func (o *openState) add(count, until int64) {
	if count > 0 && until != never { // a window that ends after the last representable time cannot close
		o.count, o.until = o.count+count, max(o.until, until)
	}
}

// openStates lists the states in which the last committed batch has left something open. No batch is in flight.
func (p *program) openStates(ctx context.Context, db stateStore, h head) ([]openState, error) {
	var all []openState
	for _, st := range p.windowed {
		o := openState{State: st, name: st.Schema.Name, kind: "window", until: math.MinInt64}
		clock := h.times.least(st.TimeSources)
		if st.Clock == plan.ClockBatch {
			clock = h.clock.UnixNano()
		}
		for start, closed := range h.windows[o.name] { // order: a count and a maximum
			if end := endOf(st.Schema.Window, o.name, start); closed == 0 && end > clock {
				o.add(1, end)
			}
		}
		all = append(all, o)
	}
	for _, x := range p.plan.Exchanges {
		if x.Operator == nil {
			continue
		}
		op, ok := x.Operator().(plan.Waiting)
		if !ok || op.WaitsWith() == "" {
			continue
		}
		o := openState{State: x.State, name: x.Name, kind: op.WaitsWith(), until: math.MinInt64}
		if x.Output != nil {
			o.name = x.Output.Schema.Name
		}
		if err := o.scan(ctx, db, op, p.directories[x.State]); err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return slices.DeleteFunc(all, func(o openState) bool { return o.count == 0 }), nil
}

// scan adds what the values of the state's keys wait with. directories are those of its packed keys, if it can have any.
func (o *openState) scan(ctx context.Context, db stateStore, op plan.Waiting, directories [][]byte) error {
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
	runs := runPrefix(&o.Schema)
	for row, err := range snap.Scan(ctx, o.Schema.Name, nil, nil) {
		if err != nil {
			return err
		}
		if directories == nil || !bytes.HasPrefix(row.Key, runs) {
			add(row.Value)
		}
	}
	get := func(ctx context.Context, key []byte) ([]byte, bool, error) { return snap.Get(ctx, o.Schema.Name, key) }
	if err := eachPacked(ctx, get, directories, add); err != nil || malformed == nil {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "state "+o.Schema.Name, malformed, remedy.Restore)
}

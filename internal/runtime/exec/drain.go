package exec

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// This file finds the windows that are still open, and closes them at the end of a bounded run (docs/adr/0017).

// OpenWindows describes what one state has not emitted or finished yet. engine.OpenWindows documents its fields.
type OpenWindows struct {
	State     string
	Kind      string
	Count     int64
	Until     time.Time
	ByBatch   bool
	Watermark time.Time
	HeldBy    batch.Partition
	Lateness  time.Duration
}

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
func (e *env) openStates(ctx context.Context, h head) ([]openState, error) {
	var all []openState
	for _, st := range e.windowed {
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
	for _, x := range e.plan.Exchanges {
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
		if err := o.scan(ctx, e.db(), op, e.directories[x.State]); err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return slices.DeleteFunc(all, func(o openState) bool { return o.count == 0 }), nil
}

// scan adds what the values of the state's keys wait with. directories are those of its packed keys, if it can have any.
func (o *openState) scan(ctx context.Context, db *pebblestate.DB, op plan.Waiting, directories [][]byte) error {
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
	return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "state "+o.Schema.Name, malformed, remedyRestore)
}

// startDraining makes the planner stop reading once every partition has committed up to its offset in ends.
func (p *planner) startDraining(ends map[batch.Partition]int64) {
	if _, through := p.line.committedThrough(ends); through && !p.draining.Swap(true) {
		p.sources.signal()
	}
}

// chooseDrain plans the batches without data that close all windows in event time, one at a time. A drain batch raises
// the watermarks, and the batch after it closes the windows. That repeats if their results open other windows.
func (p *planner) chooseDrain(ctx context.Context, b *batch.Batch) (bool, error) {
	head, flying := p.line.state()
	if flying > 0 || p.drained.Load() {
		return false, nil
	}
	if due, err := p.dueBy(ctx, head.times, b.Time); err != nil || due {
		return due, err
	}
	open, err := p.openStates(ctx, head)
	if err != nil {
		return false, err
	}
	for i, src := range p.plan.Sources {
		to := head.times.marks[i]
		for _, o := range open {
			if o.Clock == plan.ClockEvent && slices.Contains(o.TimeSources, i) {
				to = max(to, o.until)
			}
		}
		if to > head.times.marks[i] && src.Time != nil {
			b.Drain = append(b.Drain, batch.Advance{Source: src.ID, Time: to})
		}
	}
	if len(b.Drain) == 0 {
		p.drained.Store(true)
		p.cfg.OnDrained()
	}
	return len(b.Drain) > 0, nil
}

// StillOpen lists what the last committed batch has left open, and what holds it. No batch may be in flight.
func (x *Executor) StillOpen(ctx context.Context) ([]OpenWindows, error) {
	head, _ := x.line.state()
	states, err := x.openStates(ctx, head)
	if err != nil || len(states) == 0 {
		return nil, err
	}
	var idle []batch.Partition
	for e, err := range x.db().Store().Entries(ctx, head.txid, head.txid) {
		if err != nil {
			return nil, err
		}
		idle = e.Idle
	}
	all := make([]OpenWindows, len(states))
	for i, s := range states {
		o := &all[i]
		*o = OpenWindows{State: s.name, Kind: s.kind, Count: s.count, Until: time.Unix(0, s.until).UTC()}
		if o.ByBatch = s.Clock == plan.ClockBatch; o.ByBatch {
			continue
		}
		mark := head.times.least(s.TimeSources)
		if mark != txstate.NoTime {
			o.Watermark = time.Unix(0, mark).UTC()
		}
		if k := slices.IndexFunc(s.TimeSources, func(k int) bool { return head.times.marks[k] == mark }); k >= 0 {
			src := x.plan.Sources[s.TimeSources[k]]
			o.HeldBy = head.times.holder(src.ID, idle)
			if src.Time != nil {
				o.Lateness = src.Time.Lateness
			}
		}
	}
	return all, nil
}

// holder returns the partition that decides a source's watermark: the earliest that is not idle, or else the latest.
// It has no topic if the source has no partition. idle is sorted.
func (t *times) holder(source string, idle []batch.Partition) batch.Partition {
	var active, resting []batch.Partition
	for p := range t.parts { // order: the comparison below is total
		switch _, isIdle := slices.BinarySearchFunc(idle, p, batch.Partition.Compare); {
		case p.Source != source:
		case isIdle:
			resting = append(resting, p)
		default:
			active = append(active, p)
		}
	}
	byTime := func(a, b batch.Partition) int { return cmp.Or(cmp.Compare(t.parts[a], t.parts[b]), a.Compare(b)) }
	switch {
	case len(active) > 0:
		return slices.MinFunc(active, byTime)
	case len(resting) > 0:
		return slices.MaxFunc(resting, byTime)
	}
	return batch.Partition{Source: source}
}

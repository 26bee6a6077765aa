package dataflow

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// The fields that hold the boundaries of a result's window.
const (
	WindowStart = "window_start"
	WindowEnd   = "window_end"
)

// Aggregate groups rows by Key and, if it has windows, by window. Without a State it aggregates each batch separately.
type Aggregate struct {
	Exchange
	Values []Value
	// Emit says which rows of the state go to the next stage. It must be nonzero before Graph.Add if any do.
	Emit plan.Emit

	Windows     *aggregate.Windows // nil for none
	WindowLabel string             // the step label of late rows
	Late        *LateRows          // nil unless sessions forward their late rows
}

// Value is one aggregate function of an Aggregate.
type Value struct {
	Field
	Call *expr.Aggregate
	Text string // the call as the user wrote it, for the causes of rejected rows
	// Arg and By are the kinds of the first and second argument: Null if there is none, Any if it varies by row.
	Arg, By vec.Kind
}

// CheckCall returns the Value of an aggregate call. If the call is valid, it marks the columns that it reads.
func (e *Env) CheckCall(name, text string, call *expr.Aggregate) (Value, expr.Errors) {
	t, errs := call.Check(e.Scope)
	if len(errs) > 0 {
		return Value{}, errs
	}
	var kinds [2]vec.Kind
	for i, x := range call.Args {
		arg, _ := e.Check(x) // call.Check has accepted it
		switch kinds[i] = arg.Kind; {
		case call.Fn.Takes[i] == aggfunc.Condition:
			kinds[i] = vec.Bool
		case arg.Kind == vec.Null:
			kinds[i] = vec.Any
		}
	}
	return Value{Field: Field{name, t}, Call: call, Text: text, Arg: kinds[0], By: kinds[1]}, nil
}

// Exact reports whether the results depend neither on the order of the rows nor on how they are grouped for merging.
func (a *Aggregate) Exact() bool {
	return !slices.ContainsFunc(a.Values, func(v Value) bool { return !v.Call.Fn.Exact(v.Arg) })
}

// HasLists is agg.HasLists for the aggregate's cells.
func (a *Aggregate) HasLists() bool {
	return slices.ContainsFunc(a.Values, func(v Value) bool { return v.Call.Fn.LongList })
}

// appendable is agg.Appendable for the aggregate's cells.
func (a *Aggregate) appendable() bool {
	return a.HasLists() && !slices.ContainsFunc(a.Values, func(v Value) bool {
		return !v.Call.Fn.Exact(v.Arg) && !v.Call.Fn.MergesInOrder
	})
}

// unread reports whether a batch can change a row without knowing its new value.
func (a *Aggregate) unread() bool {
	unsent := a.Next == nil || a.Emit == plan.EmitCloses && len(a.Followers) == 0
	return unsent && !a.Retracts() && !a.State.Shared
}

// Mergeable reports whether the state can be written as merge operands: see plan.State.
func (a *Aggregate) Mergeable() bool {
	return (a.Exact() || a.appendable()) && a.unread() && a.State.TTL == nil
}

// Appends reports whether batches need not write long lists whole: see plan.State.
func (a *Aggregate) Appends() bool { return a.HasLists() && a.unread() }

// Retracts reports whether the aggregate keeps what it needs to take rows back. With a TTL, count_distinct needs the
// same, so that the values of a group expire with it.
func (a *Aggregate) Retracts() bool {
	return a.Retractor != nil || a.State != nil && a.State.TTL != nil && slices.ContainsFunc(a.Values, Value.CountsDistinct)
}

// CountsDistinct reports whether the function is count_distinct.
func (v Value) CountsDistinct() bool { return v.Call.Fn.OncePerValue }

// FiltersDistinct reports whether the values of count_distinct pass through an exchange of their own, just before that
// of the aggregate. It turns the first occurrence of a value in a group into a count of one.
func (a *Aggregate) FiltersDistinct() bool {
	return !a.Retracts() && slices.ContainsFunc(a.Values, Value.CountsDistinct)
}

// Retraction describes an aggregate that Retracts.
func (a *Aggregate) Retraction() aggregate.Retracting {
	d := aggregate.Retracting{Functions: functionsOf(a.Values), Emit: a.Emits(a.Emit)}
	if ttl := a.State.TTL; ttl != nil {
		d.TTL, d.Clock = int64(ttl.After), ttl.Clock
	}
	return d
}

// Function describes the call to the accumulators.
func (v Value) Function() aggfunc.Call {
	return aggfunc.Call{Func: v.Call.Fn, Type: v.Arg.String(), Param: v.Call.Param, Args: len(v.Call.Args)}
}

func functionsOf(values []Value) (all []aggfunc.Call) {
	for _, v := range values {
		all = append(all, v.Function())
	}
	return all
}

// ValueColumns describes the values as the columns of a state.
func (a *Aggregate) ValueColumns() []state.Column {
	var all []state.Column
	for _, v := range a.Values {
		all = append(all, state.Column{Name: v.Name, Type: v.Type.Kind.String(), Agg: v.Call.Name()})
	}
	return all
}

// Aggregation returns the logical part of the description that the exchange of an aggregate with a State is built from.
func (a *Aggregate) Aggregation() aggregate.Persistent {
	emit := a.Emits(a.Emit)
	if a.Windows != nil && len(a.Followers) > 0 { // they forget the rows of closed windows
		emit |= plan.EmitCloses
	}
	return aggregate.Persistent{
		State: a.State.Name, Key: StateColumns(a.Key), Values: a.ValueColumns(), Windows: a.Windows,
		Emit: emit, TimeSources: a.State.TimeSources, Step: a.WindowLabel,
	}
}

// Declare creates the root columns of the next stage: the window's boundaries, the key and the values, in this order,
// then the event time of windows that have one.
func (a *Aggregate) Declare() {
	if a.Windows != nil {
		t := expr.Time
		if a.Windows.Shape.Kind() == window.OfCount {
			t = expr.Int
		}
		a.Next.addResult(WindowStart, t.NotNull())
		a.Next.addResult(WindowEnd, t.NotNull())
	}
	for _, k := range a.Key {
		a.Next.addResult(k.Name, k.Type)
	}
	for _, v := range a.Values {
		a.Next.addResult(v.Name, v.Type)
	}
	if a.Windows.ByEventTime() {
		a.Next.addTime()
	}
	if a.State != nil && a.Emit == plan.EmitUpdates {
		a.produce()
	}
}

func (a *Aggregate) emits() bool { return a.State == nil || a.Emit != 0 }

func (a *Aggregate) finish(g *Graph) {
	if a.Late != nil {
		markUsed(a.Late.Next.Branches)
		a.Late.finish(g)
	}
	if a.State == nil {
		return
	}
	a.State.Schema, a.State.Auxiliary = a.Aggregation().Schemas()
	if a.Windows.ByEventTime() {
		a.State.TimeSources = g.sourcesOf(&a.Exchange)
	}
	if a.FiltersDistinct() {
		a.State.Auxiliary = aggregate.SeenSchema(a.State.Schema, functionsOf(a.Values))
	}
	if g.finishTTL(&a.Exchange); !a.Retracts() {
		return
	}
	s := a.State
	s.Auxiliary, s.Index = a.Retraction().Schemas(s.Schema)
	a.finishRetractor(s.Auxiliary.Values)
}

// Combine adds rows to the task's partial results for an Aggregate.
type Combine struct {
	Site
	To   *Aggregate
	Keys []int // the columns of To.Key
	// Updating is true if the rows pass through To.Retractor.
	Updating bool

	// Late rows are rejected unless one of these is set. The task finds the late rows of tumbling and sliding windows
	// and passes them to Late. Only the operator finds those of sessions, so each row that may be late carries the
	// columns of SendLate there, and reappears in the stage after To.Late.
	Late     []Branch
	SendLate *Send
}

func (c *Combine) markUsed() { markUsed(c.Late) }

// LateRows forwards the late rows of an Aggregate over sessions. It shares the aggregate's exchange, so it is not in
// Graph.Operators.
type LateRows struct{ Shuffle }

// SendLate returns the Combine.SendLate of a path to an aggregate over sessions.
func (e *Env) SendLate(label string, a *Aggregate) *Send {
	if a.Late == nil {
		a.Late = &LateRows{Shuffle{Exchange: Exchange{Name: a.Name, Stream: a.Stream, Index: a.Index}}}
		a.Late.Next = newStage(nil, a.Late)
	}
	return e.Send(label, a.Late, 0)
}

func (l *LateRows) finish(*Graph) { l.markSent() }

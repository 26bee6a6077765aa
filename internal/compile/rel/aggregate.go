package rel

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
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
// Its Results are the window's boundaries, the key and the values, in this order.
//
// Windows in time take retractions while they are open. Count windows of changing rows never close.
//
// The rows of an updating stream arrive in no useful order. Functions such as first and collect take them in the order
// of their event times, if they have any, then of Input.Order, then of their values.
type Aggregate struct {
	Exchange
	Values []Value
	// Emit says which rows of the state are its results. It is zero if nothing reads them.
	Emit plan.Emit `json:",omitempty"`

	Windows     *plan.Windows `json:",omitempty"` // nil for none
	WindowLabel string        `json:",omitempty"` // the step label of late rows
	Late        *LateRows     `json:"-"`          // nil unless sessions forward their late rows
	// Closes, if set, replaces the event time of each row with the last instant before its first key plus Closes. That
	// must not be earlier. It is for tumbling windows in UTC. Reach is then plan.State.Reach.
	Closes *time.Duration `json:",omitempty"`
	Reach  time.Duration  `json:",omitempty"`
	// OnlyFull leaves count windows of changing rows out of the results while they lack rows.
	OnlyFull bool `json:",omitempty"`

	// Total makes the one row exist also while there are no input rows. It needs a query or a State without a TTL,
	// and neither a Key nor Windows. A new pipeline then runs its first batch at once, unless WaitsForInput is set.
	Total, WaitsForInput bool `json:",omitempty"`

	// HasGroupingSets says that each input row is repeated for several grouping sets. Only messages depend on it.
	HasGroupingSets bool `json:"-"`

	// Blind is true if a batch can change a row without knowing its new value: see rules.WriteBlind.
	Blind bool `json:",omitempty"`
}

// Value is one call of an aggregate function. Each Input has its arguments.
type Value struct {
	types.Field
	Fn    string // the name of the function
	Param string `json:",omitempty"` // the constant argument; empty if there is none
	Text  string // the call as the user wrote it, for the causes of rejected rows
	// Arg and By are the kinds of the first and second argument: Null if there is none, Any if it varies by row.
	Arg, By vec.Kind `json:",omitempty"`
	// Owner is algebra.Call.Owner.
	Owner int `json:",omitempty"`
}

// NewValue returns the Value of a call whose arguments, on the first path, are args.
func NewValue(result types.Field, fn *aggfunc.Func, param, text string, args []*scalar.Expr) Value {
	var kinds [2]vec.Kind
	for i, x := range args {
		kinds[i] = x.Type.Kind
	}
	return Value{Field: result, Fn: fn.Name, Param: param, Text: text, Arg: kinds[0], By: kinds[1]}
}

// Call returns the entry of the function, with what its accumulator needs to know of the arguments.
func (v Value) Call() aggfunc.Call {
	args := slices.DeleteFunc([]vec.Kind{v.Arg, v.By}, func(k vec.Kind) bool { return k == vec.Null })
	return aggfunc.Call{Func: aggfunc.Named(v.Fn), Type: v.Arg.String(), Param: v.Param, Args: len(args)}
}

// Calls returns the Call of each value.
func Calls(values []Value) (all []aggfunc.Call) {
	for _, v := range values {
		all = append(all, v.Call())
	}
	return all
}

// NewResults returns the names and types of the aggregate's Results.
func (a *Aggregate) NewResults() (all []types.Field) {
	if a.Windows != nil {
		t := types.Time.NotNull()
		if a.Windows.Shape.Kind() == window.OfCount {
			t = types.Int.NotNull()
		}
		all = []types.Field{{Name: WindowStart, Type: t}, {Name: WindowEnd, Type: t}}
	}
	values := ValueFields(a.Values)
	for i, v := range a.Values {
		if a.Total && v.Call().Result(types.Any, types.Any).Nullable {
			values[i].Type.Nullable = true
		}
	}
	return slices.Concat(all, a.Key, values)
}

// ValueFields lists the names and types of the values.
func ValueFields(values []Value) (all []types.Field) {
	for _, v := range values {
		all = append(all, v.Field)
	}
	return all
}

// ValueColumns describes the values as the columns of a state.
func (a *Aggregate) ValueColumns() []state.Column {
	all := types.StateColumns(ValueFields(a.Values))
	for i, v := range a.Values {
		all[i].Agg = v.Fn
		if v.Param != "" {
			all[i].Agg += "(" + v.Param + ")"
		}
	}
	return all
}

// Exact reports whether the results depend neither on the order of the rows nor on how they are grouped for merging.
func (a *Aggregate) Exact() bool {
	return !slices.ContainsFunc(a.Values, func(v Value) bool { return !v.Call().Exact(v.Arg) })
}

// HasLists is aggcell.HasLists for the aggregate's cells.
func (a *Aggregate) HasLists() bool {
	return slices.ContainsFunc(a.Values, func(v Value) bool { return v.Call().LongList })
}

// CountsDistinct reports whether a function takes each distinct value once.
func (a *Aggregate) CountsDistinct() bool {
	return slices.ContainsFunc(a.Values, func(v Value) bool { return v.Call().OncePerValue })
}

// Mergeable reports whether the state can be written as merge operands: see plan.State.
func (a *Aggregate) Mergeable() bool {
	appendable := a.HasLists() && !slices.ContainsFunc(a.Values, func(v Value) bool {
		return !v.Call().Exact(v.Arg) && !v.Call().MergesInOrder
	})
	return a.Blind && (a.Exact() || appendable) && a.State.TTL == nil && !a.Total
}

// EmitsOnTime reports whether the results are those of plan.EmitOnTime. Which of them have been emitted then does not
// follow from the stored rows.
func (a *Aggregate) EmitsOnTime() bool { return a.Reasons()&plan.EmitOnTime != 0 }

// Reasons returns Emit with all that the windows and the values add to it.
func (a *Aggregate) Reasons() plan.Emit {
	switch {
	case a.Emit != plan.EmitUpdates:
		return a.Emit
	case a.Windows != nil && a.TimingValue() >= 0:
		return a.Windows.Updates() | plan.EmitCloses | plan.EmitOnTime
	}
	return a.Windows.Updates()
}

// HoldsEarly reports whether the results pass through the exchange of package early.
func (a *Aggregate) HoldsEarly() bool {
	return a.Emit == plan.EmitUpdates && a.Windows.EarlyInterval() > 0
}

// TimingValue returns the index in Values of aggfunc.WindowTiming, or -1.
func (a *Aggregate) TimingValue() int {
	return slices.IndexFunc(a.Values, func(v Value) bool { return v.Fn == aggfunc.WindowTiming.Name })
}

// Retracts reports whether an aggregate keeps what it needs to take rows back. With a TTL, count_distinct needs the
// same, so that the values of a group expire with it. It also does in sessions, whose values must be united when
// they merge. So does a function that sorts.
func (d *Deriver) Retracts(a *Aggregate) bool {
	keepsValues := a.State != nil && a.State.TTL != nil || a.Windows.Keyed()
	return d.Retracted(a) || keepsValues && a.CountsDistinct() ||
		slices.ContainsFunc(a.Values, func(v Value) bool { return v.Call().Sorts })
}

func (a *Aggregate) link(f func(Node) Node) {
	var late Node
	a.Exchange.link(f)
	if a.Late != nil {
		late = a.Late
	}
	a.Late, _ = f(late).(*LateRows)
}

func (a *Aggregate) derive(d *Deriver) Properties {
	p := d.results(&a.Exchange)
	p.Timed, p.Bounded = a.Windows.TimesResults(), p.Bounded || a.Windows != nil && a.Windows.Shape.Kind() != window.OfCount
	if a.State != nil && a.Emit == plan.EmitUpdates {
		p.Producers, p.Unique = []Operator{a}, true
		p.Key = IDs(a.Results[:max(len(a.Results)-len(a.Values), 0)])
	}
	return p
}

func (a *Aggregate) text(p *printer) string {
	text := p.values(a.Values)
	if a.Windows != nil {
		text += p.option("in windows", a.Windows.Shape.String())
	}
	if a.Windows.HasLateness() {
		text += p.option("allowed lateness", a.Windows.AllowedLateness.String())
	}
	if a.Windows != nil && a.Windows.Early != nil {
		text += p.option("early results every", a.Windows.Early.String())
	}
	return text + p.flag("total", a.Total) +
		p.flag("emits closed windows", a.Emit == plan.EmitCloses) + p.flag("blind writes", a.Blind)
}

// LateRows forwards the late rows of an Aggregate over sessions. Only the operator can tell that a row is late for
// those, so each row that may be late takes the fields along. It has an Input for each of the aggregate's, with the same
// Path. It shares the aggregate's exchange, so it is not in Flow.Operators.
type LateRows struct{ Shuffle }

func (*LateRows) text(*printer) string { return "" }

func (l *LateRows) derive(d *Deriver) Properties {
	p := d.forwarded(l)
	p.CanBeLate = p.Timed
	return p
}

package sliding

import (
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// DistinctSchema returns the schema of the state of a Distinct, given that of the aggregate's results. functions has a
// column for each count_distinct.
func DistinctSchema(results state.Schema, functions []state.Column) state.Schema {
	key := append(slices.Clone(groupOf(results)), state.Column{Name: "value", Type: "any"})
	return state.Schema{Name: plan.RoleSpans.Of(results.Name), Kind: "opaque", Key: key, Values: functions}
}

// Distinct describes the count_distinct functions of an aggregate in sliding windows that takes no retractions.
type Distinct struct {
	// Schema is the result of DistinctSchema.
	Schema state.Schema
	// Results is the state of the aggregate, and Slot the index of its exchange.
	Results *plan.State
	Slot    int
	// AppendCells appends the cells of a group that has no rows, but the given number of values for each function.
	AppendCells func(dst []byte, counts []int64) []byte
	// Ordered is plan.Exchange.Ordered of the aggregate.
	Ordered bool
}

// Exchange returns the exchange that counts each value once in each window. Its keys are a group and a value, and its
// deltas are those of AppendOccurrence. It precedes the exchange of the results, and that of NewExchange if there is one.
func (d Distinct) Exchange() *plan.Exchange {
	windows := Number(d.Results.Schema.Window)
	own := &plan.State{Schema: d.Schema, Clock: d.Results.Clock, TimeSources: d.Results.TimeSources}
	e := plan.NewExchange(d.Schema.Name, nil)
	e.Kind = &plan.Process{State: own, NewOperator: func() plan.Operator {
		o := NewCounted(windows, len(d.Schema.Values))
		o.lateness = time.Duration(d.Results.AllowedLateness)
		return o
	}}
	e.Next = func() plan.StageTask { return &countingStage{Distinct: d, windows: windows} }
	e.Helper = true
	return e
}

// AppendOccurrence appends the delta of a value that the function with the given position takes in some windows.
func AppendOccurrence(dst []byte, function int, s Span) []byte {
	return appendSpan(enc.AppendUvarint(dst, uint64(function)), s)
}

func readOccurrence(b []byte, functions int) (function int, _ Span, _ error) {
	r := enc.NewReader(b)
	position := r.Uvarint()
	s := readSpan(r)
	if position >= uint64(functions) {
		return 0, s, enc.ErrMalformed
	}
	return int(position), s, r.Done()
}

// Counted is the operator of a Distinct. It remembers the windows in which each function has counted a value, and emits
// an occurrence for those of a delta that are new.
type Counted struct {
	plan.HoldsNothing
	windows  Windows
	lateness time.Duration // the allowed one
	sets     []spanSet     // by function
	fresh    []Span
	row, val []byte
}

// NewCounted returns the operator for a number of functions.
func NewCounted(w Windows, functions int) *Counted {
	return &Counted{windows: w, sets: make([]spanSet, functions)}
}

// Key implements plan.Operator.
func (o *Counted) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	if _, err := o.load(old); err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	for _, d := range deltas {
		function, span, err := readOccurrence(d, len(o.sets))
		if err != nil {
			return nil, false, err
		}
		o.fresh = o.sets[function].add(span, o.fresh[:0])
		for _, fresh := range o.fresh {
			o.row = AppendOccurrence(o.row[:0], function, fresh)
			if err := c.Emit(o.row); err != nil {
				return nil, false, err
			}
		}
	}
	firstOpen := o.windows.FirstOpen(int64(plan.Watermark(c.Now).Less(o.lateness)))
	last := int64(math.MinInt64)
	for i, set := range o.sets {
		o.sets[i] = slices.DeleteFunc(set, func(s Span) bool { return s.To <= firstOpen })
		if n := len(o.sets[i]); n > 0 {
			last = max(last, o.sets[i][n-1].To-1)
		}
	}
	o.val = appendSets(o.val[:0], opstate.Plus(o.windows.End(last), int64(o.lateness)), o.sets)
	return o.val, last >= firstOpen, nil
}

// load reads a value, which may be nil, and returns its timer.
func (o *Counted) load(val []byte) (wake int64, _ error) {
	for i := range o.sets {
		o.sets[i] = o.sets[i][:0]
	}
	if val == nil {
		return plan.NoWake, nil
	}
	r := enc.NewReader(val)
	wake = r.Varint()
	for i := range o.sets {
		for range r.Count(1) {
			o.sets[i] = append(o.sets[i], readSpan(r))
		}
	}
	return wake, r.Done()
}

func appendSets(dst []byte, wake int64, sets []spanSet) []byte {
	dst = enc.AppendVarint(dst, wake)
	for _, set := range sets {
		dst = enc.AppendUvarint(dst, uint64(len(set)))
		for _, s := range set {
			dst = appendSpan(dst, s)
		}
	}
	return dst
}

// Wake implements plan.Operator.
func (*Counted) Wake(val []byte) int64 { return opstate.WakeAt(enc.NewReader(val).Varint()) }

// SetsTimers implements plan.Pageable.
func (*Counted) SetsTimers() bool { return true }

// DescribeRetention implements plan.RetentionDescriber.
func (*Counted) DescribeRetention() (waiting, output string) {
	return "each distinct value until its last window closes", ""
}

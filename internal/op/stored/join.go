package stored

import (
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// InstallJoin makes e the exchange of a join that has a state. newCondition is nil if the join has no condition.
func InstallJoin(e *plan.Exchange, x *stages.Operator, rows state.Schema, newCondition func() join.Condition) {
	j := x.Node.(*rel.Join)
	interval := join.Interval{Within: int64(j.Within), Pairs: j.Pairs, Alone: j.Outer, NewCondition: newCondition}
	if b := j.Between; b != nil {
		interval.Between = &join.Bounds{Lower: int64(b[0]), Upper: int64(b[1])}
	}
	if j.Window != nil {
		interval.Window = &j.Window.Shape
	}
	if j.Interval() {
		var d rel.Deriver
		isRecordTime := func(column rel.ColumnID) bool { return d.IsRecordTime(j, column) }
		interval.ConditionCanFail = j.Condition != nil && !cannotFail(j.Condition, isRecordTime)
		own := join.InstallInterval(e, rows, interval)
		own.Lag = x.Lag()
		for _, entry := range x.Entries {
			own.JoinSides[entry.Input.Side] = append(own.JoinSides[entry.Input.Side], entry.Rows.Sources...)
		}
		completeJoin(own, x, plan.FitUnusable)
		return
	}
	op := join.Unbounded{
		Pairs: j.Pairs, Outer: j.Outer, Semi: j.Semi, NullsDistinct: j.NullsDistinct, AppendOnly: AppendsOnly(x, j),
		NewCondition: newCondition, Range: joinRange(j),
	}
	if x.Retractor == nil { // a copy may hold rows from other steps than the present ones
		op.Distinct = [2]bool{j.DistinctRows(0), j.DistinctRows(1)}
	}
	if s := j.Shared; s != nil {
		op.Shared = &join.SharedSide{State: plan.RoleIndex.Of(s.Index), Side: s.Side, Bit: s.Bit, Fields: s.Fields}
	}
	if j.MatchesTimes() {
		op.Times = &interval
		op.Horizon = Horizon(x)
		op.RightUpstream = upstreamExpiry(x, 1)
	}
	if t := j.State.TTL; t != nil {
		op.TTL, op.Clock = int64(t.After), t.Clock
	}
	completeJoin(join.InstallUnbounded(e, rows, op, func() bool { return len(x.Followers) > 0 }), x, plan.FitVoid)
}

// completeJoin adds to the state of a join what its operator does not know. rekeyed is the fit of its rows under another key.
func completeJoin(own *plan.State, x *stages.Operator, rekeyed plan.Fit) {
	own.TimeSources = x.TimeSources
	if on := x.Node.(*rel.Join).On; on != "" {
		own.Settings = append(own.Settings, plan.OperatorSetting{Name: "On", Value: strconv.Quote(on), Edit: rekeyed})
	}
}

// cannotFail reports whether an expression in the condition of an interval join has a result for every pair. The rows
// that the join keeps depend on the answer, so a change needs a new semantics version.
func cannotFail(e *scalar.Expr, isRecordTime func(rel.ColumnID) bool) bool {
	if e.Type.Kind == vec.Any {
		return false
	}
	// Event times are within the years 1678 to 2261, so a shift leaves them far from the limits of a timestamp.
	if column, _, isShift := sqlfunc.AsShift(e); isShift && isRecordTime(column.Column) {
		return true
	}
	switch e.Op {
	case scalar.Column, scalar.Constant, scalar.Compare, scalar.IsNull, scalar.NotNull, scalar.Not, scalar.And, scalar.Or:
	case scalar.Convert:
		if !types.Widens(e.Args[0].Type.Kind, e.Type.Kind) {
			return false
		}
	default:
		return false
	}
	canFail := func(arg *scalar.Expr) bool { return !cannotFail(arg, isRecordTime) }
	return !slices.ContainsFunc(e.Args, canFail)
}

// joinRange returns the limits of a join as its operator takes them, or nil if it has none.
func joinRange(j *rel.Join) *join.Range {
	if len(j.Limits) == 0 {
		return nil
	}
	var r join.Range
	for _, limit := range j.Limits {
		r[limit.Lesser] = join.LessOrEqual
		if limit.Strict {
			r[limit.Lesser] = join.Less
		}
	}
	return &r
}

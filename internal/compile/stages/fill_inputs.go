package stages

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file says which inputs of an operator a fill can take from stored rows.

// Inflow is one path into an operator.
type Inflow struct {
	From  *Stage
	Steps []*Step // the last one is the operator's entry
}

// Inflows lists the paths into an operator, and those into the index that it shares.
func (x *Operator) Inflows() (all []Inflow) {
	var visit func(from *Stage, path, next []*Step)
	visit = func(from *Stage, path, next []*Step) {
		for _, s := range next {
			if s.To == x {
				all = append(all, Inflow{from, slices.Concat(path, []*Step{s})})
			}
			if len(s.Next) > 0 {
				visit(from, append(path, s), s.Next)
			}
		}
	}
	for _, from := range x.Feeders {
		visit(from, nil, from.Steps)
	}
	if x.Shared != nil {
		all = append(all, x.Shared.Inflows()...)
	}
	return all
}

func (in Inflow) entry() *Step { return in.Steps[len(in.Steps)-1] }

func (in Inflow) isUpdating() bool { return in.entry().Rows.Updating() }

// IsOfRows reports whether the path has brought exactly the results of an operator that have not been retracted.
func (in Inflow) IsOfRows() bool {
	producer := in.From.After
	carriesLateRows := slices.ContainsFunc(in.Steps[:len(in.Steps)-1], func(s *Step) bool { return s.To != nil })
	if producer == nil || carriesLateRows {
		return false
	}
	return producer.ClosesWindows() || in.isUpdating() && producer.StoredResults() != plan.NoResults
}

func (in Inflow) isDeterministic() bool {
	varies := func(e *scalar.Expr) bool { return !e.Deterministic() }
	return in.entry().Rows.Deterministic && !slices.ContainsFunc(in.entry().Input.Exprs(), varies)
}

// ClosesWindows reports whether an operator emits each result once, when the watermark closes its window.
func (x *Operator) ClosesWindows() bool {
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return x.State != nil && op.Windows.TimesResults() && op.Emit == plan.EmitCloses
	case *rel.TopN:
		return op.Closes != nil
	default:
		return false
	}
}

// StoredResults returns plan.FillOperator.Results.
func (x *Operator) StoredResults() plan.StoredResults {
	a, aggregates := x.Node.(*rel.Aggregate)
	switch {
	case x.StoresResults():
		return plan.AllResults
	case x.ShowsSessions(), aggregates && x.State != nil && a.Windows.Fixed() != nil && !a.EmitsOnTime():
		return plan.RetainedWindows
	}
	return plan.NoResults
}

// ShowsSessions reports whether an operator sends the updates of its sessions to views and sinks that forget closed ones.
func (x *Operator) ShowsSessions() bool {
	a, aggregates := x.Node.(*rel.Aggregate)
	if !aggregates || a.EmitsOnTime() || a.HoldsEarly() { // the stored rows do not say which results have been sent
		return false
	}
	closesAtEnd := a.Windows.Keyed() && a.Windows.ByEventTime() && !a.Windows.HasLateness()
	return closesAtEnd && len(x.Followers) > 0 && x.Followers[0].Forgets
}

// FromRows returns plan.FillOperator.FromRows. inflows are those of the operator.
func (x *Operator) FromRows(inflows []Inflow) plan.FromRows {
	if x.followsFromResults() {
		return plan.AlwaysFromRows
	}
	var updating, windows, records int
	for _, in := range inflows {
		switch {
		case !in.IsOfRows() && !in.isUpdating():
			records++
		case !in.IsOfRows() || !in.isDeterministic():
			return plan.NeverFromRows
		case in.isUpdating():
			updating++
		default:
			windows++
		}
	}
	var possible bool
	switch {
	case updating+windows == 0 || x.dependsOnArrival():
	case x.ClosesWindows():
		possible = windows == len(inflows)
	case records > 0: // the rows of the replay's scratch copies must be retracted
		possible = windows == 0 && x.NeedsCopy == "" && x.keepsCurrentRows() && !x.Relayed
	default:
		possible = x.keepsCurrentRows()
	}
	if possible {
		return plan.FromRowsIfNeeded
	}
	return plan.NeverFromRows
}

// followsFromResults reports whether an operator depends only on the current results of its producers, and all of those
// are stored.
func (x *Operator) followsFromResults() bool {
	isConstant := len(x.Inputs) == 0 // the one row that VALUES starts from
	if !x.Retracted && !isConstant || !x.keepsCurrentRows() || x.NeedsCopy != "" && !x.FillsSink() {
		return false
	}
	return !slices.ContainsFunc(x.Entries, func(s *Step) bool { return !s.Rows.Updating() }) &&
		!slices.ContainsFunc(x.Feeders, func(s *Stage) bool { return !s.After.StoresResults() })
}

// keepsCurrentRows reports whether an operator forgets nothing of its input but what is retracted or expires.
func (x *Operator) keepsCurrentRows() bool {
	return x.isResult() || x.IsJoinIndex() || x.StoresResults()
}

// dependsOnArrival reports whether an operator's states can differ with the batches in which its rows arrive.
func (x *Operator) dependsOnArrival() bool {
	if x.State != nil && x.State.TTL != nil {
		return true
	}
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return op.Windows.Keyed()
	case *rel.Latest:
		return op.History > 0
	case *rel.Track:
		return op.FollowsClock()
	default:
		return false
	}
}

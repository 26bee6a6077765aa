package engine

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/op/custom"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// aggregation is an agg.Aggregation of any type.
type aggregation interface{ Columns() []state.Column }

// customOf returns the aggregate of a step if it is an agg.Combine, agg.Reduce or agg.Fold, and otherwise nil.
func customOf(step string, a aggregation) *custom.Aggregate {
	if f, ok := a.(custom.Functions); ok {
		return &custom.Aggregate{Functions: f, Step: step}
	}
	return nil
}

// customOf is like the function, for an aggregate that has an exchange. A query has no batch that could run again.
func (p *Pipeline) customOf(step string, a aggregation) *custom.Aggregate {
	aggregate := customOf(step, a)
	if aggregate != nil {
		aggregate.Combines = aggcell.HasCombine(a.Columns()) && p.outer == nil
	}
	return aggregate
}

// customTotal computes the results of a custom aggregate that has no state, in one task.
type customTotal struct {
	applier plan.Applier
	context plan.KeyContext
	rc      *rec
}

// newCustomTotal returns nil if a is nil.
func newCustomTotal(a *custom.Aggregate) *customTotal {
	if a == nil {
		return nil
	}
	t := &customTotal{applier: a.NewApplier()}
	t.context.Reject = func(r plan.Rejected) { t.rc.addRejected(r) }
	return t
}

// of returns the cells of the aggregate of some deltas. It returns nil if it has rejected all their values, or has
// stopped the task.
func (t *customTotal) of(rc *rec, key, deltas []byte) []byte {
	if rc.err != nil {
		return nil
	}
	t.rc = rc
	c := &t.context
	c.Batch = rc.tc.Batch
	c.Skipped = rc.tc.Skipped
	c.OnBad = rc.tc.OnBad
	c.StepPolicies = rc.tc.StepPolicies
	c.Meter = rc.tc.Meter
	c.Key = key
	cells, _, err := t.applier.Apply(c, nil, deltas)
	if err != nil {
		rc.fail(err)
		return nil
	}
	return cells
}

package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// This file has the part of trackClock for views that use the clock outside conditions. A value that changes at most
// hourly, such as current_date, becomes the outcome of a Track too. That replaces every row when the value changes, so
// a view that needs only conditions does without it.

// trackByView tracks the clock separately in each View of a tree, so that a view's plan does not depend on the query
// that reads it.
func trackByView(root *node, columns *algebra.Columns) *node {
	return root.Rewrite(func(n *node) *node {
		if n.Op != algebra.View {
			return n
		}
		if tracked := (clockTracker{columns: columns}).within(n); isTracked(tracked) {
			return tracked
		}
		return clockTracker{columns: columns, values: true}.within(n)
	})
}

// within rewrites a tree without the views that it reads.
func (t clockTracker) within(n *node) *node {
	n = n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		if in.Op != algebra.View {
			n.In[i] = t.within(in)
		}
	}
	return t.rewrite(n)
}

// isTracked reports whether all uses of the clock that reach the results of a view can be maintained.
func isTracked(view *node) bool { return checkClock(pruner{}.prune(view)) == nil }

// withValues replaces the slowly changing values of an expression, and makes in track them. It changes nothing unless
// that removes the clock from the expression.
func (t clockTracker) withValues(in **node, e *expr) *expr {
	if !t.values || !sqlfunc.ReadsClock(e) {
		return e
	}
	// The next change of a value is found once for all rows if it reads none of their columns.
	rows := *in
	replaced := t.replaceValues(&rows, e, func(x *expr) bool { return len(x.Columns()) == 0 })
	replaced = t.replaceValues(&rows, replaced, rows.Computes)
	if sqlfunc.ReadsClock(replaced) {
		return e
	}
	*in = rows
	return replaced
}

// replaceValues replaces the outermost slowly changing values that are eligible.
func (t clockTracker) replaceValues(in **node, e *expr, eligible func(*expr) bool) *expr {
	if !sqlfunc.ReadsClock(e) {
		return e
	}
	if sqlfunc.ChangesAtMostHourly(e) && sqlfunc.StandsAlone(e) && eligible(e) {
		// A Track further down would also wake the rows that a filter drops.
		track := *in
		if track.Op != algebra.Track || !track.ByTimer || !track.In[0].Computes(e) {
			track = &node{Op: algebra.Track, In: []*node{*in}, Settings: algebra.Settings{ByTimer: true}}
		}
		var outcome algebra.Column
		*in, outcome = withTest(t.columns, track, e)
		return sqlfunc.ValueOfOutcome(outcome.Ref(), e)
	}
	replaced := *e
	replaced.Args = nil
	for _, operand := range e.Args {
		replaced.Args = append(replaced.Args, t.replaceValues(in, operand, eligible))
	}
	return &replaced
}

// withValuesOfSides tracks each operand of a comparison between the sides of a join on its own side. An equality can
// then be the join's key.
func (t clockTracker) withValuesOfSides(left, right **node, condition *expr) *expr {
	if !t.values || condition.Op != scalar.Compare {
		return condition
	}
	replaced := *condition
	replaced.Args = slices.Clone(condition.Args)
	for i, operand := range condition.Args {
		switch {
		case len(operand.Columns()) == 0:
		case (*left).Computes(operand):
			replaced.Args[i] = t.withValues(left, operand)
		case (*right).Computes(operand):
			replaced.Args[i] = t.withValues(right, operand)
		}
	}
	return &replaced
}

package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// trackClock moves each condition that reads the clock into a Track below its node, which then reads the outcome. If
// that is not enough, it also moves the values that change at most hourly. What still reads the clock afterwards cannot
// be maintained: see checkClock.
func trackClock(root *node, columns *algebra.Columns) *node {
	if !root.Contains((*node).ReadsClock) {
		return root
	}
	if tracked := root.Rewrite(clockTracker{columns: columns}.rewrite); isTracked(tracked) {
		return tracked
	}
	return trackByView(root, columns)
}

type clockTracker struct {
	columns *algebra.Columns
	values  bool // it tracks values as well as conditions
}

// rewrite handles a node whose inputs have been handled.
func (t clockTracker) rewrite(n *node) *node {
	if n.Op == algebra.Track || len(n.In) == 0 {
		return n
	}
	n = n.WithExpressions(func(e *expr) *expr { return t.withDefinitions(n, e) })
	switch {
	case !n.ReadsClock():
		return n
	case n.Op == algebra.Join:
		return t.join(n)
	case n.Op == algebra.Filter:
		return t.filter(n.In[0], n.Exprs)
	}
	in := n.In[0]
	n = n.WithExpressions(func(e *expr) *expr { return t.tracked(&in, e) })
	n = n.WithExpressions(func(e *expr) *expr { return t.withValues(&in, e) })
	return n.On(in)
}

// withDefinitions replaces the columns that are computed from the clock by their expressions. A subquery or a plain
// view may therefore have such a column, as long as it is only compared.
func (t clockTracker) withDefinitions(n *node, e *expr) *expr {
	definition := func(c id) *expr {
		for _, in := range n.In {
			if in.Has(c) {
				return clockDefinition(in, c)
			}
		}
		return nil
	}
	if !readsAny(e, func(c id) bool { return definition(c) != nil }) {
		return e
	}
	size := 0
	return sqlfunc.Substitute(e, func(column *expr) *expr {
		d := definition(column.Column)
		if d == nil || size > maxInlined {
			return column
		}
		for range d.Nodes() {
			size++
		}
		return d
	})
}

// clockDefinition returns the expression of a column, if it reads the clock and has the same value over the rows of n.
func clockDefinition(n *node, c id) *expr {
	i := slices.Index(algebra.IDs(n.Into), c)
	if i < 0 {
		if side := passingInput(n, c); side >= 0 {
			return clockDefinition(n.In[side], c)
		}
		return nil
	}
	if n.Op != algebra.Project || !sqlfunc.ReadsClock(n.Exprs[i]) || !n.Exprs[i].Deterministic() {
		return nil
	}
	return n.Exprs[i]
}

// passingInput returns the input that has a column, if each row of n has all values of a row of that input. Otherwise
// it returns -1.
func passingInput(n *node, c id) int {
	side := slices.IndexFunc(n.In, func(in *node) bool { return in.Has(c) })
	switch {
	case n.Op == algebra.Join && (n.Kind == algebra.Inner || side == 0 && n.Kind != algebra.Full):
		return side
	case n.IsStep(), n.Op == algebra.Track, n.Op == algebra.Rank, n.Op == algebra.Over, n.Op == algebra.Session:
		return side
	}
	return -1
}

// filter applies conditions. Those that need not wait for the clock come first, so that fewer rows are stored.
func (t clockTracker) filter(in *node, conditions []*expr) *node {
	var before, after []*expr
	for _, c := range conditions {
		if sqlfunc.ReadsClock(c) || after != nil && !harmless(c) {
			after = append(after, c)
		} else {
			before = append(before, c)
		}
	}
	in = algebra.Where(in, before...)
	for i, c := range after {
		after[i] = t.tracked(&in, c)
		if outcome := sqlfunc.OutcomeColumn(after[i]); outcome != 0 {
			in = required(in, outcome)
		}
	}
	return algebra.Where(in, after...)
}

// required returns n with a condition of its Track marked as required: the readers drop every row for which the column
// outcome is not true.
func required(n *node, outcome id) *node {
	if n.Op == algebra.Filter || n.Op == algebra.Project {
		return n.On(required(n.In[0], outcome))
	}
	i := slices.Index(algebra.IDs(n.Into), outcome)
	if n.Op != algebra.Track || i < n.Required {
		return n
	}
	n = n.Copy()
	n.Exprs, n.Into = slices.Clone(n.Exprs), slices.Clone(n.Into)
	n.Exprs[i], n.Exprs[n.Required] = n.Exprs[n.Required], n.Exprs[i]
	n.Into[i], n.Into[n.Required] = n.Into[n.Required], n.Into[i]
	n.Required++
	return n
}

// isClockCondition reports whether a part of an expression is a condition on the clock.
func isClockCondition(e *expr) bool {
	return e.Type.Kind == vec.Bool && sqlfunc.ReadsClock(e) && sqlfunc.StandsAlone(e)
}

// tracked replaces the innermost conditions on the clock that can be evaluated for the rows of in, and makes in track
// them.
func (t clockTracker) tracked(in **node, e *expr) *expr {
	return e.Rewrite(func(x *expr) *expr {
		if !isClockCondition(x) || !(*in).Computes(x) {
			return x
		}
		if t.values && sqlfunc.Unpredictable(x) != nil {
			if replaced := t.withValues(in, x); replaced != x {
				return replaced
			}
		}
		extended, outcome := t.extend(*in, x)
		if extended == nil {
			extended, outcome = t.add(&node{Op: algebra.Track, In: []*node{*in}}, x)
		}
		*in = extended
		return sqlfunc.Outcome(outcome.Ref(), x)
	})
}

// extend adds a condition to a Track that only steps separate from n. It returns nil if there is none that can take it.
// A second Track would get rows that change, and so could forget none.
func (t clockTracker) extend(n *node, condition *expr) (_ *node, outcome algebra.Column) {
	switch {
	case n.Op == algebra.Track && len(n.In) == 1 && n.In[0].Computes(condition):
		return t.add(n, condition)
	case n.Op != algebra.Filter && n.Op != algebra.Project:
		return nil, outcome
	case !n.In[0].Computes(condition):
		condition = inline(t.columns.Limit, n, condition)
	}
	if condition == nil || !isClockCondition(condition) {
		return nil, outcome
	}
	extended, outcome := t.extend(n.In[0], condition)
	if extended == nil {
		return nil, outcome
	}
	return n.On(extended), outcome
}

// add returns a Track with a further condition.
func (t clockTracker) add(track *node, condition *expr) (_ *node, outcome algebra.Column) {
	track = track.Copy()
	if comparison := sqlfunc.AgainstClock(condition); comparison != nil {
		condition = comparison
	} else {
		track.ByTimer = true
	}
	return withTest(t.columns, track, condition)
}

// maxOrdered limits the conditions of a Track that orders its rows, because each is a part of its index.
const maxOrdered = 64

// withTest returns a Track that has a condition, and the column of its outcome.
func withTest(columns *algebra.Columns, track *node, condition *expr) (_ *node, outcome algebra.Column) {
	if i := slices.IndexFunc(track.Exprs, condition.Equal); i >= 0 {
		return track, track.Into[i]
	}
	track, outcome = track.Copy(), columns.New("outcome", types.String.Type)
	track.Exprs = append(slices.Clip(track.Exprs), condition)
	track.Into = append(slices.Clip(track.Into), outcome)
	track.ByTimer = track.ByTimer || len(track.In) == 1 && len(track.Exprs) > maxOrdered
	return track, outcome
}

// join tracks the conditions over one side before the join, and the others over its pairs.
func (t clockTracker) join(n *node) *node {
	left, right := n.In[0], n.In[1]
	var on []*expr
	for _, c := range n.Exprs {
		c = t.tracked(&right, t.tracked(&left, c))
		on = append(on, t.withValuesOfSides(&left, &right, c))
	}
	ofClock, others := split(on, sqlfunc.ReadsClock)
	switch {
	case len(ofClock) == 0:
		return algebra.NewJoin(n.Kind, left, right, on...)
	case n.Kind == algebra.Inner:
		return t.filter(algebra.NewJoin(n.Kind, left, right, others...), ofClock)
	}
	// Whether a row has a match depends on the clock. So the matches are found in a join of their own, for each
	// distinct value of the columns that the conditions read of the left side.
	read, _ := split(algebra.Distinct(algebra.ColumnsOf(on...)...), left.Has)
	left = t.columns.ShareLarge(left)
	values, renamed := t.columns.Clone(&node{Op: algebra.Aggregate, In: []*node{left}, Keys: read})
	matching := algebra.Matching(left, read, values, renamed.All(read))
	if n.Kind != algebra.Full {
		matches := t.join(algebra.NewJoin(algebra.Inner, values, right, renamed.Exprs(on)...))
		return algebra.NewJoin(n.Kind, left, matches, matching...)
	}
	values, matched := t.columns.Compute(values, "matched", sqlfunc.True())
	matches := t.join(algebra.NewJoin(algebra.Left, right, values, renamed.Exprs(on)...))
	return algebra.NewJoin(n.Kind, left, matches, append(matching, sqlfunc.NotNull(values.Ref(matched[0])))...)
}

// ClockError is returned for a query that uses the clock in a way that cannot be maintained.
type ClockError struct {
	// Clock is the use of now() or of a similar function.
	Clock *expr
	// Through is the function that hides when a condition changes. It is nil if the clock is in no condition.
	Through *expr
}

func (e *ClockError) Error() string {
	if e.Through != nil {
		return "it cannot be foreseen when " + e.Through.Subject() + " changes with " + e.Clock.Text
	}
	return e.Clock.Text + " makes its rows change more often than once an hour"
}

// checkClock returns the ClockError of a planned tree, or nil.
func checkClock(root *node) (err error) {
	root.Contains(func(n *node) bool {
		for _, e := range n.Expressions() {
			clock := sqlfunc.FindClock(e)
			if clock == nil {
				continue
			}
			if n.Op != algebra.Track {
				err = &ClockError{Clock: clock}
			} else if through := sqlfunc.Unpredictable(e); through != nil {
				err = &ClockError{Clock: clock, Through: through}
			}
		}
		return err != nil
	})
	return err
}

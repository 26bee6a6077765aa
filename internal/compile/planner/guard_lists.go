package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// guardLists keeps a list from failing for a row that a join would have dropped, if an earlier rule had not moved the
// list before that join to supply its key. Each row tries its list first. If that fails, the row waits in a semi join
// until the other side has a row that could match. The semi join stores no other documents. A subquery over a list that
// has become a key is guarded in the same way.
func guardLists(n *node, columns *algebra.Columns) *node {
	return listGuard{columns: columns}.rewrite(n)
}

// movedEarly marks the lists among some steps for guardLists.
func movedEarly(steps *node) *node {
	return steps.Rewrite(func(n *node) *node {
		n.Early = unnestsList(n)
		return n
	})
}

func mayNeedGuard(n *node) bool { return n.Early || n.BelowList }

// listGuard has what the nodes above a tree do with its rows.
type listGuard struct {
	columns    *algebra.Columns
	read       []id
	joins      []joinSide // the inner joins in which a row needs a match
	conditions []*expr    // the filters that it must pass
}

// joinSide is one input of a join.
type joinSide struct {
	join *node
	side int
}

func (j joinSide) other() *node { return j.join.In[1-j.side] }

func (g listGuard) rewrite(n *node) *node {
	if !n.Contains(mayNeedGuard) {
		return n
	}
	if guarded := g.guard(n); guarded != nil {
		return guarded
	}
	rewritten := n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		rewritten.In[i] = g.below(n, i).rewrite(in)
	}
	if n.Op == algebra.View && !g.columns.Once {
		rewritten.In[0] = withKeys(rewritten.In[0], keysAmong(n.In[0], n.Columns[0]))
	}
	return rewritten
}

// below returns the guard for one input of n.
func (g listGuard) below(n *node, side int) listGuard {
	if n.Op == algebra.View { // its plan must not depend on its readers
		g.read = readOfView(n, g.read)
	}
	g.read = slices.Concat(g.read, n.Uses())
	isInterval := n.Between != nil
	if n.Op == algebra.Join && isInterval != g.isBelowInterval() { // the rows of an interval join must keep their event time
		g.joins = nil
	}
	canWait := n.Op == algebra.Join && (!isInterval || n.Kind == algebra.Inner)
	switch {
	case n.Op == algebra.Filter:
		g.conditions = slices.Concat(n.Exprs, g.conditions)
	case canWait && n.Kind == algebra.Inner:
		g.joins = append(slices.Clip(g.joins), joinSide{n, side})
	case n.IsStep(), canWait && n.Kind != algebra.Full && side == 0:
	default:
		g.joins, g.conditions = nil, nil
	}
	return g
}

// guard guards the steps at the top of n. It returns nil if they need no guard, or cannot have one.
func (g listGuard) guard(n *node) *node {
	source := g.beforeEarlyLists(n)
	if source == nil || !canRepeat(n) {
		return nil
	}
	steps := stepsAbove(n, source)
	joins := g.joinsToAwait(steps, source)
	if len(joins) == 0 || !steps.Contains(failsOnValues) {
		return nil
	}
	l := &lister{columns: g.columns}
	rows := l.rows(steps, g.read)
	if l.refused {
		return nil
	}
	results, _ := split(algebra.Distinct(g.read...), steps.Has)
	trial := sqlfunc.True()
	if risky, _ := split(rows.of(results), sqlfunc.CanFail); len(risky) > 0 {
		trial = sqlfunc.IsNull(sqlfunc.Tuple(risky...))
	}
	trials := l.each(rows, trial)
	failed := fails(trials)
	var filters []*expr
	if g.isBelowInterval() { // they keep null keys from matching
		filters = filtersAmong(steps, rows.values, l)
	}
	if l.refused {
		return nil
	}

	g.read = slices.Concat(g.read, steps.Free(), slices.Concat(source.KnownKeys().All...))
	source = g.rewrite(source)
	g.conditions = slices.Concat(g.conditions, filters)
	waiting := algebra.Where(source, failed)
	for _, j := range joins {
		waiting = g.withPossibleMatch(waiting, j, rows.values)
	}
	if g.isBelowInterval() { // a row is repeated for each match, so it must fail even if no reader needs the bad value
		waiting = algebra.Where(waiting, sqlfunc.IsNull(trials))
	}
	union := &node{Op: algebra.Union, OthersFail: g.isBelowInterval()}
	union.Into, _ = split(source.Output(), func(c algebra.Column) bool { return slices.Contains(g.read, c.ID) })
	for _, part := range []*node{algebra.Where(source, sqlfunc.Not(failed)), waiting} {
		in, renamed := g.columns.Clone(part)
		union.In = append(union.In, in)
		union.Columns = append(union.Columns, renamed.All(algebra.IDs(union.Into)))
	}
	return stepsAfter(union.WithKeysOf(source), steps)
}

// withPossibleMatch returns the rows that have a match in a join, by the keys and conditions that read no element.
// values defines the columns that are computed between those rows and the join.
func (g listGuard) withPossibleMatch(rows *node, j joinSide, values columnValues) *node {
	other := j.other()
	var keys []*expr
	var otherKeys []id
	for i, c := range j.join.Columns[j.side] {
		key := values[c]
		if rows.Has(c) {
			key = rows.Ref(c)
		}
		if key != nil && rows.Computes(key) && !hasFailingList(key) {
			keys = append(keys, key)
			otherKeys = append(otherKeys, j.join.Columns[1-j.side][i])
		}
	}
	on, _ := split(g.conditions, algebra.NewJoin(algebra.Inner, rows, other).Computes)
	on, _ = split(on, harmless)
	rows, ownKeys := g.columns.Compute(rows, "key", keys...)
	semi := algebra.NewJoin(algebra.Semi, rows, other, on...)
	semi.Columns = [][]id{ownKeys, otherKeys}
	semi.NullsMatch = j.join.NullsMatch
	if g.isBelowInterval() {
		return asIntervalJoin(semi, j)
	}
	return semi
}

// beforeEarlyLists returns the rows from which the steps at the top of n compute their first early list, or nil.
func (g listGuard) beforeEarlyLists(n *node) (source *node) {
	for ; n.IsStep(); n = n.In[0] {
		isEarly := n.Early || g.computesKeyBySubquery(n) && readsBelowList(n)
		if isEarly || n == source && n.Op == algebra.Project {
			source = n.In[0]
		}
	}
	return source
}

// computesKeyBySubquery reports whether a step computes a key of a join by a subquery of foldLists that can fail.
func (g listGuard) computesKeyBySubquery(step *node) bool {
	if step.Op != algebra.Project {
		return false
	}
	for i, c := range step.Into {
		hasKey := func(j joinSide) bool { return slices.Contains(j.join.Columns[j.side], c.ID) }
		if slices.ContainsFunc(g.joins, hasKey) && hasFailingList(step.Exprs[i]) {
			return true
		}
	}
	return false
}

func (g listGuard) hasSubqueryKey(steps *node) bool { return steps.Contains(g.computesKeyBySubquery) }

// readsBelowList reports whether the steps at the top of n begin at an input that the query joins before a subquery.
func readsBelowList(n *node) bool { return belowSteps(n).Contains(isBelowList) }

// stepsAbove returns the steps between source and the top of n as a tree that isConstant.
func stepsAbove(n, source *node) *node {
	if n == source {
		return &node{Op: algebra.Single}
	}
	return n.On(stepsAbove(n.In[0], source))
}

// canRepeat is canCopy for a tree that may be part of a recursion.
func canRepeat(n *node) bool {
	return canCopy(n) && len(n.WorkingTables()) == 0 && !n.Contains(isRecursive)
}

func failsOnValues(n *node) bool { return slices.ContainsFunc(n.Exprs, sqlfunc.CanFailOnValues) }

package queries

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file finds the stored plans that have a fault although the digests of their queries have not changed.

// refusedMargins reports whether a plan has failed for changing rows whose times are in the margins of their range. It no
// longer does, so the retraction of such a row would remove a result that was never inserted.
func refusedMargins(q *storedQuery) bool { return q.was().has(planner.HasUnmarkedTimeCall) }

// hidMargins is refusedMargins for the failures that are stored with a row or caught, and so need not have been counted.
func hidMargins(q *storedQuery) bool {
	return q.was().has(func(n *algebra.Node) bool {
		if !planner.HasUnmarkedTimeCall(n) {
			return false
		}
		for x := range expressionNodes(n) {
			if isTry(x) && hasNode(x, sqlfunc.CanReachMargins) {
				return true
			}
		}
		return n.Op == algebra.Track
	})
}

// testsAsWritten reports whether a plan tests a condition that can fail before one that cannot, and a new plan does not.
func testsAsWritten(q *storedQuery) bool {
	isUnordered := func(tree *algebra.Node) bool { return !planner.HasOrderedConditions(tree) }
	return slices.ContainsFunc(q.was(), isUnordered) && !slices.ContainsFunc(q.is(), isUnordered)
}

// failsOnSortKeys reports whether the sorted copy of a view catches fewer failures of its keys than a new one.
func failsOnSortKeys(q *storedQuery) bool {
	return q.stored.Current != "" && q.of.isPart(q.stored.Name) && q.was().count(isTry) < q.is().count(isTry)
}

// losesPairs reports whether a join catches the limits on memory in an operand that builds values of any size.
func losesPairs(q *storedQuery) bool {
	passesLimits := func(x *scalar.Expr) bool { return isTry(x) && x.N == scalar.OnValues && hasNode(x, buildsAnySize) }
	catchesLimits := func(x *scalar.Expr) bool { return isTry(x) && x.N == 0 && hasNode(x, buildsAnySize) }
	return q.was().count(catchesLimits) > 0 && q.was().count(passesLimits) == 0 && q.is().count(passesLimits) > 0
}

// lacksSortKeys reports whether a view of tables needs a sorted copy for its ORDER BY, and its plan keeps no order. A view of
// a stream has the right rows, and is not worth the risk of a refusal.
func lacksSortKeys(q *storedQuery) bool {
	needsCopy := len(q.of.today.Definition.Parts[q.stored.Name]) > 0
	return needsCopy && !q.ofStream && q.was() != nil && !q.was()[0].KeepsOrder
}

// isPart reports whether a query is stored for a view of the file, and is not declared itself.
func (qs *storedQueries) isPart(name string) bool {
	for parts := range maps.Values(qs.today.Definition.Parts) { // order: a disjunction
		if slices.Contains(parts, name) {
			return true
		}
	}
	return false
}

func isTry(x *scalar.Expr) bool { return x.Op == scalar.Try }

func buildsAnySize(x *scalar.Expr) bool {
	return x.Op != scalar.Try && len(x.Args) > 0 && slices.Contains([]vec.Kind{vec.String, vec.Bytes, vec.List, vec.Any}, x.Type.Kind)
}

func hasNode(e *scalar.Expr, f func(*scalar.Expr) bool) bool {
	return slices.ContainsFunc(slices.Collect(e.Nodes()), f)
}

// findOutlived finds each plan.OutlivedPlan that the store has without a further edit. Release 7e3183f9 and earlier ones
// did not notice them, and the later ones listed them in the definition.
func findOutlived(qs *storedQueries) ([]*storedQuery, error) {
	listed := qs.Definition.KeptPlans
	qs.Definition.KeptPlans = nil
	noticed := qs.outlived(qs.Definition)
	skipsRows := slices.ContainsFunc(qs.today.Sources, func(s *plan.Source) bool { return s.OnBad != plan.Stop })
	found := qs.where(func(q *storedQuery) bool {
		_, isNoticed := noticed[q.stored.Name]
		return listed[q.stored.Name] != "" || isNoticed && !qs.readsEditedView(q)
	})
	for _, q := range found {
		keeping := listed[q.stored.Name]
		q.lacksRows = keeping == "unreadable" || keeping == "stopped" || noticed[q.stored.Name].CanFail && skipsRows
	}
	return found, nil
}

// outlived returns the stored plans that the compiler replaces, by name.
func (qs *storedQueries) outlived(was *plan.Definition) map[string]plan.OutlivedPlan {
	if len(qs.all) == 0 {
		return nil
	}
	choices := qs.today.Choices
	choices.QueryPlans = slices.Concat(was.Queries, was.Layers)
	choices.Separate = was.Separate
	p, err := qs.today.Compile(choices)
	if err != nil { // planning reports it, unless a migration replaces the plan
		return nil
	}
	all := map[string]plan.OutlivedPlan{}
	for _, o := range p.Definition.Outlived {
		all[o.Name] = o
	}
	return all
}

// readsEditedView reports whether a view below a query has another digest. An edit or a finding then covers the query.
func (qs *storedQueries) readsEditedView(reader *storedQuery) bool {
	return slices.ContainsFunc(qs.all, func(view *storedQuery) bool {
		return !view.matches() && slices.Contains(reader.history.Views, view.stored.Name)
	})
}

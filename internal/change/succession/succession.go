// Package succession pairs the operators of edited SQL queries with those that have stored their rows so far.
//
// An operator is named after a digest of what it computes, so an edit gives it a new name. Over a table, it is then
// filled again. Over a stream, the old state may be the only copy of what it has counted. Its successor is the operator
// of the same view with the same key. If several fit, none is chosen.
//
// [Inherit] adapts the new plans to the stored rows, and [Successors] lists the pairs. Package plandiff decides which of
// them keep their rows.
package succession

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/plan"
)

// Edit is a change of a pipeline's queries.
type Edit struct {
	// Was and Is are the queries that read streams, before and after the edit.
	Was, Is []Query
	// Retired names the operators that no longer run, and are kept for removed views.
	Retired []string
}

// Query is a view or a sink.
type Query struct {
	plan.QueryPlan
	Root *algebra.Node // the decoded Plan
	// Streams has the new name of each stream that appears to have been renamed since the query was stored.
	Streams map[string]string
}

type operator = lower.Outlined

// version is a query on one side of an edit.
type version struct {
	Query
	lower.Outline
}

// pairing holds both sides of an edit.
type pairing struct {
	was, is []*version
	before  map[string]*version // the earlier version of each query, by its new name
}

func newPairing(e Edit) *pairing {
	p := &pairing{before: map[string]*version{}}
	for _, q := range e.Was {
		p.was = append(p.was, &version{q, lower.OutlineOf(q.Root, q.Streams)})
	}
	for _, q := range e.Is {
		p.is = append(p.is, &version{q, lower.OutlineOf(q.Root, nil)})
	}
	for _, v := range p.is {
		p.before[v.Name] = p.earlier(v)
	}
	return p
}

func named(all []*version, name string) *version {
	return only(all, func(v *version) bool { return v.Name == name })
}

// earlier returns the stored query of the same name, or else the removed one that computes the same, or nil.
func (p *pairing) earlier(v *version) *version {
	if was := named(p.was, v.Name); was != nil {
		return was
	}
	return only(p.was, func(was *version) bool {
		isSame := was.QueryPlan.Query == v.QueryPlan.Query || was.Computes == v.Computes
		return isSame && named(p.is, was.Name) == nil
	})
}

// predecessor returns the operator of a query's earlier version that x succeeds, or nil.
func (p *pairing) predecessor(v *version, x *operator) (_ *operator, isAmbiguous bool) {
	was := p.before[v.Name]
	if was == nil {
		return nil, false
	}
	hasKey := func(o *operator) bool { return o.Key == x.Key }
	candidates, rivals := lists.Filter(was.Operators, hasKey), lists.Filter(v.Operators, hasKey)
	if candidates == nil && x.Groups != "" {
		candidates = lists.Filter(was.Operators, func(o *operator) bool { return hasOtherJoins(o, x) })
		rivals = lists.Filter(v.Operators, func(o *operator) bool { return o.Groups == x.Groups })
	}
	if view := p.before[x.View]; view != nil {
		if own := lists.Filter(candidates, ofView(view.Name)); own != nil {
			candidates = own
			rivals = lists.Filter(rivals, ofView(x.View))
		}
	}
	if same := only(candidates, countsLike(x)); same != nil {
		return same, false
	}
	gone := lists.Filter(candidates, func(o *operator) bool { return !slices.ContainsFunc(rivals, countsLike(o)) })
	added := lists.Filter(rivals, func(o *operator) bool { return !slices.ContainsFunc(candidates, countsLike(o)) })
	if len(gone) == 1 && len(added) == 1 {
		return gone[0], false
	}
	return nil, len(gone) > 0
}

// hasOtherJoins reports whether two aggregates of append-only rows have the same groups, and follow different joins.
func hasOtherJoins(old, x *operator) bool {
	return x.Groups != "" && x.Groups == old.Groups && !slices.Equal(old.Joins, x.Joins)
}

// inOwnView returns the counterpart of x in the view that the query takes it from. It returns nil if x is the query's own.
func (p *pairing) inOwnView(v *version, x *operator) *operator {
	view := named(p.is, x.View)
	if view == nil || view == v {
		return nil
	}
	return only(view.Operators, func(o *operator) bool { return o.View == x.View && o.Rows == x.Rows })
}

// Successors lists the operators, views and sinks that have an earlier version. Each follows those that feed it.
func Successors(e Edit) []plan.Successor {
	p := newPairing(e)
	var operators, results []plan.Successor
	position := map[string]int{} // where each operator first occurs, from 1
	for _, v := range p.is {
		was := p.before[v.Name]
		if was == nil {
			continue
		}
		for _, x := range v.Operators {
			position[x.States[0]] = cmp.Or(position[x.States[0]], len(position)+1)
			if own := p.inOwnView(v, x); own != nil && slices.Equal(own.States, x.States) && p.before[x.View] != nil {
				continue
			}
			s := plan.Successor{Query: v.Name, OldQuery: was.Name, States: x.States, Input: plan.Intake(x.Intake), IsJoin: x.IsJoin}
			old, isAmbiguous := p.predecessor(v, x)
			s.IsAmbiguous = isAmbiguous
			if old != nil {
				s.OldStates = old.States
				s.HasOtherJoins = hasOtherJoins(old, x)
				s.OldInput = plan.Intake(old.Intake)
			}
			operators = append(operators, s)
		}
		results = append(results, plan.Successor{
			Query: v.Name, OldQuery: was.Name, Input: plan.Intake(v.Results), OldInput: plan.Intake(was.Results),
			IsSame: was.Computes == v.Computes,
		})
	}
	sorting.Stable(operators, func(a, b plan.Successor) int { return position[a.States[0]] - position[b.States[0]] })
	return append(operators, results...)
}

func ofView(name string) func(*operator) bool {
	return func(o *operator) bool { return o.View == name }
}

// countsLike returns the test for an operator that receives the same rows as x, as it is written or as it runs.
func countsLike(x *operator) func(*operator) bool {
	return func(o *operator) bool { return o.Rows == x.Rows || o.Counts == x.Counts }
}

// only returns the element for which f is true, or nil unless there is exactly one.
func only[T any](all []*T, f func(*T) bool) *T {
	if some := lists.Filter(all, f); len(some) == 1 {
		return some[0]
	}
	return nil
}

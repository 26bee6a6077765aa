package convert

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/txstate"
)

// replaced reports whether the operator of an exchange has been replaced.
func replaced(e *plan.Exchange) bool {
	_, converts := taskOf(e)
	return converts || captures(e)
}

// Predates reports whether a batch was recorded with an operator of the plan that has been replaced since.
func Predates(e *txstate.Entry, p *plan.Plan) bool {
	legacy := plan.LegacyOf(e.Semantics)
	if !legacy.ReplacedOperators {
		return false
	}
	return slices.ContainsFunc(p.Exchanges, func(x *plan.Exchange) bool {
		if !replaced(x) {
			return false
		}
		_, nests := x.NewOperator().(plan.Nesting) // the initial semantics never move such an operator's rows into trees
		return !nests || !legacy.OneRowPerKey
	})
}

// Reformed returns the states of a plan whose bytes may differ between a store of an earlier release, converted or not,
// and a replay of its batches.
func Reformed(p *plan.Plan) map[string]bool {
	names := map[string]bool{}
	for _, e := range p.Exchanges {
		t, ok := taskOf(e)
		if captures(e) {
			t = captureTask(e.OutputState().Schema)
		} else if !ok {
			continue
		}
		for _, s := range t.writes {
			names[s.Name] = true
		}
		for _, name := range t.drops {
			names[name] = true
		}
		names[compute.TimersState] = true
	}
	return names
}

// Rearranged returns the states of a plan for which the release that recorded a batch may have chosen a different
// layout than this one would. All those layouts can still be read, so nothing is converted, but a replay of the batch
// writes different bytes.
func Rearranged(e *txstate.Entry, p *plan.Plan) map[string]bool {
	names := map[string]bool{}
	if !plan.Predates(e.Semantics, txstate.Semantics4) {
		return names
	}
	for _, x := range p.Exchanges {
		if x.Process() == nil {
			continue
		}
		op := x.NewOperator()
		_, joins := op.(intervalJoin)
		if _, hasSegments := op.(plan.Segmenting); joins && hasSegments { // small batches extended them
			names[x.OwnState().Schema.Name], names[compute.TimersState] = true, true
		}
	}
	return names
}

// The corrections that come with the new operators. docs/internals/format.md describes them.
var (
	changeOrder   = plan.Correction{Name: "change-order", Since: txstate.Semantics3}
	equalExtremes = plan.Correction{Name: "equal-extremes", Since: txstate.Semantics3}
)

// Corrections returns the ways in which the new operators of a plan can give other results than the replaced ones.
func Corrections(p *plan.Plan) (all []plan.Correction) {
	has := func(is func(*plan.Exchange, plan.Operator) bool) bool {
		return slices.ContainsFunc(p.Exchanges, func(e *plan.Exchange) bool { return e.Process() != nil && is(e, e.NewOperator()) })
	}
	if has(func(e *plan.Exchange, op plan.Operator) bool {
		_, joins := op.(*join.Unbounded)
		return (joins || captures(e)) && e.Next != nil
	}) {
		all = append(all, changeOrder)
	}
	if has(func(_ *plan.Exchange, op plan.Operator) bool {
		a, ok := op.(accum.Accumulating)
		if !ok {
			return false
		}
		for _, f := range a.Calls() {
			oneForm := slices.Contains([]string{vec.Int.String(), vec.String.String(), vec.Time.String()}, f.Type)
			if keptInTree(f) && !f.OncePerValue && (f.Args == 2 || !oneForm) {
				return true
			}
		}
		return false
	}) {
		all = append(all, equalExtremes)
	}
	return all
}

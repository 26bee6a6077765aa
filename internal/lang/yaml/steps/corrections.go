package steps

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// This file lets the stores of earlier releases keep the meaning that their operators had (docs/internals/format.md).

// The corrections that make an operator take retractions.
const (
	retractingFunctions = "retracting-functions"
	retractingOperators = "retracting-operators"
)

// correctedState is a state whose meaning a correction has changed.
type correctedState struct {
	correction, name string
	isOld            func(plan.Stored) bool
}

// isOutdated reports whether a state that a correction affects keeps its old meaning. isOld tells whether a store that
// has the state requires that.
func (c *typeChecker) isOutdated(correction, name string, isOld func(plan.Stored) bool) bool {
	if slices.Contains(c.Kept.Outdated, name) {
		return true
	}
	c.corrected = append(c.corrected, correctedState{correction, name, isOld})
	return false
}

// takeRetractions is called by a step that took each update as a new row in earlier releases, and still does in a store
// that has its state in that form.
func (c *typeChecker) takeRetractions(st *stepDecl, p *path) {
	name := c.operators[st].Base().State.Name
	if !p.Rows().Updating() || c.outer != nil {
		return
	}
	isOld := func(store plan.Stored) bool {
		rows, _ := store.Schema(name)
		_, hasGroups := store.Schema(plan.RoleGroups.Of(name))
		return !hasGroups && !slices.Contains(rows.Values, updating.Column)
	}
	if c.isOutdated(retractingOperators, name, isOld) {
		p.NewValues()
	}
}

// Correct implements pipeline.Computation.
func (c *typeChecker) Correct(pl *plan.Plan) {
	c.planRetraction(pl)
	c.planCorrections(pl)
}

// planCorrections declares the corrections that isOutdated has noted, which become part of the plan's text, and that of
// declared zones.
func (c *typeChecker) planCorrections(pl *plan.Plan) {
	old, corrected := c.Kept, slices.Clone(c.corrected)
	var expiring []ttl.Corrected
	pl.Exchanges, expiring = ttl.Correct(pl.Exchanges, func(name string) bool {
		return slices.Contains(old.Outdated, name) || slices.Contains(old.RetractingTTLs, name)
	})
	for _, s := range expiring {
		corrected = append(corrected, correctedState{ttl.Correction, s.State, s.IsOld})
	}
	var lines []string
	for _, s := range corrected {
		lines = append(lines, "corrected "+s.correction+" in "+s.name+"\n")
		pl.Correct(plan.Correction{
			Name: s.correction, Since: txstate.Semantics3, Outdated: func(store plan.Stored) (states []string) {
				for _, other := range corrected {
					if _, held := store.Schema(other.name); held && other.correction == s.correction && other.isOld(store) {
						states = append(states, other.name)
					}
				}
				return states
			},
		})
	}
	cdc.CorrectZones(pl)
	slices.Sort(lines)
	pl.Text += strings.Join(slices.Compact(lines), "")
}

// retracting lists the states of the aggregates without windows that take retractions.
func (c *typeChecker) retracting() (states []string) {
	for _, op := range c.flow.Operators {
		if a, ok := op.(*rel.Aggregate); ok && a.Windows == nil && c.Builder.Retracted(a) {
			states = append(states, a.State.Name)
		}
	}
	return states
}

// planRetraction declares the correction that makes aggregates take retractions, if the pipeline has such an aggregate.
func (c *typeChecker) planRetraction(pl *plan.Plan) {
	states := c.retracting()
	if len(states) == 0 {
		return
	}
	pl.Text += "retracting " + strings.Join(states, ", ") + "\n"
	stale := func(store plan.Stored) ([]string, error) {
		return slices.DeleteFunc(slices.Clone(states), func(name string) bool {
			_, stored := store.Schema(name)
			_, retracts := store.Schema(plan.RoleGroups.Of(name))
			return !stored || retracts
		}), nil
	}
	pl.Correct(plan.Correction{Name: plan.Retractions, Since: txstate.SemanticsStableDigests, Affects: stale})
}

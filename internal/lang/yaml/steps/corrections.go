package steps

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
)

// The text of a plan has a line for each state whose operator takes retractions or expires keys by their rows. Ledgers
// have the hash of that text, so the lines keep their words.
const (
	retractingFunctions = "corrected retracting-functions in "
	retractingOperators = "corrected retracting-operators in "
)

// takeRetractions is called by a step whose operator takes the retractions of an updating stream.
func (c *typeChecker) takeRetractions(st *stepDecl, p *path) {
	if p.Rows().Updating() && c.outer == nil {
		c.stateLines = append(c.stateLines, retractingOperators+c.operators[st].Base().State.Name+"\n")
	}
}

// Correct implements pipeline.Computation.
func (c *typeChecker) Correct(pl *plan.Plan) {
	c.planRetraction(pl)
	c.planStateLines(pl)
}

// planStateLines makes keys expire by their rows, and adds the lines about states to the plan's text.
func (c *typeChecker) planStateLines(pl *plan.Plan) {
	var expiring []string
	pl.Exchanges, expiring = ttl.ExpireByRows(pl.Exchanges, nil)
	lines := slices.Clone(c.stateLines)
	for _, name := range expiring {
		lines = append(lines, ttl.PlanLine(name)+"\n")
	}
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

// planRetraction lists the aggregates that take retractions in the plan's text.
func (c *typeChecker) planRetraction(pl *plan.Plan) {
	states := c.retracting()
	if len(states) == 0 {
		return
	}
	pl.Text += "retracting " + strings.Join(states, ", ") + "\n"
}

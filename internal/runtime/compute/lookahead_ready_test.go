package compute

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// The output of the current exchange is not available to early runs, even if it has run early itself. A failure state
// gets deltas from exchanges that it waits for only through its operator.
func TestLookaheadWaitsForTheCurrentExchangeThroughFinishedOnes(t *testing.T) {
	const sender, operator, failures = 1, 2, 3
	exchanges := []*plan.Exchange{{}, {}, {}, {}}
	plan.Chain(exchanges, sender, failures, new(plan.Upstream))
	program := &Program{plan: &plan.Plan{Computation: plan.Computation{Exchanges: exchanges}}}
	l := &lookahead{
		Stages:  &Stages{Program: program},
		current: Step{Job: new(Job)},
		agenda:  make(agenda, 1),
		early:   []*earlyRun{sender: {ended: true}, operator: {ended: true}, failures: nil},
	}
	l.agenda.add(failures)
	if got := slices.Collect(l.ready); !slices.Equal(got, []int{failures}) {
		t.Errorf("before the sender's turn, these exchanges are ready: %v", got)
	}
	l.current.Number = sender
	l.early[sender] = nil
	if got := slices.Collect(l.ready); len(got) > 0 {
		t.Errorf("in the sender's turn, these exchanges are ready: %v", got)
	}
}

package migrate

import (
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
)

func TestAChangeGathersTheRowsOfSplitStates(t *testing.T) {
	var r resolution
	r.Resolution = new(plandiff.Resolution)
	r.Change = new(definition.Change)
	r.Fill = new(fillplan.Plan)
	if reason := whyNotOnSlots(new(plan.Plan), &r); reason != "" {
		t.Errorf("a change without any edit gathers all rows, because %s", reason)
	}
	r.Change.Was.Split = []string{"totals"}
	if whyNotOnSlots(new(plan.Plan), &r) == "" {
		t.Error("a fill would read only the master's part of a split state")
	}
}

package convert

import (
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// replaced reports whether the operator of an exchange has been replaced.
func replaced(e *plan.Exchange) bool {
	_, converts := taskOf(e)
	return converts || captures(e)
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

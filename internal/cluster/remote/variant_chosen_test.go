package remote

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestWorkerTakesThePlansOfTheMastersStore(t *testing.T) {
	stored := []plan.QueryPlan{{Name: "v", Query: "q", Plan: []byte(`{"Version":1}`)}}
	fresh := &plan.Plan{Text: "fresh", Definition: &plan.Definition{Queries: []plan.QueryPlan{{Name: "v", Query: "q"}}}}
	fresh.Compiler = func(c plan.Choices) (*plan.Plan, error) {
		if !slices.EqualFunc(c.QueryPlans, stored, plan.QueryPlan.Equal) {
			t.Errorf("got the plans %q", c.QueryPlans)
		}
		return &plan.Plan{Text: "stored"}, nil
	}
	master, err := fresh.Compile(plan.Choices{QueryPlans: stored})
	if err != nil {
		t.Fatal(err)
	}
	worker, err := fresh.Compile(readChoices(enc.NewReader(jobHead(master)[1:])))
	if err != nil || worker.Text != "stored" {
		t.Errorf("the worker runs %+v: %v", worker, err)
	}
}

package released

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func sample() *plan.Plan {
	return &plan.Plan{
		Name: "p", Text: "text", Definition: &plan.Definition{},
		Computation: plan.Computation{
			Sources:   []*plan.Source{{ID: "in", NewTask: func() plan.Task { return nil }}},
			Exchanges: []*plan.Exchange{plan.Table("rows", state.Schema{Name: "rows"})},
		},
	}
}

func TestAPlanDescribesThePipeline(t *testing.T) {
	compiled := sample()
	p := Of(compiled)
	if p.Name != "p" || p.Sum() != compiled.Sum() || p.Sources[0].ID != "in" || p.Exchanges[0].Rows().Schema.Name != "rows" {
		t.Errorf("got %+v", p)
	}
}

func TestAnExchangeDescribesItsKind(t *testing.T) {
	compiled := sample()
	compiled.Exchanges = append(compiled.Exchanges, &plan.Exchange{Kind: &plan.Lookup{State: "rows"}})
	table, lookup := Of(compiled).Exchanges[0], Of(compiled).Exchanges[1]
	if table.Merge == nil || table.InOrder || !lookup.InOrder || lookup.Reads != "rows" {
		t.Errorf("got %+v and %+v", table, lookup)
	}
}

func TestRenamedFieldsKeepTheirReleasedNames(t *testing.T) {
	original := sample()
	original.Coordination, original.ExternalStates = new(plan.Coordination), []*plan.ExternalState{{}}
	original.Definition.States = []plan.StateDefinition{{Paths: []plan.Path{{Source: "in"}}, NeedsAllInput: true}}
	p := Of(original)
	if s := p.Definition.States[0]; p.Keeper == nil || len(p.Outside) != 1 || s.Ways[0].Source != "in" || !s.Whole {
		t.Fatalf("got %+v with the state %+v", p, s)
	}
	if got := Compiled(p); !reflect.DeepEqual(got.Definition, original.Definition) {
		t.Errorf("the definition has become %+v", got.Definition)
	}
	// Stores hold this encoding.
	got, _ := json.Marshal(original.Definition)
	if want, err := json.Marshal(p.Definition); err != nil || string(got) != string(want) {
		t.Errorf("the definition is encoded as %s, want %s: %v", got, want, err)
	}
	p.Keeper, p.Outside, p.Definition.States[0].Whole = nil, nil, false
	if got := Compiled(p); got.Coordination != nil || got.ExternalStates != nil || got.Definition.States[0].NeedsAllInput {
		t.Errorf("a change is lost: %+v", got)
	}
}

func TestPoliciesKeepTheirReleasedNames(t *testing.T) {
	original := sample()
	original.StepPolicies, original.DeadLetters = plan.StepPolicies{{Step: "map"}}, new(plan.DeadLetters)
	p := Of(original)
	if len(p.Steps) != 1 || p.Dead != original.DeadLetters {
		t.Fatalf("got %+v", p)
	}
	p.Steps, p.Dead = nil, nil
	if got := Compiled(p); got.StepPolicies != nil || got.DeadLetters != nil {
		t.Errorf("a change is lost: %+v", got)
	}
}

func TestChangedSettingsReachTheEngine(t *testing.T) {
	original := sample()
	p := Of(original)
	p.Batch.MaxRecords, p.Sources[0].Parallel = 7, 2
	p.KeepsInitial = true
	p.SetRejectedRetention(time.Hour)
	got := Compiled(p)
	if !got.Choices.InitialSemantics {
		t.Error("the plan has lost KeepsInitial")
	}
	if got.Batch.MaxRecords != 7 || got.Sources[0].Parallel != 2 || got.RejectedRetention != time.Hour || p.Text == "text" {
		t.Errorf("got %+v with source %+v", got, got.Sources[0])
	}
	if got.Sources[0].NewTask == nil || got.Exchanges[0] != original.Exchanges[0] {
		t.Error("the plan has lost its tasks or its exchanges")
	}
}

func TestRemovedQueriesAndParallelismReachTheEngine(t *testing.T) {
	original := sample()
	original.Queries = []*plan.Query{{Name: "removed"}, {Name: "kept"}}
	p := Of(original)
	p.Queries, p.Exchanges[0].Parallel = p.Queries[1:], 1
	if got := Compiled(p); len(got.Queries) != 1 || got.Queries[0].Name != "kept" || got.Exchanges[0].Parallel != 1 {
		t.Errorf("got the queries %+v and the exchange %+v", got.Queries, got.Exchanges[0])
	}
}

// namingPlanner returns plans that are named after the first state.
type namingPlanner struct{ plan.FillPlanner }

func (namingPlanner) States(names []string) *plan.Plan { return &plan.Plan{Name: names[0]} }

func TestAPlanStillDerivesOtherPlans(t *testing.T) {
	original := sample()
	original.FillPlanner = namingPlanner{}
	affects := func(plan.Stored) ([]string, error) { return []string{"initial"}, nil }
	original.Correct(plan.Correction{Name: plan.Retractions, Affects: affects})
	original.Compiler = func(c plan.Choices) (*plan.Plan, error) {
		old := sample()
		old.Text = c.NonRetracting[0]
		return old, nil
	}
	p := Of(original)
	if old, err := p.Initial(nil); err != nil || old.Text != "initial" || p.Derive([]string{"rows"}).Name != "rows" {
		t.Errorf("got %+v, %v", old, err)
	}
}

// Fields are copied by name and type, so one that package plan renames would silently stay empty.
func TestEveryFieldIsFilledOrKnownToBeEmpty(t *testing.T) {
	notCopied := []string{
		"Plan.Sources", "Plan.Exchanges", "Plan.Persists", "Plan.Queries", "Query.Exchanges", // described in turn
		"Exchange.State", "Exchange.Output", "Exchange.Index", "Plan.Initial", "Plan.Derive",
		"Plan.Definition", "Definition.States", "Plan.KeepsInitial", "Plan.Outside", "Plan.Keeper", // renamed
		"Plan.Steps", "Plan.Dead", "Exchange.Merge", "Exchange.InOrder", "Exchange.Reads",
		"Source.NewTask", "Exchange.Operator", "Exchange.Next", // empty
		"Persist.Apply", "Persist.Before", "Persist.Next", "Query.NewTask",
	}
	for _, pair := range [][2]any{
		{Plan{}, plan.Plan{}},
		{Source{}, plan.Source{}},
		{Exchange{}, plan.Exchange{}},
		{State{}, plan.State{}},
		{Persist{}, plan.Persist{}},
		{Query{}, plan.Query{}},
		{Definition{}, plan.Definition{}},
	} {
		ours := reflect.TypeOf(pair[0])
		for field := range ours.Fields() {
			name := ours.Name() + "." + field.Name
			theirs, _ := reflect.TypeOf(pair[1]).FieldByName(field.Name)
			if copied := theirs.Type == field.Type; field.IsExported() && copied == slices.Contains(notCopied, name) {
				t.Errorf("%s: copied is %t; fill it in Of and Compiled, or correct the list", name, copied)
			}
		}
	}
}

package plan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/state"
)

// compiled returns a plan with an optional copy and a query, and counts how often it is compiled again.
func compiled(calls *int) *Plan {
	var compile Compiler
	compile = func(c Choices) (*Plan, error) {
		*calls++
		p := &Plan{Text: fmt.Sprint(c.Separate, len(c.QueryPlans)), Compiler: compile}
		p.Definition = &Definition{Queries: []QueryPlan{{Name: "v", Query: "q", Plan: []byte("new")}}}
		if c.QueryPlans != nil {
			p.Definition.Queries = c.QueryPlans
		}
		p.Sources, p.Exchanges = []*Source{{ID: "in"}}, []*Exchange{NewExchange("x", nil)}
		p.Copies = []Copy{{Schema: state.Schema{Name: "x.inputs"}, Kept: slices.Contains(c.Copies, "x.inputs")}}
		return p, nil
	}
	p, _ := compile(Choices{})
	*calls = 0
	return p
}

func TestChoicesThatMakeNoDifferenceCompileNothing(t *testing.T) {
	var calls int
	p := compiled(&calls)
	for name, c := range map[string]Choices{
		"none":            {},
		"an unknown copy": {Copies: []string{"y.inputs"}},
		"the same plan":   {QueryPlans: p.Definition.Queries},
		"a changed query": {QueryPlans: []QueryPlan{{Name: "v", Query: "other", Plan: []byte("old")}}},
	} {
		if got, err := p.Compile(c); got != p || err != nil {
			t.Errorf("%s: got another plan, or the error %v", name, err)
		}
	}
	if calls > 0 {
		t.Errorf("it was compiled %d times", calls)
	}
}

func TestCompileKeepsSettingsAndEarlierChoices(t *testing.T) {
	var calls int
	p := compiled(&calls)
	p.Memory, p.Sources[0].LoadFirst, p.Exchanges[0].Parallel = 7, true, 3
	want := Choices{
		Separate: []string{"x"}, Copies: []string{"x.inputs"},
		QueryPlans: []QueryPlan{{Name: "v", Query: "q", Plan: []byte("old")}},
	}
	for _, decide := range []func(*Choices){
		func(c *Choices) { c.QueryPlans = want.QueryPlans },
		func(c *Choices) { c.Separate = want.Separate },
		func(c *Choices) { c.Copies = want.Copies },
	} {
		c := p.Choices
		decide(&c)
		var err error
		if p, err = p.Compile(c); err != nil {
			t.Fatal(err)
		}
	}
	if !p.Choices.Equal(want) || p.Text != "[x] 1" || !p.Copies[0].Kept {
		t.Errorf("got the choices %+v, the text %q and the copies %+v", p.Choices, p.Text, p.Copies)
	}
	if p.Memory != 7 || !p.Sources[0].LoadFirst || p.Exchanges[0].Parallel != 3 {
		t.Errorf("a setting is lost: %+v", p)
	}
}

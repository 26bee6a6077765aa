package vecop

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// Deriver implements plan.Deriver for the arguments of Compile.
type Deriver struct {
	Logical   *rel.Plan // without optional copies
	Catalog   *catalog.Catalog
	Functions *scalar.Functions // those that an earlier plan may call
}

// States implements plan.Deriver.
func (v Deriver) States(states []string) *plan.Plan {
	g, c := stages.Cut(v.Logical), newCompiler(v.Catalog, v.Logical)
	d, ok := derive(g, states)
	if !ok {
		return nil
	}
	p, all := c.derivation(g, &d)
	for _, x := range d.Computed {
		p.Exchanges[x.ChangeSlot()], p.Exchanges[x.Slot] = all[x.ChangeSlot()], all[x.Slot]
		if f := x.Failures; f != nil {
			p.Exchanges[f.Slot] = all[f.Slot]
		}
	}
	return p
}

// derive is Graph.Derive, on the condition that each of the states belongs to a computed operator.
func derive(g *stages.Graph, states []string) (stages.Derivation, bool) {
	d, ok := g.Derive(states)
	covered := 0
	for _, x := range d.Computed {
		covered += len(stored.Of(x).All())
	}
	return d, ok && covered == len(states)
}

// Inputs implements plan.Deriver.
func (v Deriver) Inputs(encoded json.RawMessage, states []string) (inputs []string, ok bool) {
	logical, err := rel.Unmarshal(encoded, v.Functions)
	if err != nil {
		return nil, false
	}
	d, ok := derive(stages.Cut(logical), states)
	for _, x := range d.Stored {
		inputs = append(inputs, x.State.Name)
	}
	return inputs, ok
}

// Copies implements plan.Deriver.
func (v Deriver) Copies(encoded json.RawMessage, copies []string) (*plan.Plan, error) {
	logical, err := rel.Unmarshal(encoded, v.Functions)
	if err != nil {
		return nil, err
	}
	g := stages.Cut(stages.WithCopies(logical, copies))
	d := g.DeriveCopies(copies)
	if len(d.Computed) != len(copies) {
		return nil, fmt.Errorf("it has %d of the operators of %s", len(d.Computed), strings.Join(copies, ", "))
	}
	// The plan's sources are the stored operators, not those that TimeSources refer to. None of them has a watermark, and
	// what a copy holds does not depend on one.
	for _, x := range g.Operators {
		if len(x.TimeSources) > 0 {
			x.TimeSources = []int{0}
		}
	}
	p, _ := newCompiler(v.Catalog, logical).derivation(g, &d)
	for _, x := range d.Computed { // the operator's own exchange may be busy with its stored results
		p.Exchanges[x.Retractor.Slot].Next = func() plan.StageTask { return discard{} }
	}
	return p, nil
}

// discard is a stage that ignores its rows.
type discard struct{}

func (discard) Begin(*plan.TaskContext) error { return nil }
func (discard) Row(_, _ []byte) error         { return nil }
func (discard) End() error                    { return nil }

// derivation returns a plan in which the results of the stored operators reach the copies of the computed ones, and all
// exchanges of the pipeline. The plan's exchanges keep their slots, and those that are not needed do nothing.
func (c compiler) derivation(g *stages.Graph, d *stages.Derivation) (p *plan.Plan, all []*plan.Exchange) {
	c.needs = d.Needs
	c.noteFailurePolicy(g)
	p, all = new(plan.Plan), c.exchanges(g)
	for _, e := range all {
		p.Exchanges = append(p.Exchanges, plan.NewExchange(e.Name, nil))
	}
	for _, x := range d.Computed {
		if x.Retractor != nil {
			p.Exchanges[x.Retractor.Slot] = all[x.Retractor.Slot]
		}
	}
	for _, x := range d.Stored {
		p.Exchanges[x.Slot].Kind, p.Exchanges[x.Slot].Next = new(plan.Lookup), c.afterResults(x, all[x.Slot])
		p.Sources = append(p.Sources, &plan.Source{
			ID: x.State.Name, Results: all[x.Slot], NewTask: func() plan.Task { return &storedResults{of: x} },
		})
	}
	slices.SortFunc(p.Sources, func(a, b *plan.Source) int { return strings.Compare(a.ID, b.ID) })
	return p, all
}

// afterResults returns the stage after an operator, for the results that are enumerated from its state.
func (c compiler) afterResults(x *stages.Operator, e *plan.Exchange) func() plan.StageTask {
	switch x.Node.(type) {
	case *rel.Latest:
		return func() plan.StageTask { return c.newLatestStage(x) }
	case *rel.Join:
		return func() plan.StageTask { return &unboundedJoinStage{shuffleStage: c.newShuffleStage(x)} }
	default:
		return e.Next
	}
}

// storedResults is the task of a source whose records are the current results of an operator.
type storedResults struct {
	of  *stages.Operator
	out *plan.Deltas
}

// Begin implements plan.Task.
func (t *storedResults) Begin(tc *plan.TaskContext) error {
	t.out = tc.Out[t.of.Slot]
	return nil
}

// Process implements plan.Task.
func (t *storedResults) Process(c *batch.Chunk) error {
	for i := range c.Records {
		if err := t.out.Add(c.Records[i].Key, c.Records[i].Value); err != nil {
			return tooLarge(phrase.State(t.of.State.Name), err)
		}
	}
	return nil
}

// End implements plan.Task.
func (*storedResults) End() error { return nil }

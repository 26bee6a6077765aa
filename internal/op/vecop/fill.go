package vecop

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// FillPlanner implements plan.FillPlanner and plan.RowFiller for the arguments of Compile.
type FillPlanner struct {
	Logical   *rel.Plan     // without optional copies
	Stages    *stages.Graph // those of Logical; it is only read
	Catalog   *catalog.Catalog
	Functions *scalar.Functions // those that an earlier plan may call
	Earlier   *EarlierPlan
}

// EarlierPlan remembers the stages of the encoded plan that FillPlanner.Inputs has read last. A change asks about the same
// plan for each of its states. The zero value is ready for use.
type EarlierPlan struct {
	mu      sync.Mutex
	encoded json.RawMessage
	stages  *stages.Graph
}

func (e *EarlierPlan) read(encoded json.RawMessage, functions *scalar.Functions) (*stages.Graph, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.stages == nil || !bytes.Equal(e.encoded, encoded) {
		logical, err := rel.Unmarshal(encoded, functions)
		if err != nil {
			return nil, err
		}
		e.encoded = encoded
		e.stages = stages.Cut(logical)
	}
	return e.stages, nil
}

// States implements plan.FillPlanner.
func (v FillPlanner) States(states []string) *plan.Plan {
	g, c := stages.Cut(v.Logical), newCompiler(v.Catalog, v.Logical)
	d, ok := fillOf(g, states)
	if !ok {
		return nil
	}
	return c.computing(g, &d, nil)
}

// Needs implements plan.FillPlanner.
func (v FillPlanner) Needs(states []string) (inputs []string, ok bool) {
	d, ok := fillOf(v.Stages, states)
	for _, x := range d.Stored {
		inputs = append(inputs, x.State.Name)
	}
	return inputs, ok
}

// Step implements plan.RowFiller.
func (v FillPlanner) Step(step plan.FillStep) (_ *plan.Plan, tolerated []plan.Tolerated) {
	g, c := stages.Cut(v.Logical), newCompiler(v.Catalog, v.Logical)
	d, _ := g.FillOf(step.States)
	c.closedBy = step.Watermarks
	if !step.Tolerant {
		return c.computing(g, &d, step.Views), nil
	}
	c.noteFailurePolicy(g)
	for _, x := range g.TolerateFailures(&d) {
		stop := func(cause error) error {
			remedy := c.stopRemedy(phrase.Of("the record or the %s", phrase.Step), x)
			err := phrase.NewError(batch.Permanent, batch.CodeBadRecord, x.Inputs[0].Label, cause, remedy)
			return err.At(batch.Partition{Source: x.Name}, batch.NoOffset)
		}
		tolerated = append(tolerated, plan.Tolerated{State: stored.Of(x).Failures.Name, Stop: stop})
	}
	return c.computing(g, &d, step.Views), tolerated
}

// Repeatable implements plan.FillPlanner. The floats of an aggregate or a window depend on the order of its input.
func (v FillPlanner) Repeatable(state string) (states []string) {
	for _, x := range v.Stages.Operators {
		_, joins := x.Node.(*rel.Join)
		_, tracks := x.Node.(*rel.Track)
		if !joins && !tracks || x.State == nil || x.State.Name != state {
			continue
		}
		for _, s := range stored.Of(x).All() {
			states = append(states, s.Name)
		}
	}
	return states
}

// Tables implements plan.FillPlanner.
func (v FillPlanner) Tables(sources []string) *plan.Plan {
	g, c := stages.Cut(v.Logical), newCompiler(v.Catalog, v.Logical)
	all := c.exchanges(g)
	p := plan.IdlePlan(all)
	for _, s := range g.Sources {
		if !slices.Contains(sources, s.Scan.Source) {
			continue
		}
		table, src := s.Steps[0].To, v.Catalog.Sources[s.Scan.Source].Connector
		c.replicaOf(table).Describe(&src)
		onBad := plan.Skip // the plan has no dead letters
		if src.OnBad == plan.Stop {
			onBad = plan.Stop
		}
		p.Sources = append(p.Sources, &plan.Source{ID: src.ID, NewTask: src.NewTask, OnBad: onBad})
		copy(p.Exchanges[table.Slot-1:table.Slot+1], all[table.Slot-1:])
		e := p.Exchanges[table.Slot]
		e.Next, e.Retract = nil, nil
		e.Rows().Emit = 0
	}
	slices.SortFunc(p.Sources, func(a, b *plan.Source) int { return strings.Compare(a.ID, b.ID) })
	return p
}

// computing returns the plan that computes all states of a fill. views is plan.FillStep.Views.
func (c compiler) computing(g *stages.Graph, d *stages.Fill, views map[string]string) *plan.Plan {
	p, all := c.fillPlan(g, d, views)
	for _, x := range d.Computed {
		p.Exchanges[x.ChangeSlot()], p.Exchanges[x.Slot] = all[x.ChangeSlot()], all[x.Slot]
		if x.FiltersDistinct {
			p.Exchanges[x.DistinctSlot()] = all[x.DistinctSlot()]
		}
		if x.HidesSlides() {
			p.Exchanges[x.Slot-1] = all[x.Slot-1]
		}
		if table, ok := x.Node.(*rel.Latest); ok && table.History > 0 { // its cutoff records that nothing is trimmed
			all[x.ChangeSlot()].OwnState().AsOf = &plan.AsOf{Keep: table.History}
		}
		if f := x.Failures; f != nil {
			p.Exchanges[f.Slot] = all[f.Slot]
		}
	}
	return p
}

// fillOf is Graph.FillOf, on the condition that each of the states belongs to a computed operator.
func fillOf(g *stages.Graph, states []string) (stages.Fill, bool) {
	d, ok := g.FillOf(states)
	covered := 0
	for _, x := range d.Computed {
		if !x.IsJoinIndex() || slices.Contains(states, x.State.Name) {
			covered += len(stored.Of(x).All())
		}
	}
	return d, ok && covered == len(states)
}

// Inputs implements plan.FillPlanner.
func (v FillPlanner) Inputs(encoded json.RawMessage, states []string) (inputs []string, ok bool) {
	g, err := v.Earlier.read(encoded, v.Functions)
	if err != nil {
		return nil, false
	}
	d, ok := fillOf(g, states)
	for _, x := range d.Stored {
		inputs = append(inputs, x.State.Name)
	}
	return inputs, ok
}

// Copies implements plan.FillPlanner.
func (v FillPlanner) Copies(encoded json.RawMessage, copies []string) (*plan.Plan, error) {
	logical, err := rel.Unmarshal(encoded, v.Functions)
	if err != nil {
		return nil, err
	}
	g := stages.Cut(stages.WithCopies(logical, copies))
	d := g.FillOfCopies(copies)
	if len(d.Computed) != len(copies) {
		return nil, fmt.Errorf("it has %d of the operators of %s", len(d.Computed), strings.Join(copies, ", "))
	}
	p, _ := newCompiler(v.Catalog, logical).fillPlan(g, &d, nil)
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

// fillPlan returns a plan in which the results of the stored operators reach the copies of the computed ones, and all
// exchanges of the pipeline. The plan's exchanges keep their slots, and those that are not needed do nothing.
func (c compiler) fillPlan(g *stages.Graph, d *stages.Fill, views map[string]string) (p *plan.Plan, all []*plan.Exchange) {
	// The plan's sources are the stored operators, not those that TimeSources refer to. None of them has a watermark, so
	// the fill itself closes any windows.
	for _, x := range g.Operators {
		if len(x.TimeSources) > 0 {
			x.TimeSources = []int{0}
		}
	}
	c.needs = d.Needs
	c.noteFailurePolicy(g)
	all = c.exchanges(g)
	p = plan.IdlePlan(all)
	for _, x := range d.Computed {
		if x.Retractor != nil {
			p.Exchanges[x.Retractor.Slot] = all[x.Retractor.Slot]
		}
	}
	for _, x := range d.Stored {
		if x.ShowsSessions() {
			plan.AddResultsSource(p, all[x.Slot], x.Slot, c.afterSessions(x, all[x.Slot].OwnState()))
			continue
		}
		name, hasView := views[x.Owner()]
		if !hasView {
			plan.AddResultsSource(p, all[x.Slot], x.Slot, c.afterChanges(x))
			continue
		}
		view := g.Operators[slices.IndexFunc(g.Operators, func(o *stages.Operator) bool { return o.Owner() == name })]
		columns := d.ReadView(view, x)
		results := *all[view.Slot]
		results.Name = all[x.Slot].Name
		plan.AddResultsSource(p, &results, x.Slot, func() plan.StageTask {
			return &changedResults{inserts: c.newViewStage(x, view, columns), retractions: discard{}} // it only appends
		})
	}
	slices.SortFunc(p.Sources, func(a, b *plan.Source) int { return strings.Compare(a.ID, b.ID) })
	return p, all
}

// afterResults returns the stage after an operator, for the results that are enumerated from its state.
func (c compiler) afterResults(x *stages.Operator) func() plan.StageTask {
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return c.aggregateExchange(x, op).Next
	case *rel.Latest:
		return func() plan.StageTask { return c.newLatestStage(x) }
	case *rel.Join:
		return func() plan.StageTask { return &unboundedJoinStage{shuffleStage: c.newShuffleStage(x)} }
	default:
		all := c.exchangesOf(x, stored.Of(x))
		return all[len(all)-1].Next
	}
}

// afterChanges is afterResults for results that are inserted or retracted. A retraction runs through the steps that lead
// to operators without a copy, and makes the copies of the others drop its identity.
func (c compiler) afterChanges(x *stages.Operator) func() plan.StageTask {
	retracting := c
	retracting.retracts = true
	retracting.needs = func(s *stages.Step) bool { return c.needs(s) && s.Recomputes() }
	inserts, retractions := c.afterResults(x), retracting.afterResults(x)
	return func() plan.StageTask { return &changedResults{inserts: inserts(), retractions: retractions()} }
}

// changedResults is the stage that takes the records of a source with plan.Source.Results.
type changedResults struct {
	inserts, retractions plan.StageTask
	silent               plan.TaskContext // of retractions, whose failures were reported when their rows were inserted
}

// Begin implements plan.StageTask.
func (s *changedResults) Begin(tc *plan.TaskContext) error {
	s.silent = *tc
	s.silent.OnBad = plan.Skip
	s.silent.StepPolicies = nil
	s.silent.Silent = true
	return cmp.Or(s.retractions.Begin(&s.silent), s.inserts.Begin(tc))
}

// Row implements plan.StageTask.
func (s *changedResults) Row(key, row []byte) error {
	switch row[0] {
	case plan.ResultRetracted:
		return s.retractions.Row(key, row[1:])
	case plan.ResultClosed:
		return s.inserts.(*aggregateStage).finalAt(key, enc.NewReader(row[1:]).Varint())
	}
	return s.inserts.Row(key, row[1:])
}

// End implements plan.StageTask.
func (s *changedResults) End() error { return cmp.Or(s.retractions.End(), s.inserts.End()) }

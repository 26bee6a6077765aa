// Package released holds the plan that public signatures expose, such as that of Pipeline.Plan. Its declarations are
// those of the releases and must not change. The engine does not run it, so the types of package plan that execute a
// pipeline are free to change.
//
// A Plan describes the engine's plan and refers to it. Settings and connectors have the types of package plan, which
// may therefore gain members but must not lose any. The functions that create tasks and operators are nil.
package released

import (
	"reflect"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Plan describes a compiled pipeline. plan.Plan documents its fields and methods. There, Outside is named
// ExternalStates, Steps is StepPolicies, Dead is DeadLetters, Keeper is Coordination, and KeepsInitial is
// Choices.InitialSemantics.
type Plan struct {
	Name, Text string
	Definition *Definition
	Lines      []string
	Report     plan.Report

	Sources   []*Source
	Exchanges []*Exchange
	Persists  []*Persist
	Queries   []*Query
	Statics   []*plan.Static
	Sinks     []*plan.Sink
	Outside   []*plan.ExternalState

	Steps             plan.StepPolicies
	Dead              *plan.DeadLetters
	RejectedRetention time.Duration
	Batch             plan.Limits
	Ledger            plan.Ledger
	Memory            int64
	Savepoints        plan.Savepoints
	Keeper            *plan.Coordination
	Journal           *plan.Journal
	Cluster           *plan.Cluster

	Corrections  []plan.Correction
	Initial      func(plan.Stored) (*Plan, error)
	Derive       func(states []string) *Plan
	KeepsInitial bool

	compiled *plan.Plan
}

// Of describes a plan. It returns nil for nil.
func Of(compiled *plan.Plan) *Plan {
	if compiled == nil {
		return nil
	}
	p := &Plan{compiled: compiled}
	copyFields(p, compiled)
	p.Sources, p.Persists = describeAll[Source](compiled.Sources), describeAll[Persist](compiled.Persists)
	p.Exchanges, p.Queries = describeExchanges(compiled.Exchanges), describeAll[Query](compiled.Queries)
	for i, s := range compiled.Sources {
		p.Sources[i].compiled = s
	}
	for i, q := range compiled.Queries {
		p.Queries[i].Exchanges, p.Queries[i].compiled = describeExchanges(q.Exchanges), q
	}
	p.Definition, p.KeepsInitial = describeDefinition(compiled.Definition), compiled.Choices.InitialSemantics
	p.Outside, p.Keeper = compiled.ExternalStates, compiled.Coordination
	p.Steps, p.Dead = compiled.StepPolicies, compiled.DeadLetters
	if retractions, declared := compiled.Correction(plan.Retractions); declared {
		p.Initial = func(store plan.Stored) (*Plan, error) {
			states, err := retractions.Affects(store)
			if err != nil {
				return nil, err
			}
			old, err := compiled.Compile(plan.Choices{NonRetracting: states})
			return Of(old), err
		}
	}
	if compiled.FillPlanner != nil {
		p.Derive = func(states []string) *Plan { return Of(compiled.FillPlanner.States(states)) }
	}
	return p
}

// Compiled returns the plan that runs p. It reflects changes to the fields of p and of its sources, the choice of its
// queries, and the parallelism of its exchanges.
func Compiled(p *Plan) *plan.Plan {
	compiled := *p.compiled
	copyFields(&compiled, p)
	compiled.Definition, compiled.Choices.InitialSemantics = p.Definition.applyTo(compiled.Definition), p.KeepsInitial
	compiled.ExternalStates, compiled.Coordination = p.Outside, p.Keeper
	compiled.StepPolicies, compiled.DeadLetters = p.Steps, p.Dead
	compiled.Sources, compiled.Queries = nil, nil
	for _, q := range p.Queries {
		compiled.Queries = append(compiled.Queries, q.compiled)
	}
	for _, e := range p.Exchanges {
		if e.compiled.Parallel != e.Parallel { // set in place, because persists refer to exchanges by address
			e.compiled.Parallel = e.Parallel
		}
	}
	for _, s := range p.Sources {
		source := *s.compiled
		copyFields(&source, s)
		compiled.Sources = append(compiled.Sources, &source)
	}
	return &compiled
}

// Unwrap applies Compiled to the results of a method Plan.
func Unwrap(p *Plan, err error) (*plan.Plan, error) {
	if err != nil {
		return nil, err
	}
	return Compiled(p), nil
}

// copyFields copies the exported fields that have the same name and type between two pointers to structs,
// including the fields of embedded structs.
func copyFields(dst, src any) {
	from, to := reflect.ValueOf(src).Elem(), reflect.ValueOf(dst).Elem()
	for _, field := range reflect.VisibleFields(to.Type()) {
		if v := from.FieldByName(field.Name); field.IsExported() && v.IsValid() && v.Type() == field.Type {
			to.FieldByIndex(field.Index).Set(v)
		}
	}
}

func describe[D, S any](src *S) (d *D) {
	if src != nil {
		d = new(D)
		copyFields(d, src)
	}
	return d
}

func describeAll[D, S any](list []*S) (all []*D) {
	for _, src := range list {
		all = append(all, describe[D](src))
	}
	return all
}

func describeExchanges(list []*plan.Exchange) []*Exchange {
	all := describeAll[Exchange](list)
	for i, e := range list {
		d := all[i]
		d.State, d.Output = describe[State](e.OwnState()), describe[State](e.OutputState())
		d.Index = describe[State](e.IndexState())
		d.Merge = e.Merger()
		d.compiled = e
		if lookup, is := e.Kind.(*plan.Lookup); is {
			d.InOrder, d.Reads = true, lookup.State
		}
	}
	return all
}

// edit returns the plan that runs p, and a function that makes p describe the changes to it.
func (p *Plan) edit() (compiled *plan.Plan, done func()) {
	compiled = Compiled(p)
	return compiled, func() { *p = *Of(compiled) }
}

// Sum is the hash of Text.
func (p *Plan) Sum() uint64 { return Compiled(p).Sum() }

// Define is plan.Plan.Define.
func (p *Plan) Define(schemas []state.Schema) Definition {
	return *describeDefinition(new(Compiled(p).Define(schemas)))
}

// Explain is plan.Plan.Explain.
func (p *Plan) Explain(shards int) plan.Explanation { return Compiled(p).Explain(shards) }

// NewLock is plan.Plan.NewLock.
func (p *Plan) NewLock() func(plan.Env) (txstate.Lock, error) { return Compiled(p).NewLock() }

// Written is plan.Plan.Written.
func (p *Plan) Written(name string) *state.Schema { return p.compiled.Written(name) }

// UnderInitialSemantics is plan.Plan.UnderInitialSemantics.
func (p *Plan) UnderInitialSemantics(store plan.Stored) (*Plan, error) {
	old, err := Compiled(p).UnderInitialSemantics(store)
	return Of(old), err
}

// Correct is plan.Plan.Correct.
func (p *Plan) Correct(c plan.Correction) {
	compiled, done := p.edit()
	defer done()
	compiled.Correct(c)
}

// SetStepPolicies is plan.Plan.SetStepPolicies.
func (p *Plan) SetStepPolicies(all plan.StepPolicies) {
	compiled, done := p.edit()
	defer done()
	compiled.SetStepPolicies(all)
}

// SetRejectedRetention is plan.Plan.SetRejectedRetention.
func (p *Plan) SetRejectedRetention(d time.Duration) {
	compiled, done := p.edit()
	defer done()
	compiled.SetRejectedRetention(d)
}

// SetJournal is plan.Plan.SetJournal.
func (p *Plan) SetJournal(in plan.JournalService, dir string) error {
	compiled, done := p.edit()
	defer done()
	return compiled.SetJournal(in, dir)
}

// SetCluster is plan.Plan.SetCluster.
func (p *Plan) SetCluster(s plan.ClusterSettings) error {
	compiled, done := p.edit()
	defer done()
	return compiled.SetCluster(s)
}

package yaml

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/vecop"
	"github.com/tridentd/tridentd/internal/plan"
)

// compile returns a new physical plan.
func (p *Pipeline) compile() (*plan.Plan, error) {
	pl, err := p.compileWith(nil)
	if err != nil {
		return nil, err
	}
	pl.Compiler = p.compileFor
	return pl, nil
}

// compileWith is compile for a store that has the named copies.
func (p *Pipeline) compileWith(copies []string) (*plan.Plan, error) {
	saves, err := p.planSavepoints()
	if err != nil {
		return nil, err
	}
	pl := vecop.Compile(stages.WithCopies(p.binder.optimized, copies), &p.binder.catalog)
	computed := p.computation.Describe(pl)
	if err := p.planDerivation(pl); err != nil {
		return nil, err
	}
	p.correctColumnNames(pl)
	pl.Name, pl.Batch, pl.Ledger, pl.Memory, pl.Savepoints = p.m.name, p.m.limits, p.m.ledger, p.m.memory, saves
	pl.Migration = p.m.migration
	pl.Text, pl.Definition, pl.Lines = p.text(computed), p.definition(computed), p.lines(computed)
	pl.Coordination, pl.Dead, pl.Report = p.planKeeper(), p.planDead(), p.binder.report
	if p.m.journal != nil {
		if err := pl.SetJournal(p.m.journal, p.m.dir); err != nil {
			return nil, err
		}
	}
	if err := p.planCluster(pl, computed.oneSlot); err != nil {
		return nil, err
	}
	if err := p.planOutside(pl); err != nil {
		return nil, err
	}
	for _, q := range pl.Queries {
		pl.Lines = append(pl.Lines, q.Lines...)
	}
	p.correctSchemas(pl)
	p.correctSinkValues(pl)
	p.planTransactions(pl)
	p.watchColumns(pl, computed.lostColumnRemedy)
	p.computation.Correct(pl)
	pl.SetStepPolicies(computed.policies)
	pl.SetRejectedRetention(p.m.rejected)
	return pl, nil
}

// compileFor is the pipeline's plan.Compiler. Choices that change the relational plan need the file to be read again.
func (p *Pipeline) compileFor(c plan.Choices) (*plan.Plan, error) {
	if len(c.NonRetracting)+len(c.Outdated)+len(c.Queries) == 0 {
		return p.compileWith(c.Copies)
	}
	kept := choices{Choices: c}
	for _, op := range p.binder.written.Operators {
		if s := op.Base().State; s != nil && s.TTL != nil && p.binder.b.Retracted(op) {
			kept.retractingTTLs = append(kept.retractingTTLs, s.Name)
		}
	}
	old, err := p.reparse(kept)
	if err != nil {
		return nil, err
	}
	return old.compileWith(c.Copies)
}

// planDerivation lets a migration compute states and copies from the stored states.
func (p *Pipeline) planDerivation(pl *plan.Plan) (err error) {
	pl.Deriver = vecop.Deriver{Logical: p.binder.optimized, Catalog: &p.binder.catalog, Functions: p.functions}
	if slices.ContainsFunc(pl.Copies, func(c plan.Copy) bool { return c.Needed == "" }) {
		if pl.Logical, err = p.binder.optimized.Marshal(); err != nil {
			return fmt.Errorf("encoding the plan for the store: %w", err)
		}
	}
	return nil
}

// fillCatalog attaches the connectors to the catalog.
func (p *Pipeline) fillCatalog() {
	c := &p.binder.catalog
	for _, s := range p.m.sources {
		c.Sources[s.name].Connector = p.wireSource(s)
	}
	for _, s := range p.m.statics {
		src := p.planSource(s.name, s.input, s.decode.kind)
		c.Tables[s.name].Connector = plan.Static{Name: s.name, Open: src.Open, Check: src.Check}
	}
	c.Sinks = p.planSinks()
}

package pipeline

import (
	"fmt"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/filecolumns"
	"github.com/tridentd/tridentd/internal/op/vecop"
	"github.com/tridentd/tridentd/internal/plan"
)

// Compile returns a new physical plan.
func (p *Pipeline) Compile() (*plan.Plan, error) {
	pl, err := p.compileWith(nil)
	if err != nil {
		return nil, err
	}
	pl.Compiler = p.compileFor
	mayAdopt := func(s *plan.Source) bool {
		return s.Received != nil && (s.Received.Table.Follows || len(s.Received.Table.Generated) > 0)
	}
	if pl.Following.Views != nil || pl.InSQL && slices.ContainsFunc(pl.Sources, mayAdopt) {
		pl.Following.Retype = p.retype
	}
	for _, s := range p.Decl.OmittedSinks {
		pl.Following.OmittedSinks = append(pl.Following.OmittedSinks, p.planSink(s.Name, s.Describe, s))
	}
	if c, ok := p.Computation.(Scripted); ok && pl.Cluster == nil {
		pl.Versions = p.versions(c)
	}
	return pl, nil
}

func (p *Pipeline) versions(c Scripted) plan.Versions {
	compile := func(script plan.Script) (*plan.Plan, error) {
		text, err := c.TextOf(script)
		if err != nil {
			return nil, err
		}
		other, err := p.parseOther(text)
		if err != nil {
			return nil, err
		}
		return other.Compile()
	}
	return plan.Versions{Script: sync.OnceValue(c.Script), Compile: compile}
}

// retype implements plan.Following.Retype. It parses the pipeline's original text again with the given import and
// column types, and compiles the result.
func (p *Pipeline) retype(imported *plan.Import, adopted []receiver.Adoption, keys plan.SinkKeys) (*plan.Plan, error) {
	retyped, err := p.reparse(Choices{Adopted: adopted, Import: imported, SinkKeys: keys})
	if err != nil {
		return nil, err
	}
	retyped.reparse = p.reparse
	return retyped.Compile()
}

// compileWith compiles the pipeline so that its operators keep the named copies of their input (see plan.Copy).
func (p *Pipeline) compileWith(copies []string) (*plan.Plan, error) {
	p.compiling.Lock()
	defer p.compiling.Unlock()
	saves, err := p.planSavepoints()
	if err != nil {
		return nil, err
	}
	pl := vecop.Compile(stages.WithCopies(p.Binder.Optimized, copies), &p.Binder.Catalog)
	computed := p.Computation.Describe(pl)
	if err := p.planFills(pl); err != nil {
		return nil, err
	}
	pl.Functions = p.functions
	d := p.Decl
	pl.Name = d.Name
	pl.Batch = d.Limits
	pl.Ledger = d.Ledger
	pl.Memory = d.Memory
	pl.Revision.Number = d.Revision
	pl.Savepoints, pl.Migration = saves, d.Migration
	pl.AutoMigration, pl.Declared = d.AutoMigration != nil && d.AutoMigration.Bool, d.Digests()
	pl.Text = p.text(computed)
	pl.Definition = p.definition(computed)
	pl.Lines = p.lines(computed)
	parts := len(pl.Lines)
	pl.Lines = append(pl.Lines, p.settingLines()...)
	pl.Coordination = p.planCoordination()
	pl.DeadLetters = p.planDead()
	p.Binder.reportSources()
	for _, r := range pl.Report.BatchDependent { // the physical plan knows where no order is possible
		p.Binder.DependsOnBatches(r.What, r.Says)
	}
	pl.Report = p.Binder.Report
	if d.Journal != nil {
		if err := pl.SetJournal(d.Journal, d.Dir); err != nil {
			return nil, err
		}
	}
	if err := p.planCluster(pl, computed.OneSlot); err != nil {
		return nil, err
	}
	if err := p.planExternalStates(pl); err != nil {
		return nil, err
	}
	for _, q := range pl.Queries {
		pl.Lines = append(pl.Lines, q.Lines...)
	}
	pl.SetOwnOutput(d.OwnOutput())
	pl.SinkTraits = p.sinkTraits()
	p.planTransactions(pl)
	p.watchColumns(pl, computed.LostColumnRemedy)
	filecolumns.Watch(pl)
	p.Computation.Correct(pl)
	pl.SetStepPolicies(computed.Policies)
	pl.SetRejectedRetention(d.Rejected)
	p.completeOutline(pl.Outline, slices.Clone(pl.Lines[parts:]))
	return pl, nil
}

// compileFor implements plan.Compiler. If the choices affect the relational plan, it parses the file's text again.
func (p *Pipeline) compileFor(c plan.Choices) (*plan.Plan, error) {
	if len(c.QueryPlans)+len(c.Separate)+len(c.KeptEmptyTexts)+len(c.KeptDefaults) == 0 && c.Joins.IsZero() {
		return p.compileWith(c.Copies)
	}
	kept := Choices{Choices: c, Adopted: p.Binder.Kept.Adopted, Import: p.Binder.Kept.Import}
	kept.SinkKeys = p.Binder.Kept.SinkKeys
	old, err := p.reparse(kept)
	if err != nil {
		return nil, err
	}
	return old.compileWith(c.Copies)
}

// planFills lets a migration compute states and copies from the stored states.
func (p *Pipeline) planFills(pl *plan.Plan) (err error) {
	planner := vecop.FillPlanner{
		Logical: p.Binder.Optimized, Stages: p.Binder.Stages, Catalog: &p.Binder.Catalog, Functions: p.functions,
		Earlier: new(vecop.EarlierPlan),
	}
	pl.FillPlanner = planner
	pl.RowFiller = planner
	if pl.InSQL || slices.ContainsFunc(pl.Copies, func(c plan.Copy) bool { return c.Needed == "" }) {
		if pl.Logical, err = p.Binder.Optimized.Marshal(); err != nil {
			return fmt.Errorf("encoding the plan for the store: %w", err)
		}
	}
	return nil
}

// fillCatalog attaches the connectors to the catalog.
func (p *Pipeline) fillCatalog() {
	c := &p.Binder.Catalog
	for _, s := range p.Decl.Sources {
		c.Sources[s.Name].Connector = p.wireSource(s)
	}
	for _, s := range p.Decl.Statics {
		src := p.planSource(s.Name, s.Input, s.Decode.Framing())
		c.Tables[s.Name].Connector = plan.Static{Name: s.Name, Open: src.Open, Check: src.Check}
	}
	c.Sinks = p.planSinks()
}

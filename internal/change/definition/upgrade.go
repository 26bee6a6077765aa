package definition

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
	"github.com/tridentd/tridentd/txstate"
)

// This file turns the findings of package upgrade into a change of the pipeline.

// Findings returns what an earlier release has computed differently in the store. The first call also brings the stored
// definition into today's form. In a cluster it can fail because the slots have the rows that it must read.
func (f *Facts) Findings(p *plan.Plan) ([]upgrade.Finding, error) {
	if f.isExamined || !f.hasRun() || f.shared().Upgraded >= txstate.CurrentSemantics {
		return f.findings, nil
	}
	p, err := f.Adapt(p)
	if err != nil {
		return nil, err
	}
	store := upgrade.Store{DB: f.db, Head: f.Head, Schemas: f.Schemas, Definition: new(f.Definition(Of(p))), Plan: p}
	store.DefinitionWith = f.definitionWith
	if store.Semantics, err = f.semantics(); err != nil {
		return nil, err
	}
	if f.findings, err = upgrade.Examine(f.ctx, &store); err != nil {
		return nil, err
	}
	if f.stored != nil {
		store.Definition.Roles = f.stored.Roles // their absence shows adoptionsOf which release has written the store
		f.stored = store.Definition
	}
	f.isExamined = true
	return f.findings, nil
}

// NeedsUpgrade reports whether the store must be migrated because of its Findings. One without a commit has no rows to
// correct.
func (f *Facts) NeedsUpgrade(p *plan.Plan) (bool, error) {
	findings, err := f.Findings(p)
	return len(findings) > 0 && f.Head.Txid > 0, err
}

// NeedsUpgradeError is the error for using results that a run would upgrade first.
func NeedsUpgradeError() error {
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		errors.New("the store has results of an earlier release that this one corrects, and it has not been upgraded yet"),
		phrase.Of("start the pipeline once, or %s", cmdline.Migrate.Run()))
}

// faultyQueries returns the cause for each query whose stored plan must be replaced. A plan contains the views that it
// reads, so that includes their readers.
func (c *Change) faultyQueries() map[string]string {
	faulty := map[string]string{}
	for _, found := range c.Findings {
		for _, name := range found.Queries {
			faulty[name] = found.Cause
		}
	}
	all := maps.Clone(faulty)
	for _, h := range c.Plan.QueryHistory {
		for _, view := range h.Views {
			if faulty[view] != "" && c.Was.Query(h.Name) != nil {
				all[h.Name] = faulty[view]
			}
		}
	}
	return all
}

// markOutdated sets c.Was.Outdated from the findings.
func (c *Change) markOutdated() {
	if len(c.Findings) == 0 {
		return
	}
	o := plan.Outdated{
		States: map[string]string{}, Sources: map[string]string{}, Queries: c.faultyQueries(), Retracting: map[string]bool{},
	}
	dependentsOf := c.Is.Dependents()
	mark := func(state, cause string) {
		for name := range dependentsOf(c.Was.Roles.Owner(state)) { // order: all get the same cause
			o.States[name] = cause
		}
	}
	for _, found := range c.Findings {
		for _, name := range found.Sources {
			o.Sources[name] = found.Cause
		}
		for _, name := range slices.Concat(found.States, c.statesOfSinks(found.Sinks), c.statesFedBy(found.Sources)) {
			mark(name, found.Cause)
		}
		o.Sinks = append(o.Sinks, found.Sinks...)
		o.KeepsCase = append(o.KeepsCase, found.KeepsCase...)
	}
	for _, query := range slices.Sorted(maps.Keys(o.Queries)) {
		for _, name := range c.statesOfFaulty(query) {
			mark(name, o.Queries[query])
		}
	}
	c.Was.Outdated = o
	c.markRetracting()
	if c.isRewritten() { // the user may have edited these queries
		clear(o.Queries)
	}
}

// statesOfSinks returns the states with the rows that some sinks have received.
func (c *Change) statesOfSinks(sinks []string) (states []string) {
	for _, s := range c.Was.States {
		id := c.Was.Roles[s.Schema.Name]
		if id.Role == plan.RoleSink && slices.Contains(sinks, id.Owner) {
			states = append(states, s.Schema.Name)
		}
	}
	return states
}

// statesFedBy returns the stored states that get the records of some sources.
func (c *Change) statesFedBy(sources []string) (states []string) {
	isAmong := func(w plan.Path) bool { return slices.Contains(sources, w.Source) }
	for _, s := range c.Was.States {
		if slices.ContainsFunc(s.Paths, isAmong) {
			states = append(states, s.Schema.Name)
		}
	}
	return states
}

// statesOfFaulty returns the state of a query with a faulty plan, and its operators. It leaves out those that a sound
// query shares with it, because the fault cannot be in them.
func (c *Change) statesOfFaulty(query string) (states []string) {
	faulty := c.faultyQueries()
	if own := stateOfQuery(&c.Is, query); own != nil {
		states = append(states, own.Schema.Name)
	}
	for _, operator := range operatorsOf(&c.Is, query) {
		isShared := slices.ContainsFunc(c.Was.Queries, func(q plan.QueryPlan) bool {
			return faulty[q.Name] == "" && slices.Contains(operatorsOf(&c.Is, q.Name), operator)
		})
		if c.Is.Roles.IsOperator(operator) && !isShared {
			states = append(states, operator)
		}
	}
	return states
}

// markRetracting sets plan.Outdated.Retracting.
func (c *Change) markRetracting() {
	operators := map[string]plan.FillOperator{}
	if c.Plan.RowFiller != nil {
		for _, x := range c.Plan.RowFiller.Operators() {
			operators[x.Name] = x
		}
	}
	updates := func(name string) bool {
		return operators[name].Results == plan.AllResults && !operators[name].ClosesWindows
	}
	for name := range c.Was.Outdated.States { // order: the states are independent
		storesInput := c.Is.Companion(name, plan.RoleGroups) != nil || c.Is.Companion(name, plan.RoleInputs) != nil
		is := c.Is.State(name)
		takesRetractions := is != nil && slices.Contains(is.Schema.Values, updating.Column)
		c.Was.Outdated.Retracting[name] = storesInput || takesRetractions || slices.ContainsFunc(operators[name].Rows, updates)
	}
}

// OutdatedStates names the outdated states that the pipeline has. Each follows those that it depends on.
func (c *Change) OutdatedStates() (states []string) {
	depth := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(c.Was.Outdated.States)) {
		isAdded := c.Was.State(name) == nil && !c.Is.Roles.IsOperator(name)
		if c.Is.State(name) != nil && !isAdded {
			states = append(states, name)
			depth[name] = len(c.Is.Lineage([]string{name}))
		}
	}
	slices.SortStableFunc(states, func(a, b string) int { return depth[a] - depth[b] })
	return states
}

// Misread lists the tables whose stored rows an upgrade can correct.
func (c *Change) Misread() (tables []*misread.Source) {
	for _, found := range c.Findings {
		tables = append(tables, found.Misread...)
	}
	return tables
}

// UpgradeSteps returns what the ledger entry of a migration lists for the findings.
func (c *Change) UpgradeSteps() (steps []plandiff.LedgerStep) {
	for _, found := range c.Findings {
		for _, name := range found.Names() {
			steps = append(steps, plandiff.LedgerStep{Action: plandiff.ActionCorrect, Correction: found.Step, Name: name})
		}
	}
	return steps
}

// awaitsOnlyUpgrade reports whether a view differs only because its stored plan has a fault, and has the same columns. Its
// stored rows can be read until the upgrade.
func (c *Change) awaitsOnlyUpgrade(view string) bool {
	was, is := c.Was.State(view), c.Is.State(view)
	return c.Was.Outdated.Queries[view] != "" && was != nil && is != nil && schemaText(was.Schema) == schemaText(is.Schema)
}

// isRewritten reports whether the statements of a file in SQL are known to differ from the stored ones.
func (c *Change) isRewritten() bool {
	return c.Was.Script != nil && !slices.Equal(c.Was.Script, c.Plan.Script())
}

// EditsQueries reports whether a file in SQL differs from the stored one in a way that the findings do not explain. A
// store without its statements cannot show an edit of a query whose plan has a fault.
func (c *Change) EditsQueries() bool {
	faulty := c.faultyQueries()
	isEdited := func(q plan.QueryPlan) bool { return faulty[q.Name] == "" && !c.Plan.HasQuery(q) }
	isAdded := func(q plan.QueryPlan) bool { return c.Was.Query(q.Name) == nil && !c.isPartOfFaulty(q.Name) }
	isMoved := func(was plan.QuerySink) bool {
		is := c.Is.Sink(was.Name)
		return is != nil && is.Destination != was.Destination
	}
	return c.isRewritten() || slices.ContainsFunc(c.Was.Queries, isEdited) || slices.ContainsFunc(c.Is.Queries, isAdded) ||
		slices.ContainsFunc(c.Was.Sinks, isMoved)
}

// isPartOfFaulty reports whether a query is stored for a view whose plan has a fault: see plan.Definition.Parts.
func (c *Change) isPartOfFaulty(query string) bool {
	return slices.Contains(plandiff.PartsOf(&c.Is, slices.Sorted(maps.Keys(c.faultyQueries()))), query)
}

// IsOnlyUpgrade reports whether the pipeline has the same sources, states and sinks as the stored one, and all its
// differences can come from the findings.
func (c *Change) IsOnlyUpgrade() bool {
	o := &c.Was.Outdated
	roles := c.Was.Roles.With(c.Is.Roles)
	isEdit := func(d plandiff.Difference) bool {
		if d.Kind != plandiff.State {
			return o.Sources[d.Name] == ""
		}
		isOldOperator := roles.IsOperator(d.Name) && c.Is.State(d.Name) == nil
		isAdded := c.Was.State(roles.Owner(d.Name)) == nil && !roles.IsOperator(d.Name)
		return isAdded || o.States[roles.Owner(d.Name)] == "" && !isOldOperator
	}
	addsOrRemoves := func(d plandiff.FlowDifference) bool { return d.Aspect != "changed" }
	return !c.EditsQueries() && !slices.ContainsFunc(plandiff.Compare(c.Was, c.Is), isEdit) &&
		!slices.ContainsFunc(plandiff.CompareFlows(c.Was, c.Is), addsOrRemoves)
}

// Finishes reports whether p may finish the batches that the plan with another hash has recorded. It may if both have the
// same definition, or if only an upgrade has changed that.
func Finishes(ctx context.Context, db Reader, p *plan.Plan, recording uint64) (bool, error) {
	f, err := Read(ctx, db)
	if err != nil {
		return false, err
	}
	if f.stored, err = f.definitionWith(recording); err != nil || f.stored == nil || p.Definition == nil {
		return false, err
	}
	c, err := f.ChangeTo(p)
	if err != nil {
		return false, err
	}
	if len(c.Findings) > 0 {
		return c.IsOnlyUpgrade(), nil
	}
	return Defines(PlanFor(0, *f.stored).Definition, p), nil
}

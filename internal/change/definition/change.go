package definition

import (
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/state"
)

// Change is a pipeline together with the definition that its store has.
type Change struct {
	Plan    *plan.Plan
	Was, Is plan.Definition
	Stored  []state.Schema // the schemas of the store's states
	Trimmed bool           // the ledger no longer begins at txid 1
	// HasCommitted is false for a store without a ledger entry, which any pipeline can continue.
	HasCommitted bool
	// Findings has what an earlier release has computed differently. Was.Outdated names all that is affected.
	Findings []upgrade.Finding
	// Survey is nil if the sources cannot be contacted. Their input is then assumed to be complete.
	Survey Survey

	history        history
	keptEmptyTexts []string // see plan.Choices.KeptEmptyTexts
}

// ChangeTo returns the change from the store's pipeline to p.
func (f *Facts) ChangeTo(p *plan.Plan) (*Change, error) {
	findings, err := f.Findings(p)
	if err != nil {
		return nil, err
	}
	c := &Change{Plan: p, Is: Of(p), Stored: f.Schemas, Trimmed: f.First > 1, HasCommitted: f.Last > 0, Findings: findings}
	c.Was = f.Definition(c.Is)
	c.addEmptySlides()
	c.markOutdated()
	if err := c.readHistory(f); err != nil {
		return nil, err
	}
	if f.hasRun() && !c.Was.IsInferred {
		c.keptEmptyTexts = upgrade.KeptEmptyTexts(&c.Was, p, c.history.read)
	}
	c.addReturningSources()
	if !p.InSQL {
		return c, c.restoreRecordedTypes(f)
	}
	c.invalidateReplanned()
	c.noteReturningViews(&f.Head)
	c.Is = c.withSuccessors(c.Is)
	c.restoreLogical()
	return c, nil
}

// addEmptySlides adds to c.Was the states with plan.RoleSlides of the aggregates that begin to hide their open windows.
// Such a state continues its owner's rows. If it counted as new, a fill would add the same records again.
func (c *Change) addEmptySlides() {
	for _, is := range c.Is.States {
		name := is.Schema.Name
		id := c.Is.Roles[name]
		if id.Role != plan.RoleSlides || c.Was.State(name) != nil || c.Was.State(id.Owner) == nil {
			continue
		}
		was := *c.Was.State(id.Owner)
		was.Schema = is.Schema
		was.Cells = nil
		c.Was.States = append(c.Was.States, was)
		sorting.Sort(c.Was.States, func(a, b plan.StateDefinition) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
		c.Was.Roles = c.Was.Roles.With(plan.Roles{name: id})
	}
}

// addReturningSources adds to c.Was the sources that an earlier change removed and that now resume from their
// stored positions. Otherwise a state of such a source would begin empty, and lack the rows before those positions.
func (c *Change) addReturningSources() {
	for _, s := range c.Plan.Sources {
		if s.Received == nil && c.history.read[s.ID] && sourceIn(&c.Was, s.ID).Name == "" {
			c.Was.Sources = append(c.Was.Sources, sourceIn(&c.Is, s.ID))
		}
	}
}

// Unmigrated returns the change that a start of p makes to the store without a migration, and its resolution, in which
// differences may be open. Both are nil if the store has no commit.
func (f *Facts) Unmigrated(p *plan.Plan) (*Change, *plandiff.Resolution, error) {
	if f.Head.Txid == 0 {
		return nil, nil, nil
	}
	p, err := f.Adapt(p)
	if err != nil {
		return nil, nil, err
	}
	if p, err = f.PlanToRun(p, hclog.NewNullLogger()); err != nil {
		return nil, nil, err
	}
	c, err := f.ChangeTo(p)
	if err != nil {
		return nil, nil, err
	}
	if err := c.CheckShadowedColumns(hclog.NewNullLogger()); err != nil {
		return nil, nil, err
	}
	r, err := c.resolveAlone(f)
	return c, r, err
}

// resolveAlone resolves the differences as a start does, without any decisions.
func (c *Change) resolveAlone(f *Facts) (*plandiff.Resolution, error) {
	if f.stored == nil && c.beginsAtImport() {
		return &plandiff.Resolution{}, nil
	}
	r, err := plandiff.Resolve(c.Was, c.Is, c.Stored, plandiff.Decisions{})
	if err != nil || len(r.Open) > 0 {
		return r, err
	}
	if err := c.checkFailures(f, r); err != nil {
		return nil, err
	}
	return r, checkCopies(c.Plan, &c.Was, c.Stored)
}

// beginsAtImport reports whether a store without a definition can take a pipeline in SQL as it is. Every run of SQL
// stores its definition, so such a store has only imported offsets and rows, and no view has missed any input.
func (c *Change) beginsAtImport() bool {
	differs := func(imported state.Schema) bool {
		is := c.Is.State(imported.Name)
		return is == nil || schemaText(is.Schema) != schemaText(imported)
	}
	return c.Plan.InSQL && !slices.ContainsFunc(c.Stored, differs)
}

// WithAbsentCopies returns the schemas of the store's states, and the schemas of the input copies (plan.Copy) that the
// store does not keep. A decision about an operator then covers its copy, whether or not the copy exists.
func (c *Change) WithAbsentCopies() []state.Schema {
	all, holds := slices.Clone(c.Stored), Holds(c.Stored)
	for _, s := range c.Was.States {
		name := s.Schema.Name
		if _, optional := c.Was.Producers[name]; optional && !holds(name) && holds(c.Was.Roles.Owner(name)) {
			all = append(all, s.Schema)
		}
	}
	return all
}

// Refusal returns the error for a change that needs further decisions. Package decide replaces its remedy with them.
func (c *Change) Refusal(cause error) *batch.Error {
	advice := phrase.Of("undo the change, or list your choices %s", cmdline.Migrate.With(cmdline.DryRun).By())
	e := phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open", cause, remedy.OrStartOver(advice))
	e.Pipeline = c.Plan.Name
	return e
}

// storedDecisions returns the text by which a store recognizes a migration that it has applied: its flags, each after a
// space. The text must not change.
func storedDecisions(m *plan.Migration) string {
	var b strings.Builder
	for _, flag := range changeplan.FlagsOf(m) {
		b.WriteString(" " + flag.String())
	}
	for _, name := range convertedStates(m) {
		b.WriteString(" convert " + name)
	}
	return b.String()
}

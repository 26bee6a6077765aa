package definition

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/changeplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/state"
)

const incompatible = "the pipeline has changed, and its stored state is incompatible:"

// Change is a pipeline together with the definition that its store has.
type Change struct {
	Plan    *plan.Plan
	Was, Is plan.Definition
	Stored  []state.Schema // the schemas of the store's states
	Trimmed bool           // the ledger no longer begins at txid 1
	// HasCommitted is false for a store without a ledger entry, which any pipeline can continue.
	HasCommitted bool
	// Misread lists the sources that are outdated by plan.ColumnTypes.
	Misread []*plan.Misread
	// Survey is nil if the sources cannot be contacted. Their input is then assumed to be complete.
	Survey Survey

	history     history
	hasRecorded bool // a batch is recorded but not committed; it is set only in SQL
	continues   bool // no migration follows, so an inherited plan.OutlivedPlan cannot be replaced
}

// ChangeOf reads what a store holds about the pipeline that wrote it.
func ChangeOf(ctx context.Context, db Reader, p *plan.Plan) (c *Change, err error) {
	first, last := db.Ledger()
	c = &Change{Plan: p, Is: Of(p), Trimmed: first > 1, HasCommitted: last > 0}
	if c.Was, c.Stored, err = Stored(ctx, db, c.Is); err != nil {
		return c, err
	}
	if err := c.complete(ctx, db); err != nil {
		return c, err
	}
	head, err := db.Store().Load(ctx)
	if err != nil {
		return c, err
	}
	if err := c.readHistory(ctx, db, &head); err != nil {
		return c, err
	}
	if !p.InSQL {
		return c, c.restoreRecordedTypes(ctx, db)
	}
	c.addReturningSources()
	c.hasRecorded = len(head.Recorded) > 0
	c.invalidateReplanned()
	c.noteReturningViews(&head)
	c.Is = c.withSuccessors(c.Is)
	c.restoreLogical()
	return c, nil
}

// addReturningSources adds to c.Was the SQL sources that an earlier change removed and that now resume from their
// stored positions. Otherwise a view of such a source would begin empty, and lack the rows before those positions.
func (c *Change) addReturningSources() {
	for _, s := range c.Plan.Sources {
		if s.Received == nil && c.history.read[s.ID] && sourceIn(&c.Was, s.ID).Name == "" {
			c.Was.Sources = append(c.Was.Sources, sourceIn(&c.Is, s.ID))
		}
	}
}

// Unmigrated returns the change that a start of p makes to a store without a migration, and its resolution, in which
// differences may be open. Both are nil if the store has no commit. It writes nothing.
func Unmigrated(ctx context.Context, db Reader, p *plan.Plan) (*Change, *plandiff.Resolution, error) {
	head, err := db.Store().Load(ctx)
	if err != nil || head.Txid == 0 {
		return nil, nil, err
	}
	if p, err = TypesOn(ctx, db, p); err != nil {
		return nil, nil, err
	}
	if err := CheckQueries(ctx, db, p); err != nil {
		return nil, nil, err
	}
	if p, err = PlanOn(ctx, db, p, hclog.NewNullLogger()); err != nil {
		return nil, nil, err
	}
	c, err := ChangeOf(ctx, db, p)
	if err != nil {
		return nil, nil, err
	}
	if err := c.CheckShadowedColumns(hclog.NewNullLogger()); err != nil {
		return nil, nil, err
	}
	r, err := c.resolveAlone(ctx, db)
	return c, r, err
}

// Differs reports whether p computes different results from the pipeline that last committed to the store. It returns
// false if nothing has committed.
func Differs(ctx context.Context, db Reader, p *plan.Plan) (bool, error) {
	have, known, err := storedPlan(ctx, db)
	if _, last := db.Ledger(); err != nil || !known || last == 0 {
		return false, err
	}
	continuing, err := Continuing(ctx, db, p, hclog.NewNullLogger())
	return err == nil && continuing.Sum() != have.Sum, err
}

// Pending reports whether p declares a migration that the store has not applied. A store that no pipeline has
// committed to needs none, and Adopt records it as applied. Pending refuses a migration that has been applied with other
// decisions, because ignoring the new ones could leave a state incomplete.
func Pending(ctx context.Context, db Reader, p *plan.Plan) (bool, error) {
	if p.Migration == nil {
		return false, nil
	}
	applied, known, err := Migrations(ctx, db)
	if err != nil || !known {
		return false, err
	}
	decisions, done := applied[p.Migration.Name]
	if done && decisions != storedDecisions(p.Migration) {
		return false, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the migration %s has been edited since it was applied as%s", p.Migration.Name, decisions),
			"give it a new name, and keep only the decisions that are new; or undo the edit")
	}
	return !done, nil
}

// Migrations returns plan.History.Migrations of a store. known is false if no pipeline has committed to it.
func Migrations(ctx context.Context, db Reader) (applied map[string]string, known bool, err error) {
	have, known, err := storedPlan(ctx, db)
	if _, last := db.Ledger(); err != nil || !known || last == 0 {
		return nil, false, err
	}
	was, err := decodeShared(have.Definition)
	if err != nil {
		return nil, false, undecodable(have.Sum, err)
	}
	return maps.Clone(was.Migrations), true, nil
}

// resolveAlone resolves the differences as a start does, without any decisions.
func (c *Change) resolveAlone(ctx context.Context, db Reader) (*plandiff.Resolution, error) {
	if _, known, err := storedPlan(ctx, db); err != nil || !known && c.beginsAtImport() {
		return &plandiff.Resolution{}, err
	}
	r, err := plandiff.Resolve(c.Was, c.Is, c.Stored, plandiff.Decisions{})
	if err != nil || len(r.Open) > 0 {
		return r, err
	}
	if err := c.checkFailures(ctx, db, r); err != nil {
		return nil, err
	}
	return r, checkCopies(c.Plan, &c.Was, c.Stored)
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

// Wording returns the plandiff.Wording that describes the change to users.
func (c *Change) Wording() plandiff.Wording { return plandiff.Wording{Was: &c.Was, Is: &c.Is} }

// Incompatible returns the error for some open differences.
func (c *Change) Incompatible(open []plandiff.Difference) *batch.Error {
	lines := []string{incompatible}
	for _, d := range c.Wording().Differences(open) {
		lines = append(lines, d.String())
	}
	return c.Refusal(errors.New(strings.Join(lines, "\n  ")))
}

// Refusal returns the error for a change that needs further decisions. Package migrate replaces its remedy with them.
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

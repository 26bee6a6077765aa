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
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

const incompatible = "the pipeline has changed, and its stored state is incompatible:"

// Change is a pipeline together with the definition that its store has.
type Change struct {
	Plan    *plan.Plan
	Was, Is plan.Definition
	Stored  []state.Schema // the schemas of the store's states
	Trimmed bool           // the ledger no longer begins at txid 1, or its input is gone
	// HasCommitted is false for a store without a ledger entry, which any pipeline can continue.
	HasCommitted bool
	// Misread lists the sources that are outdated by plan.ColumnTypes.
	Misread []*plan.Misread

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
	if !p.InSQL {
		return c, c.restoreRecordedTypes(ctx, db)
	}
	head, err := db.Store().Load(ctx)
	if err != nil {
		return c, err
	}
	c.addReturningSources(head.Positions)
	c.hasRecorded = len(head.Recorded) > 0
	c.invalidateReplanned()
	return c, nil
}

// addReturningSources adds to c.Was the SQL sources that an earlier change removed and that now resume from their
// stored positions. Otherwise a view of such a source would begin empty, and lack the rows before those positions.
func (c *Change) addReturningSources(positions []txstate.SavedPosition) {
	read := map[string]bool{}
	for _, at := range positions {
		if at.Topic != "" && at.Txid > 0 {
			read[at.Source] = true
		}
	}
	for _, s := range c.Plan.Sources {
		if s.Received == nil && read[s.ID] && sourceIn(&c.Was, s.ID).Name == "" {
			c.Was.Sources = append(c.Was.Sources, sourceIn(&c.Is, s.ID))
		}
	}
}

// Check returns the error with which a run of p would refuse the store, unless a migration comes first. It writes nothing.
func Check(ctx context.Context, db Reader, p *plan.Plan) error {
	head, err := db.Store().Load(ctx)
	if err != nil || head.Txid == 0 {
		return err
	}
	if p, err = TypesOn(ctx, db, p); err != nil {
		return err
	}
	if err := CheckQueries(ctx, db, p); err != nil {
		return err
	}
	continuing, err := PlanOn(ctx, db, p, hclog.NewNullLogger())
	if err != nil {
		return err
	}
	c, err := ChangeOf(ctx, db, continuing)
	if err != nil {
		return err
	}
	if p, err = KeepingOutdatedSinks(ctx, db, p, nil, false); err != nil {
		return err
	}
	if c.Plan, err = c.migrationTarget(p); err != nil { // the remedy is a migration
		return err
	}
	_, err = c.resolveAlone(ctx, db, continuing)
	return err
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

// Migrations returns plan.Definition.Migrations of a store. known is false if no pipeline has committed to it.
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

// Applied returns the migrations that the store has applied, plus the one that the pipeline declares.
func (c *Change) Applied() map[string]string {
	applied := map[string]string{}
	maps.Copy(applied, c.Was.Migrations)
	if m := c.Plan.Migration; m != nil {
		applied[m.Name] = storedDecisions(m)
	}
	return applied
}

// resolveAlone resolves the differences as a start of p does, without any decisions. It returns an error if they need a
// migration. c.Is must be the definition of p.
func (c *Change) resolveAlone(ctx context.Context, db Reader, p *plan.Plan) (*plandiff.Resolution, error) {
	r, err := plandiff.Resolve(c.Was, c.Is, c.Stored, plandiff.Decisions{})
	if err != nil {
		return nil, err
	}
	if len(r.Open) > 0 {
		return nil, c.Refusal(r.Open, plandiff.Decisions{})
	}
	if err := c.checkFailures(ctx, db, r); err != nil {
		return nil, err
	}
	return r, checkCopies(p, &c.Was, c.Stored)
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

// FilledFromStored returns the states to fill, if they can be computed from states that the migration leaves as they are. It
// returns nil if the recorded batches must be run instead.
func FilledFromStored(p *plan.Plan, r *plandiff.Resolution) []string {
	if !canFillFromStored(p, r) {
		return nil
	}
	available := func(name string) bool { return r.Keeps(name) || r.Unread(name) }
	// An operator that only a new stream feeds cannot be computed from states, but it has no rows yet.
	for _, states := range [][]string{r.Filled, slices.DeleteFunc(slices.Clone(r.Filled), r.Unread)} {
		if canFill(p, states, available) {
			return states
		}
	}
	return nil
}

// canFillFromStored reports whether the stored states keep their names, their layouts and their event times.
func canFillFromStored(p *plan.Plan, r *plandiff.Resolution) bool {
	moves := func(s plandiff.Step) bool {
		return s.Action == plandiff.ActionRename || s.Difference != nil && s.Difference.Order != nil
	}
	return p.FillPlanner != nil && len(r.Retimed) == 0 && !slices.ContainsFunc(r.Steps, moves)
}

// canFill reports whether some states can be computed from others that are available.
func canFill(p *plan.Plan, states []string, available func(name string) bool) bool {
	inputs, ok := p.FillPlanner.Needs(states)
	return ok && !slices.ContainsFunc(inputs, func(name string) bool { return !available(name) })
}

// NeedsInput reports whether a migration has to read the sources again.
func (c *Change) NeedsInput(r *plandiff.Resolution) bool {
	return len(r.Filled) > 0 && FilledFromStored(c.Plan, r) == nil && c.TableCorrection(r) == nil
}

// Wording returns the plandiff.Wording that describes the change to users.
func (c *Change) Wording() plandiff.Wording { return plandiff.Wording{Was: &c.Was, Is: &c.Is} }

// Refusal returns the error for the differences that the given decisions leave open. Its remedy is one command that
// settles them all.
func (c *Change) Refusal(open []plandiff.Difference, given plandiff.Decisions) error {
	lines := []string{incompatible}
	for _, d := range c.Wording().Differences(open) {
		lines = append(lines, d.String())
	}
	return c.refuse(errors.New(strings.Join(lines, "\n  ")), given)
}

// Unreplayable returns the error for decisions that need the whole ledger and its input. why says what is missing.
func (c *Change) Unreplayable(why string, given plandiff.Decisions) error {
	c.Trimmed = true
	return c.refuse(errors.New("the migration reruns the ledger, but "+why), given)
}

// suggest adds to the given decisions those that settle the change, and reports whether the migration then reads the
// sources again. ok is false if no decisions settle it.
func (c *Change) suggest(given plandiff.Decisions) (_ plandiff.Decisions, needsInput, ok bool) {
	is, stored := Of(c.Plan), c.WithAbsentCopies()
	d := plandiff.Suggest(c.Was, is, stored, given)
	r, err := plandiff.Resolve(c.Was, is, stored, d)
	if err != nil || len(r.Open) > 0 {
		return d, false, false
	}
	needsInput = c.NeedsInput(r)
	if needsInput && c.Trimmed && !d.FromInput {
		d.FromInput = true
		if len(is.Replicas) > 0 { // the replicated tables are then copied again, which affects all their readers
			d = plandiff.Suggest(c.Was, is, stored, d)
		}
	}
	return d, needsInput, true
}

// storedDecisions returns the text by which a store recognizes a migration that it has applied: its flags, each after a
// space. The text must not change.
func storedDecisions(m *plan.Migration) string {
	var b strings.Builder
	for _, flag := range flagsOf(m) {
		b.WriteString(" " + flag.String())
	}
	for _, name := range convertedStates(m) {
		b.WriteString(" convert " + name)
	}
	return b.String()
}

// Package decide makes the decision about a change of a pipeline. A start, a takeover, a reload, the command migrate,
// its dry run and enginetest.Deployable all act on the result of [Change]. Package migrate carries it out.
//
// A decision is a function of the pipeline, the [Facts] about its store and sources, and the user's [Request]. This
// package writes nothing, and only the methods of Facts read anything. It has four steps:
//
//  1. Package definition finds the stored plans that stay, and what an upgrade makes outdated.
//  2. Package plandiff finds which stored rows fit the new pipeline, and package fillplan where the others come from.
//     That is the draft.
//  3. Package changeplan says what the draft keeps and loses.
//  4. If a difference is open, or no decision allows a loss, the change is refused. Each offer of that refusal is the
//     decision about another request.
package decide

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
)

// Decision says what a change does to a store, or why it is refused.
type Decision struct {
	*plandiff.Resolution
	Change *definition.Change
	// Request includes the decisions of the pipeline's migration, if Declared says that the store has not applied it.
	Request  Request
	Declared bool
	// Fill says where the filled states get their rows.
	Fill *fillplan.Plan
	// Plan describes all that to users, with its losses.
	Plan *changeplan.Plan
	// Warnings lists effects that the user may not have intended, such as what is left outside the store.
	Warnings []string
	// Refusal is nil if the change can be applied. Otherwise Offers lists the ways to settle it.
	Refusal *batch.Error
	Offers  []changeplan.Offer

	Copies CopyEdits
	// EarlyTables is replay.Scope.Early.
	EarlyTables []string
	// Suspended names the sources whose tables are suspended.
	Suspended []string
	// Incomplete is plan.History.IncompleteViews after the change.
	Incomplete []string
	// Given has the output that each sink has received. It is indexed like plan.Plan.Sinks.
	Given []compute.Given
	// Marks lists the progress values that each destination may have, because rows can wait for a paced sink.
	Marks []outbox.Marks
	// SinkHistories is plan.History.SinkHistories after the change.
	SinkHistories map[string]plan.SinkHistory

	decisions plandiff.Decisions // those of Request
	// fetched names the tables that earlier fills have copied. It is set only if the recorded batches are rerun.
	fetched []string
	// missing has the decisions that would end a refusal which no difference or loss explains.
	missing plan.Migration
	// completion is the draft with the automatic changes, if those would settle the open differences but need input.
	completion *Decision
}

// Change decides the change from the store's pipeline to p. An error means that the request is invalid, or that a fact
// could not be read.
func Change(f *Facts, p *plan.Plan, q Request) (*Decision, error) {
	d, err := q.decide(f, p)
	if err == nil && d.refusedFinding() == nil { // that has a remedy of its own
		d.advise(f, p)
	}
	return d, err
}

// decide is Change without the offers.
func (q Request) decide(f *Facts, p *plan.Plan) (*Decision, error) {
	if err := f.CheckRevision(p); err != nil {
		return nil, err
	}
	p, err := f.Adapt(p)
	if err != nil {
		return nil, err
	}
	if q.declared, err = f.Pending(p); err != nil {
		return nil, err
	}
	upgrades, err := f.NeedsUpgrade(p)
	if err != nil {
		return nil, err
	}
	if upgrades {
		q.Automatic = true // a query that gets a new plan needs other operators
		return q.decideUpgrade(f, p)
	}
	return q.settled(f, p)
}

// settled drafts and settles a request for which q.declared is set. p has the store's types.
func (q Request) settled(f *Facts, p *plan.Plan) (d *Decision, err error) {
	mayComplete := q.Automatic || q.declared
	q.Automatic = q.Automatic && p.InSQL && !q.Decides()
	if q.declared {
		q = q.With(p.Migration)
	}
	switch {
	case !q.declared && (q.Automatic || q.Reloading):
		d, err = q.draftContinuing(f, p)
	case q.Automatic:
		d, err = q.draftWithImplied(f, p)
	default:
		if d, err = q.draftDecided(f, p); err == nil && mayComplete {
			d = q.completed(f, d)
		}
	}
	if err != nil {
		return nil, err
	}
	return d, d.settle(f)
}

// settle turns a draft into a decision: it gets its plan, its warnings and any refusal.
func (d *Decision) settle(f *Facts) (err error) {
	p := d.Change.Plan
	if d.Warnings, err = f.slotWarnings(p); err != nil {
		return err
	}
	if d.Suspended, err = f.suspendedSources(p); err != nil {
		return err
	}
	if err := d.followSinks(f); err != nil {
		return err
	}
	d.describeFills()
	if err := d.assess(f); err != nil {
		return err
	}
	d.warnOfMeanings()
	if refusal := d.refusedFinding(); refusal != nil {
		d.Refusal = refusal
		return nil
	}
	if len(d.Open) > 0 {
		return nil
	}
	unfit, err := d.checkKeptStates(f)
	if err != nil {
		return err
	}
	d.Refusal = cmp.Or(unfit, d.checkLookups(), d.Refusal, d.resendRecopied())
	if d.Refusal == nil && !d.Request.describing {
		err = d.checkArrivals(f)
	}
	if err != nil || d.Refusal != nil {
		return err
	}
	return d.complete(f)
}

// complete adds what the migration needs besides its plan. Nothing must have refused the change so far.
func (d *Decision) complete(f *Facts) (err error) {
	c := d.Change
	d.warnOfDiscards()
	if d.Fill.NeedsInput() && !d.Request.describing {
		deletions, err := f.deletions(d)
		if err != nil {
			return err
		}
		d.warnOfDeletedKeys(deletions)
	}
	d.resendFilled()
	d.describeSinks()
	if err := c.MigrateFailures(f.Facts, d.Resolution, d.decisions); err != nil {
		return err
	}
	if d.Incomplete, err = c.IncompleteViews(f.Facts, d.Stays); err != nil {
		return err
	}
	imported, err := f.beginsWithImport()
	if err != nil {
		return err
	}
	d.Copies, d.Refusal = copyPlanner{d, definition.Holds(c.Stored), imported}.edits()
	return nil
}

// HasNewFailures reports whether rows have begun to fail since the decision, and the change would forget them.
func (d *Decision) HasNewFailures(now *Facts) bool {
	return d.Change.MigrateFailures(now.Facts, new(*d.Resolution), d.decisions) != nil
}

// PlanFillAgain updates Fill after states have been added to Filled. It assumes that their input is complete.
func (d *Decision) PlanFillAgain() { d.Fill = d.Change.DraftFills(d.Resolution, d.decisions) }

// Corrects reports whether a table is corrected from its stored rows.
func (d *Decision) Corrects(table string) bool { return d.Fill.Way(table) == fillplan.Corrected }

// CorrectedTables lists the tables for which Corrects is true.
func (d *Decision) CorrectedTables() []*misread.Source {
	return slices.DeleteFunc(d.Change.Misread(), func(t *misread.Source) bool { return !d.Corrects(t.Name) })
}

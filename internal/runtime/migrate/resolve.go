package migrate

import (
	"cmp"
	"context"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/changeplan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file decides what a migration has to do, from the stored pipeline, the new one and the options.

// resolution is the result of applying the decisions to a change of the pipeline.
type resolution struct {
	*plandiff.Resolution
	change    *definition.Change
	declared  bool    // the pipeline declares a migration that the store has not applied
	options   Options // includes the decisions of that migration
	decisions plandiff.Decisions
	copies    copyEdits
	fills     *fillplan.Plan
	warnings  []string // see Result.Warnings

	plan *changeplan.Plan
	// refusal is nil if the change can be applied. Otherwise advise sets offers.
	refusal *batch.Error
	offers  []changeplan.Offer
	// needsAccept says that the decision accept would end the refusal, although no difference or loss shows that.
	needsAccept bool
	// requested is set in the resolution of an offer, and has its decisions.
	requested plan.Migration

	// earlyTables is replay.Scope.Early.
	earlyTables []string
	// suspended names the sources whose tables are suspended.
	suspended []string
	// incomplete is plan.History.IncompleteViews after the change.
	incomplete []string

	given     []compute.Given             // indexed like Plan.Sinks
	histories map[string]plan.SinkHistory // the history of each sink after the change
	// fetched names the tables that earlier fills have copied. It is set only if the recorded batches are rerun.
	fetched []string
	// copied has the tables that the fill copies from a database. loaded says that no batch needs to load them afterwards.
	copied []*plan.Received
	loaded bool
	// outdated names the copied sources whose stored rows may differ from the copy. All their readers are filled.
	outdated []string
}

// announce returns the result of a migration that has written nothing yet.
func (t *Target) announce(r *resolution) Result {
	if r.declared {
		t.notef("the pipeline declares the migration %s, which the store has not applied yet", t.Plan.Migration.Name)
	}
	result := r.result()
	result.Dir = t.Dir
	return result
}

// result reports a resolution. Every route by which a pipeline changes shows this to the user.
func (r *resolution) result() Result {
	result := Result{
		Plan: r.plan, Offers: r.offers, Steps: r.Steps, Open: r.Open, Changes: r.plan.Changes(), Warnings: r.warnings,
	}
	if r.refusal != nil {
		result.refusal = r.refusal
	}
	return result
}

// decide is resolve, with the offers for a change that is refused.
func (o Options) decide(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*resolution, error) {
	r, err := o.resolve(ctx, p, db)
	if err == nil {
		r.advise(ctx, p, db)
	}
	return r, err
}

// resolve applies the decisions to the differences between pl and the pipeline that wrote db.
func (o Options) resolve(ctx context.Context, pl *plan.Plan, db *pebblestate.DB) (*resolution, error) {
	if err := definition.CheckRevision(ctx, db, pl); err != nil {
		return nil, err
	}
	if o.surveyor == nil {
		o.surveyor = new(surveyor)
	}
	pl, err := definition.TypesOn(ctx, db, pl)
	if err != nil {
		return nil, err
	}
	if err := definition.CheckQueries(ctx, db, pl); err != nil {
		return nil, err
	}
	declared, err := definition.Pending(ctx, db, pl)
	if err != nil {
		return nil, err
	}
	mayComplete := o.Automatic || declared
	o.Automatic = o.Automatic && pl.InSQL && !o.Decides()
	if !declared && (o.Automatic || o.reloading) { // like a start, it applies no correction
		if pl, err = definition.Continuing(ctx, db, pl, hclog.NewNullLogger()); err != nil {
			return nil, err
		}
		if pl, err = definition.Healed(ctx, db, pl); err != nil {
			return nil, err
		}
		return o.resolveFor(ctx, pl, db)
	}
	decided := o
	decided.Automatic = false
	r, err := decided.resolveDecided(ctx, pl, db, declared)
	switch {
	case err != nil:
		return nil, err
	case o.Automatic:
		return o.resolveAutomatically(ctx, r, db)
	case mayComplete:
		return o.completed(ctx, r, db), nil
	}
	return r, nil
}

// resolveAutomatically adds the automatic changes to the declared decisions, whose resolution is r. A declared accept
// does not prevent a fill that loses nothing. Files that were written for release 8657f48b and earlier rely on that.
func (o Options) resolveAutomatically(ctx context.Context, r *resolution, db *pebblestate.DB) (*resolution, error) {
	o.suffices = len(r.Open) == 0
	if r.decisions.Accept && len(r.change.Is.Successors) > 0 && !o.describing {
		filling := o
		filling.fillsQueries = true
		filled, err := filling.resolveFor(ctx, r.change.Plan, db)
		if err == nil && filled.refusal == nil && len(filled.plan.Losses) == 0 {
			return filled, nil
		}
	}
	return o.resolveFor(ctx, r.change.Plan, db)
}

// completed adds the automatic changes to decisions that keep the rows of streams, if that settles the change without any
// input. Otherwise it returns r, whose refusal says what is missing.
func (o Options) completed(ctx context.Context, r *resolution, db *pebblestate.DB) *resolution {
	d := r.decisions
	keepsRows := d.Accept || len(d.Rename)+len(d.Sources)+len(d.StartEmpty) > 0
	if len(r.Open) == 0 || !keepsRows || len(r.change.Is.Successors) == 0 {
		return r
	}
	o.Automatic = true
	whole, err := o.resolveFor(ctx, r.change.Plan, db)
	if err != nil || len(whole.Open) > 0 || whole.fills.NeedsInput() {
		return r
	}
	return whole
}

// resolveDecided resolves a change with the user's own decisions. It first chooses the corrections that they apply.
func (o Options) resolveDecided(ctx context.Context, p *plan.Plan, db *pebblestate.DB, declared bool) (*resolution, error) {
	asked := o
	if declared {
		asked = o.With(p.Migration)
	}
	named := definition.Named{Rebuild: asked.Rebuild, All: asked.RebuildAll}
	named.Resolve = func(p *plan.Plan) (*plandiff.Resolution, error) {
		r, err := o.draft(ctx, p, db)
		if err != nil {
			return nil, err
		}
		return r.Resolution, nil
	}
	p, err := definition.KeepingUnnamed(ctx, db, p, named)
	if err != nil {
		return nil, err
	}
	r, err := o.draft(ctx, p, db)
	if err != nil {
		return nil, err
	}
	if more := r.change.RebuiltWithTombstones(r.fills.Replayed); more != nil && !asked.RebuildAll {
		o = o.With(&plan.Migration{Rebuild: more})
		if r, err = o.draft(ctx, p, db); err != nil {
			return nil, err
		}
	}
	p, err = definition.KeepingUnfilled(ctx, db, &definition.Draft{
		Change: r.change, Resolution: r.Resolution, Replayed: r.fills.Replayed, OldSources: r.oldSourceNames(),
	})
	if err != nil {
		return nil, err
	}
	if p != r.change.Plan {
		return o.resolveFor(ctx, p, db)
	}
	return r, r.settle(ctx, db)
}

// resolveFor resolves the change to a plan whose corrections have been chosen.
func (o Options) resolveFor(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*resolution, error) {
	r, err := o.draft(ctx, p, db)
	if err != nil {
		return nil, err
	}
	return r, r.settle(ctx, db)
}

// draft finds which states keep their rows, and how the others are filled. The resolution may have another plan than p,
// in which operators share less, so that they can have different histories.
func (o Options) draft(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*resolution, error) {
	r, err := o.compare(ctx, p, db)
	if err != nil {
		return nil, err
	}
	p, err = r.withSeparateAccumulators()
	if err == nil && p == r.change.Plan {
		p, err = r.keepingJoinIndexes()
	}
	if err != nil || p == r.change.Plan {
		return r, err
	}
	return o.draft(ctx, p, db)
}

// compare is draft for exactly the plan p.
func (o Options) compare(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (*resolution, error) {
	if err := definition.ChooseReading(ctx, db, p); err != nil {
		return nil, err
	}
	p, err := definition.ShapesOn(ctx, db, p)
	if err != nil {
		return nil, err
	}
	c, err := definition.ChangeOf(ctx, db, p)
	if err != nil {
		return nil, err
	}
	declared, err := definition.Pending(ctx, db, p)
	if err != nil {
		return nil, err
	}
	if !o.describing {
		if err := c.CheckShadowedColumns(hclog.NewNullLogger()); err != nil {
			return nil, err
		}
		c.Survey = o.surveyor.survey(ctx, db)
	}
	if declared {
		o = o.With(p.Migration)
	}
	r := &resolution{change: c, declared: declared, options: o}
	stored := c.WithAbsentCopies()
	if r.decisions, err = o.decisions(c.Was, c.Is, stored); err != nil {
		return nil, err
	}
	all := r.decisions
	all.Fill = o.healing.states(p)
	if c.HasCommitted {
		all = c.WithReplanned(all)
	}
	if o.Automatic && c.HasCommitted {
		all, r.Resolution, err = c.ResolveAutomatically(all)
	} else {
		r.Resolution, err = plandiff.Resolve(c.Was, c.Is, stored, all)
	}
	if err != nil {
		return nil, usage.Wrap(err)
	}
	if r.fills, err = c.Fills(r.Resolution, all); err != nil {
		return nil, err
	}
	return r, r.emptyFetched(ctx, db, stored, all)
}

// settle turns a draft into the resolution on which a migration acts: it gets its plan, its warnings and any refusal.
func (r *resolution) settle(ctx context.Context, db *pebblestate.DB) (err error) {
	p, o := r.change.Plan, &r.options
	if r.warnings, err = inbox.SlotWarnings(ctx, db, p); err != nil {
		return err
	}
	if r.suspended, err = suspendedSources(ctx, db, p); err != nil {
		return err
	}
	if err := r.followSinks(ctx, db); err != nil {
		return err
	}
	if err := r.checkKeptStates(ctx, db); err != nil {
		return err
	}
	r.describeFills()
	if err := r.assess(ctx, db); err != nil {
		return err
	}
	r.warnOfStaleReaders()
	r.warnOfKeptReaders()
	r.warnOfSharedOperators()
	r.warnOfRenamedFields()
	r.warnOfUnguardedConversions()
	r.warnOfReplacedColumns()
	if len(r.Open) > 0 {
		return nil
	}
	r.refusal = cmp.Or(r.checkLookups(), r.refusal, r.resendRecopied())
	if r.refusal == nil && !o.describing {
		err = r.checkArrivals(ctx, db, o.surveyor)
	}
	if err != nil || r.refusal != nil {
		return err
	}
	return r.complete(ctx, db)
}

// checkKeptStates refuses to keep rows that the new pipeline cannot continue, although the definitions do not show it.
func (r *resolution) checkKeptStates(ctx context.Context, db *pebblestate.DB) error {
	if err := r.checkRetimed(); err != nil {
		return err
	}
	if !r.options.describing {
		if err := checkCells(ctx, db, r.change.Is, r.Resolution); err != nil {
			return err
		}
	}
	return r.checkWaitingRecords(ctx, db)
}

// complete adds what the migration needs besides its plan. The change must not be refused.
func (r *resolution) complete(ctx context.Context, db *pebblestate.DB) (err error) {
	c := r.change
	r.warnOfDiscards()
	if r.fills.NeedsInput() && !r.options.describing {
		deletions, err := r.options.surveyor.deletions(ctx, db, r)
		if err != nil {
			return err
		}
		r.warnOfDeletedKeys(deletions)
	}
	r.resendVersioned()
	if err := c.MigrateFailures(ctx, db, r.Resolution, r.decisions); err != nil {
		return err
	}
	if r.incomplete, err = c.IncompleteViews(ctx, db, r.stays); err != nil {
		return err
	}
	copies := copyPlanner{plan: c.Plan, was: &c.Was, holds: definition.Holds(c.Stored), r: r.Resolution, fills: r.fills}
	if copies.imported, err = beginsWithImport(ctx, db); err != nil {
		return err
	}
	r.copies, err = copies.edits()
	return err
}

// checkRetimed refuses to keep a state that depends on an event time which the fill computes again.
func (r *resolution) checkRetimed() error {
	p := r.change.Plan
	for _, e := range p.Exchanges {
		own := e.OwnState()
		if own == nil || !r.Keeps(own.Schema.Name) {
			continue
		}
		for _, i := range own.TimeSources {
			if id := p.Sources[i].ID; slices.Contains(r.Retimed, id) {
				return needsRebuild(&r.change.Is, own.Schema.Name, phrase.Of(
					"the event time of %s is recomputed, but %s is kept and depends on the previous event time",
					phrase.Source(id), phrase.State(r.Roles.Owner(own.Schema.Name))))
			}
		}
	}
	return nil
}

// stays reports whether the change leaves the rows that are stored under a name.
func (r *resolution) stays(name string) bool { return r.OldName(name) == name }

// decisions converts the options, and determines whether each rename is of a state or of a source.
func (o Options) decisions(was, is plan.Definition, stored []state.Schema) (plandiff.Decisions, error) {
	d := plandiff.Decisions{
		Accept: o.Accept, Rename: map[string]string{}, Sources: map[string]string{}, Rebuild: o.Rebuild,
		RebuildAll: o.RebuildAll, Backfill: o.Backfill, Drop: o.Drop, FromInput: o.FromInput, Convert: o.convert,
		DropFields: o.DropFields, StartEmpty: o.StartEmpty, FillsQueries: o.fillsQueries,
	}
	for _, r := range o.Rename {
		isState := slices.ContainsFunc(stored, func(s state.Schema) bool { return s.Name == r.Old }) &&
			slices.ContainsFunc(is.States, func(s plan.StateDefinition) bool { return s.Schema.Name == r.New })
		isSource := slices.ContainsFunc(was.Sources, func(p plan.Part) bool { return p.Name == r.Old }) &&
			slices.ContainsFunc(is.Sources, func(p plan.Part) bool { return p.Name == r.New })
		_, _, isMap := plandiff.FindMap(&was, r.Old)
		into := d.Rename
		switch {
		case r.Kind == plandiff.State, r.Kind == "" && isMap, r.Kind == "" && isState && !isSource:
		case r.Kind == plandiff.Source, r.Kind == "" && isSource && !isState:
			into = d.Sources
		case isState && isSource:
			return d, usage.Errorf("%s %s: both a state and a source have these names: pass state:%[2]s or source:%[2]s",
				cmdline.Rename, r)
		default:
			return d, usage.Errorf("%s %s: neither a state nor a source is called %s in the store and %s in the pipeline",
				cmdline.Rename, r, r.Old, r.New)
		}
		if had, ok := into[r.Old]; ok && had != r.New {
			return d, usage.Errorf("%s %s: it is also being renamed to %s", cmdline.Rename, r, had)
		}
		into[r.Old] = r.New
	}
	return withEmptyStarts(d, &was)
}

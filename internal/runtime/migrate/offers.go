package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/changeplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/pebblestate"
)

// A refusal lists the decisions that would settle the change. Each set is resolved just as the command migrate would
// resolve it, so no offer is refused, or does more than its plan says.

// advise sets the offers of a refused change to p, and makes them the remedy of its refusal.
func (r *resolution) advise(ctx context.Context, p *plan.Plan, db *pebblestate.DB) {
	if r.refusal == nil {
		return
	}
	a := &adviser{ctx: ctx, p: p, db: db, refused: r, tried: map[string]*resolution{}}
	if p.InSQL && !r.options.Decides() {
		automatic, err := a.resolve(new(plan.Migration))
		a.obstacle = err
		a.offer(automatic)
	}
	if len(a.offers) == 0 { // otherwise no decision is needed
		for _, d := range r.change.Approaches(r.decisions) {
			a.try(d)
		}
	}
	changeplan.SortOffers(a.offers)
	r.offers = a.offers

	advice := remedy.OrStartOver(phrase.Plain("undo the change, or make it in smaller steps, each with its own migration"))
	switch {
	case len(a.offers) > 0:
		applied := ""
		if p.Migration != nil && !r.declared {
			applied = p.Migration.Name
		}
		advice = changeplan.Advice(a.offers, applied)
	case a.obstacle != nil:
		advice = remedy.OrStartOver(phrase.Of("undo the change, because a migration would fail too: %v", a.obstacle))
	}
	refusal := *r.refusal
	r.refusal = phrase.NewError(refusal.Kind, refusal.Code, refusal.Op, refusal.Err, advice)
	r.refusal.Pipeline = refusal.Pipeline
}

// adviser finds the offers for one refusal.
type adviser struct {
	ctx     context.Context
	p       *plan.Plan
	db      *pebblestate.DB
	refused *resolution

	tried    map[string]*resolution // by the text of the decisions; nil for those that are invalid
	offers   []changeplan.Offer
	obstacle error // the first error of a resolution
}

// try offers some decisions once they are complete. If their fill is refused or has a loss, it tries other fills.
func (a *adviser) try(d plandiff.Decisions) {
	r := a.complete(d)
	a.offer(r)
	if r == nil || !r.fills.NeedsInput() || r.refusal == nil && len(r.plan.Losses) == 0 {
		return
	}
	d = r.decisions
	if r.refusal != nil && !d.FromInput && namesFills(d) {
		d.FromInput = true
		a.offer(a.complete(d))
	}
	d = r.startingEmpty()
	if len(d.StartEmpty) > len(r.decisions.StartEmpty) {
		a.offer(a.complete(d))
	}
}

// maxAmendments bounds the completion of decisions. Each step adds all that one resolution shows to be missing.
const maxAmendments = 6

// complete adds to some decisions what their resolution lacks. It returns the last resolution, which may still be
// refused, or nil if the decisions are invalid.
func (a *adviser) complete(d plandiff.Decisions) (r *resolution) {
	m := a.refused.change.MigrationOf(d)
	m.AcceptLoss = a.refused.options.AcceptLoss
	for range maxAmendments {
		var err error
		r, err = a.resolve(&m)
		if missing, ok := errors.AsType[*missingRebuild](err); ok {
			m.Rebuild = slices.Concat(m.Rebuild, missing.names)
			continue
		}
		if err != nil || r.refusal == nil {
			a.obstacle = cmp.Or(a.obstacle, err)
			return r
		}
		next := r.amended()
		if textOf(&next) == textOf(&m) {
			break
		}
		m = next
	}
	return r
}

// resolve resolves the change as the command migrate would with the flags for m.
func (a *adviser) resolve(m *plan.Migration) (*resolution, error) {
	if r := a.tried[textOf(m)]; r != nil {
		return r, nil
	}
	refused := &a.refused.options
	r, err := Options{Automatic: true, Stopped: refused.Stopped, surveyor: refused.surveyor}.With(m).resolve(a.ctx, a.p, a.db)
	if err != nil {
		return nil, err
	}
	r.requested = *m
	a.tried[textOf(m)] = r
	return r, nil
}

func textOf(m *plan.Migration) string { return fmt.Sprint(changeplan.FlagsOf(m), len(m.Convert)) }

// offer adds a resolution to the offers, unless it is refused or an earlier one has the same effect. r may be nil.
func (a *adviser) offer(r *resolution) {
	if r == nil || r.refusal != nil || len(r.Steps)+len(r.plan.Losses) == 0 { // the last would only cancel what was asked for
		return
	}
	next := changeplan.NewOffer(r.requested, r.plan, a.p.SpellMigration)
	next.Warnings = r.warnings
	isSame := func(o changeplan.Offer) bool {
		// Only in SQL can a start do what the command does without flags.
		isOnlyCommand := !a.p.InSQL && len(o.Args) == 0 && o.Declaration == ""
		return o.Table() == next.Table() && (!isOnlyCommand || len(next.Args) == 0)
	}
	if !slices.ContainsFunc(a.offers, isSame) {
		a.offers = append(a.offers, next)
	}
}

// amended returns the user's decisions of a refused resolution, with those that it shows to be missing.
func (r *resolution) amended() plan.Migration {
	d, acceptLoss := r.decisions, slices.Clone(r.options.AcceptLoss)
	if len(r.Open) > 0 {
		d = r.change.Suggest(d)
	}
	d.Accept = d.Accept || r.needsAccept
	for _, l := range r.plan.Undecided() {
		switch l.Needs.Setting {
		case changeplan.Accept:
			d.Accept = true
		case changeplan.AcceptLoss:
			acceptLoss = append(acceptLoss, l.Needs.Of)
		case changeplan.Drop:
			d.Drop = slices.Compact(slices.Sorted(slices.Values(append(slices.Clip(d.Drop), l.Needs.Of))))
		case changeplan.FromInput, changeplan.Rebuild:
			d.FromInput = d.FromInput || l.Needs.Setting == changeplan.FromInput
			if !namesFills(r.decisions) {
				d = r.requesting(d, l.Name)
			}
		}
	}
	m := r.change.MigrationOf(d)
	m.AcceptLoss = slices.Compact(slices.Sorted(slices.Values(acceptLoss)))
	return m
}

func namesFills(d plandiff.Decisions) bool { return d.RebuildAll || len(d.Rebuild)+len(d.Backfill) > 0 }

// requesting adds a state, a view or a sink to those that some decisions rebuild or backfill.
func (r *resolution) requesting(d plandiff.Decisions, name string) plandiff.Decisions {
	was := &r.change.Was
	list := &d.Backfill
	if was.State(r.OldName(name)) != nil || was.Query(name) != nil {
		list = &d.Rebuild
	}
	if !slices.Contains(*list, name) {
		*list = append(slices.Clip(*list), name)
	}
	return d
}

// startingEmpty returns the user's decisions, with an empty start in place of each fill from the input that is refused,
// loses history or repeats results.
func (r *resolution) startingEmpty() plandiff.Decisions {
	d := r.decisions
	d.FromInput = false
	d.RebuildAll = false
	var names []string
	for _, l := range r.plan.Losses {
		repeats := l.What == changeplan.Repeated && slices.Contains(slices.Concat(d.Rebuild, d.Backfill), l.Name)
		if l.What == changeplan.History || repeats {
			names = append(names, l.Name)
		}
	}
	if r.refusal != nil {
		names = plandiff.UserNames(&r.change.Is, r.fills.Replayed)
	}
	d.StartEmpty = slices.Compact(slices.Sorted(slices.Values(slices.Concat(d.StartEmpty, names))))
	return d
}

// missingRebuild is the error for decisions that keep the rows of some states which cannot be kept.
type missingRebuild struct {
	error
	names []string
}

func (e *missingRebuild) Unwrap() error { return e.error }

// needsRebuild returns the error for a state that must be rebuilt too, for the given reason.
func needsRebuild(is *plan.Definition, name string, reason phrase.Phrase) error {
	names := plandiff.UserNames(is, []string{name})
	return &missingRebuild{usage.Errorf("%s: add %s", reason, cmdline.Rebuild.Each(names)), names}
}

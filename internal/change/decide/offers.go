package decide

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// A refusal lists the decisions that would settle the change. Each set is resolved just as the command migrate would
// resolve it, so no offer is refused, or does more than its plan says.

// advise sets the offers of a refused change to p, and makes them the remedy of its refusal.
func (d *Decision) advise(f *Facts, p *plan.Plan) {
	if d.Refusal == nil {
		return
	}
	a := &adviser{f: f, p: p, refused: d, tried: map[string]*Decision{}}
	if p.InSQL && !d.Request.Decides() {
		automatic, err := a.resolve(new(plan.Migration))
		a.obstacle = err
		a.offer(automatic)
	}
	if len(a.offers) == 0 { // otherwise no decision is needed
		for _, given := range d.Change.Approaches(d.decisions) {
			a.try(given)
		}
	}
	changeplan.SortOffers(a.offers)
	d.Offers = a.offers

	advice := remedy.OrStartOver(phrase.Plain("undo the change, or make it in smaller steps, each with its own migration"))
	switch {
	case len(a.offers) > 0:
		applied := ""
		if p.Migration != nil && !d.Declared {
			applied = p.Migration.Name
		}
		advice = changeplan.Advice(a.offers, applied, d.Upgrades())
	case a.obstacle != nil:
		advice = remedy.OrStartOver(phrase.Of("undo the change, because a migration would fail too: %v", a.obstacle))
	}
	refusal := *d.Refusal
	if d.Upgrades() {
		refusal.Err = d.explainUpgrade(refusal.Err)
	}
	d.Refusal = phrase.NewError(refusal.Kind, refusal.Code, refusal.Op, refusal.Err, advice)
	d.Refusal.Pipeline = refusal.Pipeline
}

// adviser finds the offers for one refusal.
type adviser struct {
	f       *Facts
	p       *plan.Plan
	refused *Decision

	tried    map[string]*Decision // by the text of the decisions; nil for those that are invalid
	offers   []changeplan.Offer
	obstacle error // the first error of a decision
}

// try offers some decisions once they are complete. If their fill is refused or has a loss, it tries other fills.
func (a *adviser) try(given plandiff.Decisions) {
	d := a.complete(given)
	a.offer(d)
	if d == nil || !d.Fill.NeedsInput() || d.Refusal == nil && len(d.Plan.Losses) == 0 {
		return
	}
	given = d.decisions
	if d.Refusal != nil && !given.FromInput && namesFills(given) {
		given.FromInput = true
		a.offer(a.complete(given))
	}
	given = d.startingEmpty()
	if len(given.StartEmpty) > len(d.decisions.StartEmpty) {
		a.offer(a.complete(given))
	}
}

// maxAmendments bounds the completion of decisions. Each step adds all that one decision shows to be missing.
const maxAmendments = 6

// complete adds to some decisions what their decision lacks. It returns the last decision, which may still be
// refused, or nil if the decisions are invalid.
func (a *adviser) complete(given plandiff.Decisions) (d *Decision) {
	m := a.refused.Change.MigrationOf(given)
	m.AcceptLoss = a.refused.Request.AcceptLoss
	for range maxAmendments {
		var err error
		d, err = a.resolve(&m)
		if err != nil || d.Refusal == nil {
			a.obstacle = cmp.Or(a.obstacle, err)
			return d
		}
		next := d.amended()
		if textOf(&next) == textOf(&m) {
			break
		}
		m = next
	}
	return d
}

// resolve resolves the change as the command migrate would with the flags for m.
func (a *adviser) resolve(m *plan.Migration) (*Decision, error) {
	if d := a.tried[textOf(m)]; d != nil {
		return d, nil
	}
	d, err := Request{Automatic: true, Stopped: a.refused.Request.Stopped}.With(m).decide(a.f, a.p)
	if err != nil {
		return nil, err
	}
	d.requested = *m
	a.tried[textOf(m)] = d
	return d, nil
}

func textOf(m *plan.Migration) string { return fmt.Sprint(changeplan.FlagsOf(m), len(m.Convert)) }

// offer adds a decision to the offers, unless it is refused or an earlier one has the same effect. d may be nil.
func (a *adviser) offer(d *Decision) {
	if d == nil || d.Refusal != nil || len(d.Steps)+len(d.Plan.Losses) == 0 { // the last would only cancel what was asked for
		return
	}
	if slices.ContainsFunc(d.requested.Convert, func(c plan.Conversion) bool { return slices.Contains(d.Filled, c.State) }) {
		return // a fill needs no function, and is offered without one
	}
	next := changeplan.NewOffer(d.requested, d.Plan, a.p.SpellMigration)
	next.Warnings = d.Warnings
	isSame := func(o changeplan.Offer) bool {
		// Only in SQL can a start do what the command does without flags.
		isOnlyCommand := !a.p.InSQL && len(o.Args) == 0 && o.Declaration == ""
		return o.Table() == next.Table() && (!isOnlyCommand || len(next.Args) == 0)
	}
	if !slices.ContainsFunc(a.offers, isSame) {
		a.offers = append(a.offers, next)
	}
}

// amended returns the user's decisions of a refused decision, with those that it shows to be missing.
func (d *Decision) amended() plan.Migration {
	given, acceptLoss := d.decisions, slices.Clone(d.Request.AcceptLoss)
	if len(d.Open) > 0 {
		given = d.Change.Suggest(given)
	}
	given.Accept = given.Accept || d.missing.Accept
	given.Rebuild = union(given.Rebuild, d.missing.Rebuild)
	for _, l := range d.Plan.Undecided() {
		switch l.Needs.Setting {
		case changeplan.Accept:
			given.Accept = true
		case changeplan.AcceptLoss:
			acceptLoss = append(acceptLoss, l.Needs.Of)
		case changeplan.Drop:
			given.Drop = union(given.Drop, []string{l.Needs.Of})
		case changeplan.FromInput, changeplan.Rebuild:
			given.FromInput = given.FromInput || l.Needs.Setting == changeplan.FromInput
			if !namesFills(d.decisions) {
				given = d.requesting(given, l.Name)
			}
		}
	}
	m := d.Change.MigrationOf(given)
	m.AcceptLoss = union(acceptLoss)
	return m
}

func namesFills(given plandiff.Decisions) bool {
	return given.RebuildAll || len(given.Rebuild)+len(given.Backfill) > 0
}

// requesting adds a state, a view or a sink to those that some decisions rebuild or backfill.
func (d *Decision) requesting(given plandiff.Decisions, name string) plandiff.Decisions {
	was := &d.Change.Was
	list := &given.Backfill
	if was.State(d.OldName(name)) != nil || was.Query(name) != nil {
		list = &given.Rebuild
	}
	if !slices.Contains(*list, name) {
		*list = append(slices.Clip(*list), name)
	}
	return given
}

// startingEmpty returns the user's decisions, with an empty start in place of each fill from the input that is refused,
// loses history, repeats results or gives a new state what was deleted.
func (d *Decision) startingEmpty() plandiff.Decisions {
	given := d.decisions
	given.FromInput = false
	given.RebuildAll = false
	var names []string
	for _, l := range d.Plan.Losses {
		repeats := l.What == changeplan.Repeated && slices.Contains(slices.Concat(given.Rebuild, given.Backfill), l.Name)
		isUndone := l.What == changeplan.Unreproduced && slices.Contains(given.Backfill, l.Name)
		if l.What == changeplan.History || repeats || isUndone {
			names = append(names, l.Name)
		}
	}
	if d.Refusal != nil {
		names = plandiff.UserNames(&d.Change.Is, d.Fill.Replayed)
	}
	given.StartEmpty = union(given.StartEmpty, names)
	return given
}

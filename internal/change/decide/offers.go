package decide

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// A refusal offers the command that costs each table, view and sink the least, and then some other choices. Each is
// resolved just as the command migrate would resolve it, so no offer is refused, or does more than its plan says. Every
// step chooses for all names at once, so the number of decisions does not grow with the pipeline.

// advise sets the offers of a refused change to p, and makes them the remedy of its refusal.
func (d *Decision) advise(f *Facts, p *plan.Plan) {
	if d.Refusal == nil {
		return
	}
	d.Offers = nil
	a := &adviser{f: f, p: p, refused: d, tried: map[string]*Decision{}}
	if p.InSQL && !d.Request.Decides() {
		a.offer(a.resolve(new(plan.Migration)))
	}
	if len(d.Offers) == 0 { // otherwise no decision is needed
		a.choose()
	}

	advice := remedy.OrStartOver(phrase.Plain("undo the change, or make it in smaller steps, each with its own migration"))
	switch {
	case len(d.Offers) > 0:
		applied := ""
		if p.Migration != nil && !d.Declared {
			applied = p.Migration.Name
		}
		advice = changeplan.Advice(d.Offers, applied, d.Upgrades())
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
	obstacle error                // the first error of a decision
}

// choose finds the offers. It begins with the decisions that keep all rows that can be kept, and then lets each name
// have an exact fill or an empty start instead, if that adds no loss.
func (a *adviser) choose() {
	given := a.refused.Change.Suggester().Renaming(a.refused.decisions)
	minimal := given
	minimal.Rebuild = slices.DeleteFunc(slices.Clone(given.Rebuild), func(name string) bool { return !slices.Contains(given.StartEmpty, name) })
	minimal.RebuildAll = false
	minimal.FromInput = false
	accepting := minimal
	accepting.Accept = true
	keeping := cmp.Or(a.settle(accepting), a.settle(given))
	if keeping == nil {
		return
	}
	rebuild := func(from plandiff.Decisions, names []string) *Decision {
		from.Accept = keeping.decisions.Accept
		return a.settle(keeping.Change.Suggester().Filling(from, keeping.Resolution, names))
	}
	inexact, others := keeping.keptByDecision()
	if given.Accept && len(keeping.Plan.Losses) == 0 { // the user has chosen to keep those rows
		inexact, others = nil, nil
	}
	asked := plandiff.UserNames(&keeping.Change.Is, given.Rebuild)
	rebuilding := rebuild(given, slices.Concat(inexact, others))
	best := improve(keeping, union(inexact, asked), func(names []string) *Decision { return rebuild(minimal, names) })
	best = a.spare(best, accepting)
	a.offer(improve(best, best.lossyFills(), func(names []string) *Decision { return a.startEmpty(best, names) }))
	for _, d := range []*Decision{best, keeping, rebuilding} {
		a.offer(d)
		if d != nil && len(d.lossyFills()) > 0 {
			a.offer(a.startEmpty(d, d.lossyFills()))
		}
	}
}

// spare takes out of d the lossy fills that would follow from stored rows, unless the given decisions name them.
func (a *adviser) spare(d *Decision, given plandiff.Decisions) *Decision {
	first := a.resolve(new(d.Change.MigrationOf(given)))
	if first == nil || first.completion == nil {
		return d
	}
	isReplayed := func(state string) bool { return slices.Contains(first.completion.Fill.Replayed, state) }
	return improve(d, first.completion.independentOf(d.lossyFills(), isReplayed), func(names []string) *Decision {
		spared := plandiff.WithSinkStates(&d.Change.Is, names)
		rest := d.decisions
		rest.Rebuild = slices.DeleteFunc(slices.Clone(rest.Rebuild), func(name string) bool {
			return slices.Contains(spared, name) && !slices.Contains(given.Rebuild, name)
		})
		return a.settle(rest)
	})
}

// improve returns the decision that try makes for those of some names that then have no loss, and need no decision for another.
func improve(base *Decision, names []string, try func(names []string) *Decision) *Decision {
	for len(names) > 0 {
		d := try(names)
		if d == nil {
			break
		}
		var losers []string
		for _, l := range d.Plan.Losses {
			isSame := func(o changeplan.Loss) bool { return o.Subject == l.Subject && o.Needs == l.Needs }
			if slices.Contains(names, l.Name) || !slices.ContainsFunc(base.Plan.Losses, isSame) {
				losers = append(losers, l.Name)
			}
		}
		if losers == nil && (base.decisions.FromInput || !d.decisions.FromInput) {
			return d
		}
		// Leave out the losers and their readers or, if there are none among the names, the fills before them.
		rest := d.independentOf(names, func(state string) bool { return slices.Contains(losers, state) })
		if len(rest) == len(names) {
			upstream := d.lineage(losers)
			rest = d.independentOf(names, func(state string) bool { return upstream[state] && d.Fills(state) })
		}
		if len(rest) == len(names) {
			break
		}
		names = rest
	}
	return base
}

// startEmpty settles the user's decisions of d, with an empty start in place of some fills and of those that share their
// operators.
func (a *adviser) startEmpty(d *Decision, names []string) *Decision {
	given := d.decisions
	given.FromInput = false
	given.RebuildAll = false
	given.AcceptLoss = a.refused.decisions.AcceptLoss
	isKept := func(state string) bool { return !d.Roles.IsOperator(state) || !d.Fills(state) }
	sharing := plandiff.UserNames(&d.Change.Is, slices.DeleteFunc(slices.Sorted(maps.Keys(d.lineage(names))), isKept))
	given.StartEmpty = union(given.StartEmpty, plandiff.WithSinkStates(&d.Change.Is, names), sharing)
	return a.settle(given)
}

// settle adds to some decisions all that they lack, and leaves out accept if nothing needs it. It returns nil if the
// change is still refused, or the decisions are invalid.
func (a *adviser) settle(given plandiff.Decisions) *Decision {
	m := a.refused.Change.MigrationOf(given)
	seen := map[string]bool{}
	var d *Decision
	for !seen[textOf(&m)] {
		seen[textOf(&m)] = true
		d = a.resolve(&m)
		if d == nil {
			return nil
		}
		m = d.amended()
	}
	if d.Refusal != nil {
		return nil
	}
	m.AcceptLoss = slices.DeleteFunc(slices.Clone(m.AcceptLoss), func(name string) bool { // a later fill may have ended its loss
		return !slices.ContainsFunc(d.Plan.Losses, func(l changeplan.Loss) bool { return l.Name == relname.Canonical(name) || l.Name == name })
	})
	d = cmp.Or(a.resolve(&m), d)
	m.Accept = a.refused.decisions.Accept
	if !(Request{}).With(&m).Decides() { // a declaration needs a decision
		return d
	}
	if plain := a.resolve(&m); plain != nil && plain.Refusal == nil && len(plain.Plan.Losses) <= len(d.Plan.Losses) {
		return plain
	}
	return d
}

// resolve resolves the change as the command migrate would with the flags for m. It returns nil if they are invalid.
func (a *adviser) resolve(m *plan.Migration) *Decision {
	if d, known := a.tried[textOf(m)]; known {
		return d
	}
	d, err := Request{Automatic: true, Stopped: a.refused.Request.Stopped}.With(m).decide(a.f, a.p)
	if err != nil {
		a.obstacle = cmp.Or(a.obstacle, err)
		d = nil
	}
	a.tried[textOf(m)] = d
	return d
}

func textOf(m *plan.Migration) string { return fmt.Sprint(changeplan.FlagsOf(m), len(m.Convert)) }

// offer adds a decision to the offers, unless it is refused or an earlier one has the same effect or the same losses.
// d may be nil.
func (a *adviser) offer(d *Decision) {
	if d == nil || d.Refusal != nil || len(d.Steps)+len(d.Plan.Losses) == 0 { // the last would only cancel what was asked for
		return
	}
	next := changeplan.NewOffer(d.Change.MigrationOf(d.decisions), d.Plan, a.p.SpellMigration)
	next.Warnings = d.Warnings
	isSame := func(o changeplan.Offer) bool {
		return o.Table() == next.Table() || len(o.Losses) > 0 && slices.Equal(o.Losses, next.Losses)
	}
	if !slices.ContainsFunc(a.refused.Offers, isSame) {
		a.refused.Offers = append(a.refused.Offers, next)
	}
}

// amended returns the user's decisions of d, with those that it shows to be missing.
func (d *Decision) amended() plan.Migration {
	given := d.decisions
	if len(d.Open) > 0 {
		given = d.Change.Suggester().Settling(given, d.Resolution)
	}
	readsOtherInput := slices.ContainsFunc(d.Retimed, d.ReplacesInput) // the recorded batches are those of the previous one
	given.FromInput = given.FromInput || d.missing.FromInput || readsOtherInput
	given.StartEmpty = union(given.StartEmpty, d.missing.StartEmpty)
	fills := slices.Clone(d.missing.Rebuild)
	for _, l := range d.Plan.Undecided() {
		switch l.Needs.Setting {
		case changeplan.Accept:
			given.Accept = true
		case changeplan.AcceptLoss:
			given.AcceptLoss = union(given.AcceptLoss, []string{l.Needs.Of})
		case changeplan.Drop:
			given.Drop = union(given.Drop, []string{l.Needs.Of})
		case changeplan.FromInput, changeplan.Rebuild:
			given.FromInput = given.FromInput || l.Needs.Setting == changeplan.FromInput
			if len(given.Rebuild)+len(given.Backfill) == 0 {
				fills = append(fills, l.Name)
			}
		}
	}
	return d.Change.MigrationOf(d.Change.Suggester().Filling(given, d.Resolution, fills))
}

// keptByDecision returns the user's names of the states that keep their rows only because of a decision. The inexact ones
// then lack something that a fill from complete input would give them.
func (d *Decision) keptByDecision() (inexact, others []string) {
	inexact = d.Accepted()
	for _, l := range d.Plan.Losses {
		if l.Kind != plandiff.Sink || l.Needs.Setting != changeplan.Accept { // no fill of a sink ends such a loss
			inexact = append(inexact, l.Name)
		}
	}
	for _, f := range d.decisions.DropFields {
		others = append(others, f.State)
	}
	for _, diff := range d.Differences {
		if diff.Need != plandiff.Nothing && (diff.Type != nil || diff.Renamed != nil) {
			others = append(others, diff.States...)
		}
	}
	return d.fillable(inexact), d.fillable(others)
}

// fillable returns the user's names of those states, views and sinks that a decision can fill.
func (d *Decision) fillable(names []string) []string {
	is := &d.Change.Is
	return slices.DeleteFunc(plandiff.UserNames(is, names), func(name string) bool {
		return is.State(plandiff.WithSinkStates(is, []string{name})[0]) == nil && is.Sink(name) == nil
	})
}

// lossyFills names the fills that lose history, repeat results or give a new state what was deleted.
func (d *Decision) lossyFills() (names []string) {
	m := d.Change.MigrationOf(d.decisions)
	for _, l := range d.Plan.Losses {
		repeats := l.What == changeplan.Repeated && slices.Contains(slices.Concat(m.Rebuild, m.Backfill), l.Name)
		isUndone := l.What == changeplan.Unreproduced && slices.Contains(m.Backfill, l.Name)
		if l.What == changeplan.History || repeats || isUndone {
			names = append(names, l.Name)
		}
	}
	return d.fillable(names)
}

// lineage returns some of the user's names, with all states that those depend on.
func (d *Decision) lineage(names []string) map[string]bool {
	states := slices.Clone(names)
	for _, name := range names {
		states = slices.Concat(states, d.Change.Plan.Report.SinkStates[name], d.Change.Is.SinkOperators[name])
	}
	return d.Change.Is.Lineage(states)
}

// independentOf returns those of some names whose lineage has no state that matches.
func (d *Decision) independentOf(names []string, matches func(state string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.ContainsFunc(slices.Sorted(maps.Keys(d.lineage([]string{name}))), matches)
	})
}

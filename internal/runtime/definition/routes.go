package definition

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// This file finds the sets of decisions that settle a change, and says what each would lose.

// route is a set of decisions with their effect.
type route struct {
	plandiff.Decisions
	resolved *plandiff.Resolution // nil if the decisions do not settle the change
	fills    *fillplan.Plan
}

func (r route) settles() bool { return r.resolved != nil }

// accepts reports whether a state keeps its rows because of the decision accept.
func (r route) accepts() bool {
	return r.settles() && slices.ContainsFunc(r.resolved.Steps, func(s plandiff.Step) bool {
		return s.Action == plandiff.ActionAccept || s.Action == plandiff.ActionAlter
	})
}

// harmed lists the filled states that a loss affects.
func (r route) harmed() (states []string) {
	for _, e := range r.fills.Losses {
		states = append(states, e.States...)
	}
	slices.Sort(states)
	return slices.Compact(states)
}

// suggest adds to the given decisions those that settle the change.
func (c *Change) suggest(given plandiff.Decisions) route {
	is, stored := c.planned(), c.WithAbsentCopies()
	d := plandiff.Suggest(c.Was, is, stored, given)
	r, err := plandiff.Resolve(c.Was, is, stored, d)
	if err != nil || len(r.Open) > 0 {
		return route{Decisions: d, fills: new(fillplan.Plan)}
	}
	fills := c.expectedFills(r, d)
	if fills.LacksInput() && !d.FromInput {
		d.FromInput = true // any replicated tables are then copied again, which affects all their readers
		return c.suggest(d)
	}
	return route{d, r, fills}
}

// remedyWithLosses returns the remedy for a change whose rebuild would lose something. It begins with the route that
// loses least.
func (c *Change) remedyWithLosses(given plandiff.Decisions, rebuilding route) phrase.Phrase {
	keeping := c.keepingRoute(given, rebuilding)
	if !keeping.accepts() || len(keeping.harmed()) >= len(rebuilding.harmed()) {
		return phrase.Of("undo the change, or %s%s", c.advise(rebuilding), c.orStartEmpty(rebuilding))
	}
	return phrase.Of("undo the change, or keep the stored rows and apply it from now on: %s%s; "+
		"to compute the rows from the input instead, %s", c.advise(keeping), c.orStartEmpty(keeping), c.command(rebuilding))
}

// keepingRoute returns the route that accepts whatever can be accepted.
func (c *Change) keepingRoute(given plandiff.Decisions, rebuilding route) route {
	d := given
	d.Accept = true
	d.Rebuild = slices.DeleteFunc(slices.Clone(d.Rebuild), func(name string) bool { return !slices.Contains(d.StartEmpty, name) })
	d.RebuildAll = false
	d.FromInput = false
	// Without these, accept would treat a renamed state or source as a new one.
	d.Rename = rebuilding.Rename
	d.Sources = rebuilding.Sources
	return c.suggest(d)
}

// orStartEmpty returns the clause that offers an empty start in place of a fill from incomplete input, if there is one.
func (c *Change) orStartEmpty(r route) phrase.Phrase {
	d := r.Decisions
	d.FromInput = false
	harmed := c.userNames(r.harmed())
	if d.RebuildAll {
		d.RebuildAll = false
		d.Rebuild = slices.DeleteFunc(slices.Clone(harmed), func(name string) bool { return c.Was.State(name) == nil })
		d = plandiff.Suggest(c.Was, c.planned(), c.WithAbsentCopies(), d)
	}
	for _, name := range plandiff.ShortNames(&c.Is, slices.Concat(d.Rebuild, d.Backfill)) {
		if slices.Contains(harmed, name) {
			d.StartEmpty = append(slices.Clip(d.StartEmpty), name)
		}
	}
	resolved, err := plandiff.Resolve(c.Was, c.planned(), c.WithAbsentCopies(), d)
	if !r.fills.LacksInput() || err != nil || len(resolved.Open) > 0 || len(c.expectedFills(resolved, d).Losses) > 0 {
		return phrase.Plain("")
	}
	return phrase.Of("; to give up all earlier input of %s and count only new records, %s",
		strings.Join(harmed, ", "), remedy.Migrate(flagsOf(new(c.migrationOf(d)))...))
}

// command returns the remedy that takes a route with the command migrate.
func (c *Change) command(r route) phrase.Phrase {
	return phrase.Of("%s%s", remedy.Migrate(flagsOf(new(c.migrationOf(r.Decisions)))...), c.cost(r))
}

// cost returns the clause that says which input a route reads and what it loses, or "" if it reads none.
func (c *Change) cost(r route) (clause string) {
	switch {
	case r.FromInput:
		clause = ", which counts only the records that the sources still hold"
	case r.fills.NeedsInput():
		clause = ", which reads all recorded input again"
	}
	losses := slices.DeleteFunc(c.DescribeLosses(r.fills), func(text string) bool { return slices.Contains(c.listedLosses, text) })
	if len(losses) > 0 {
		clause += " (" + strings.Join(losses, "; ") + ")"
	}
	return clause
}

// maxGapsShown limits the losses of input that a message lists for the same states. A topic can have hundreds of
// partitions. All other losses are listed.
const maxGapsShown = 3

// DescribeLosses says what the filled states lose, with one text for those that lose the same.
func (c *Change) DescribeLosses(fills *fillplan.Plan) (texts []string) {
	var subjects []string
	causes := map[string][]string{}
	gaps := map[string]int{}
	for _, e := range fills.Losses {
		verb := " would lose history"
		if e.Loss == TrimmedLedger {
			verb = " may lose history"
		}
		subject := strings.Join(c.userNames(e.States), ", ") + verb
		if causes[subject] == nil {
			subjects = append(subjects, subject)
		}
		if slices.Contains(causes[subject], e.Text) {
			continue
		}
		if e.IsOfInput() {
			gaps[subject]++
		}
		if !e.IsOfInput() || gaps[subject] <= maxGapsShown {
			causes[subject] = append(causes[subject], e.Text)
		}
	}
	for _, subject := range subjects {
		shown := causes[subject]
		if more := gaps[subject] - maxGapsShown; more > 0 {
			shown = append(shown, fmt.Sprintf("and %d more in the input", more))
		}
		texts = append(texts, subject+": "+strings.Join(shown, "; "))
	}
	return texts
}

// userNames returns the names that the pipeline has for some states. It leaves out operators, unless all are.
func (c *Change) userNames(states []string) (names []string) {
	roles := c.Plan.Roles()
	for _, name := range states {
		if roles.Is(name, plan.RoleNamed) || roles.Is(name, plan.RoleSink) {
			names = append(names, name)
		}
	}
	if names == nil {
		names = states
	}
	return plandiff.ShortNames(&c.Is, names)
}

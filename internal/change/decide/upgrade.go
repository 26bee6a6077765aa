package decide

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
)

// This file chooses the remedies for what an earlier release has computed differently. Each outdated state is filled
// again if that loses nothing. Otherwise it keeps its rows and is marked as accepted, unless its input can be retracted.

// decideUpgrade is Request.settled for a store that needs an upgrade.
func (q Request) decideUpgrade(f *Facts, p *plan.Plan) (*Decision, error) {
	best, err := q.settled(f, p)
	if err != nil {
		return nil, err
	}
	c := best.Change
	keepable := slices.DeleteFunc(c.OutdatedStates(), func(name string) bool { return c.Was.Outdated.Retracting[name] })
	losesNothing := best.Refusal == nil && len(best.Plan.Losses) == 0
	if losesNothing || len(keepable) == 0 {
		return best, nil
	}
	q.keeps = keepable
	if best, err = q.settled(f, p); err != nil {
		return nil, err
	}
	for _, name := range keepable {
		filling := q
		filling.keeps = slices.DeleteFunc(slices.Clone(q.keeps), func(kept string) bool { return kept == name })
		d, err := filling.settled(f, p)
		if err != nil {
			return nil, err
		}
		if d.Refusal == nil && (best.Refusal != nil || len(d.Plan.Losses) <= len(best.Plan.Losses)) {
			best = d
			q = filling
		}
	}
	return best, nil
}

// Upgrades reports whether the change corrects results of an earlier release.
func (d *Decision) Upgrades() bool { return len(d.Change.Findings) > 0 && d.Change.HasCommitted }

// outdatedFills names the outdated states that the request fills.
func (d *Decision) outdatedFills() []string {
	return slices.DeleteFunc(d.Change.OutdatedStates(), func(name string) bool { return slices.Contains(d.Request.keeps, name) })
}

// refusedFinding returns the refusal of a finding about which the user has not decided, or nil.
func (d *Decision) refusedFinding() *batch.Error {
	for _, found := range d.Change.Findings {
		if found.Refusal != nil && !d.Request.answers(&found) {
			return found.Refusal
		}
	}
	return nil
}

// answers reports whether the user's decisions cover all that a finding names.
func (q Request) answers(found *upgrade.Finding) bool {
	named := slices.Concat(q.Rebuild, q.StartEmpty, q.Drop)
	for _, c := range q.convert {
		named = append(named, c.State)
	}
	isOpen := func(name string) bool {
		return !slices.ContainsFunc(named, func(given string) bool { return given == name || relname.Canonical(given) == name })
	}
	return q.RebuildAll || !slices.ContainsFunc(found.Names(), isOpen)
}

// checkAnswered returns a transient error if a source has not said what it holds. An upgrade must not keep wrong rows only
// because a server is unavailable.
func checkAnswered(gone map[string][]plan.Gap) error {
	for _, source := range slices.Sorted(maps.Keys(gone)) {
		if slices.ContainsFunc(gone[source], func(g plan.Gap) bool { return g.Kind == plan.GapUnanswered }) {
			cause := phrase.Errorf("%s has not said which input it still holds", phrase.Source(source))
			return phrase.NewError(batch.Transient, batch.CodeUnavailable, "upgrade", cause, phrase.Plain("make it available"))
		}
	}
	return nil
}

// explainUpgrade returns the cause of a refusal, after the reasons for the upgrade that has met it.
func (d *Decision) explainUpgrade(cause error) error {
	lines := []string{"the store cannot be upgraded without a decision:"}
	for _, found := range d.Change.Findings {
		lines = append(lines, "an earlier release "+found.Cause+" ("+found.Step+")")
	}
	return errors.Join(errors.New(strings.Join(lines, "\n  ")), cause)
}

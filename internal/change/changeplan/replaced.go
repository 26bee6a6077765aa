package changeplan

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/plan"
)

// A fill retracts nothing. So even one from complete input leaves outdated results in whatever mirrors the current rows
// of the state, if those rows are not the ones that it had.

// assessReplacedRows finds the kept states and the keyed sinks that have such results.
func (a *assessor) assessReplacedRows() {
	for _, name := range a.Resolution.Filled {
		if a.Is.Roles.IsCompanion(name) {
			continue
		}
		lose := func(recipient Subject, remedy string) {
			if !a.hasLoss(recipient, Missed) {
				text := "keeps the earlier results of " + a.describe(a.Is, name) + ", whose rows are replaced; " + remedy
				a.loseResults(Loss{Subject: recipient, What: Missed, Text: text}, name)
			}
		}
		for _, follower := range a.Facts.Followers(name) {
			if a.Resolution.Keeps(follower) && a.replacesRows(name, follower) {
				for _, recipient := range a.subjectsOf(a.Is, []string{follower}) {
					lose(recipient, "to avoid that, rebuild it too")
				}
			}
		}
		isUpgrade := len(a.Was.Outdated.States) > 0 // the release has changed the states, and not the user
		if isUpgrade || a.Was.State(a.Resolution.OldName(name)) == nil || !a.Is.Roles.Is(name, plan.RoleNamed) || !a.isEdited(name) {
			continue
		}
		for _, sink := range a.sinksAfter(name) {
			if slices.Contains(a.Is.KeyedSinks, sink.Name) {
				lose(sink, "only a sink that upserts can be corrected")
			}
		}
	}
}

// replacesRows reports whether a filled state may have other rows than those from which a kept one has its results.
func (a *assessor) replacesRows(name, follower string) bool {
	r := a.Resolution
	if a.Was.State(r.OldName(name)) != nil {
		isLossy := func(e fillplan.Effect) bool { return slices.Contains(e.States, name) }
		hasOtherRows := a.isEdited(name) && !a.Is.Roles.IsOperator(name) // an operator is named after what it computes
		return hasOtherRows || slices.ContainsFunc(a.Fills.Losses, isLossy)
	}
	// A new state replaces another, unless it only adds a source.
	was := a.Was.State(r.OldName(follower))
	isShared := func(p plan.Path) bool {
		return slices.Contains(plan.SourcesOf(a.Is.State(name).Paths), a.newSource(p.Source))
	}
	return was != nil && a.isEdited(follower) && slices.ContainsFunc(was.Paths, isShared)
}

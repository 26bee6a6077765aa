package changeplan

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// assessKeyedSinks finds the sinks that write rows by key after a state that is edited and filled, and that do not upsert.
// Nothing writes their rows again, so the destination would disagree with the state.
func (a *assessor) assessKeyedSinks() {
	if len(a.Was.Outdated.States) > 0 { // the release has changed the states, and not the user
		return
	}
	for _, name := range a.Resolution.Filled {
		hasOldRows := a.Was.State(a.Resolution.OldName(name)) != nil
		if !hasOldRows || !a.Is.Roles.Is(name, plan.RoleNamed) || !a.isEdited(name) {
			continue
		}
		text := "keeps the earlier results of " + a.label(name) + " for each key that gets no further row; " +
			"only a sink that upserts can be corrected"
		for _, sink := range a.Facts.SinksAfter(name) {
			if slices.Contains(a.Is.KeyedSinks, sink) {
				a.loseResults(Loss{Subject: Subject{plandiff.Sink, sink}, What: Missed, Text: text}, name)
			}
		}
	}
}

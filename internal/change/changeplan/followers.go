package changeplan

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/plan"
)

// A follower is a state that is computed from the current rows of another, its producer. It relies on the producer to
// retract those rows, and a fill retracts nothing.

// assessFollowers finds the followers that would have results of other rows than their producers have after the change.
func (a *assessor) assessFollowers() {
	for i := range a.Is.States {
		producer := &a.Is.States[i]
		name := producer.Schema.Name
		if a.Resolution.Keeps(name) || a.Is.Roles.IsCompanion(name) {
			continue
		}
		for _, follower := range a.Facts.Followers(name) {
			if !a.disagree(producer, follower) {
				continue
			}
			text := "may miss changes, because it has results of other rows than " + a.label(name) + " has afterwards"
			for _, recipient := range a.subjectsOf(a.Is, []string{follower}) {
				a.loseResults(Loss{Subject: recipient, What: Missed, Text: text}, name)
			}
		}
	}
}

// disagree reports whether a follower may not fit a producer that is new or filled.
func (a *assessor) disagree(producer *plan.StateDefinition, follower string) bool {
	r, name := a.Resolution, producer.Schema.Name
	isNew := a.Was.State(r.OldName(name)) == nil
	if !r.Keeps(follower) { // a replay computes it from a scratch copy of a producer that begins empty
		beginsEmpty := isNew && !r.Fills(name) && !r.Unread(name)
		return beginsEmpty && slices.Contains(a.Fills.Scratch, name) && slices.Contains(a.Fills.Replayed, follower)
	}
	if !isNew {
		isLossy := func(e fillplan.Effect) bool { return slices.Contains(e.States, name) }
		hasOtherRows := a.isEdited(name) && !a.Is.Roles.IsOperator(name) // an operator is named after what it computes
		return hasOtherRows || a.lacksInput(name) || slices.ContainsFunc(a.Fills.Losses, isLossy)
	}
	// A new producer replaces another, unless it only adds a source.
	was := a.Was.State(r.OldName(follower))
	isShared := func(p plan.Path) bool { return slices.Contains(plan.SourcesOf(producer.Paths), a.newSource(p.Source)) }
	return was != nil && a.isEdited(follower) && slices.ContainsFunc(was.Paths, isShared)
}

// label names a state of the new pipeline as users know it.
func (a *assessor) label(name string) string {
	if s := a.subjectOf(name); s.Kind != "" {
		return s.String()
	}
	return "its query"
}

package changeplan

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A state has a gap if it lacks some of the input that the store has read. Each state and sink after it then has a loss,
// whatever its operator is. Only the operator itself can declare that a gap does no harm.

// assessGaps adds those losses.
func (a *assessor) assessGaps() {
	for _, s := range a.Is.States {
		name := s.Schema.Name
		if a.Is.Roles.IsCompanion(name) || a.Is.Roles.Is(name, plan.RoleSink) {
			continue
		}
		if gap := a.gapOf(name); gap != "" && a.Facts.HarmOfGap(name) != "" {
			a.loseToGap(name, gap)
		}
	}
}

// loseToGap adds the losses that the gap of one state causes, unless the plan has them already.
func (a *assessor) loseToGap(name, gap string) {
	covering := []LossKind{Missed, History}
	harm := a.Facts.HarmOfGap(name)
	if harm != plan.UndeclaredHarm || firstHolder(a.Is, name) != nil {
		covering = covering[:1] // besides the past, results that are still to come are affected
	}
	for _, recipient := range a.recipientsOf(name) {
		text := fmt.Sprintf("%s, because %s %s", harm, a.describe(a.Is, name), gap)
		if a.returns(name) && (recipient.Name == name || a.Was.RetiredView(recipient.Name) != nil) {
			text = "lacks any input that was read while it was removed"
		}
		isStated := a.hasLoss(recipient, covering...) || a.Resolution.Fills(recipient.Name) && a.hasLoss(recipient, History)
		if !isStated {
			a.loseResults(Loss{Subject: recipient, What: Missed, Text: text}, name)
		}
	}
}

// assessCutSessions finds the later sessions that get no results, because their operator lacks input: see plan.Cutoffs.
func (a *assessor) assessCutSessions() {
	const text = "misses each session that begins before the missing input ends, or less than its gap after that, " +
		"even if its key is new and all its records are read after the migration"
	for _, name := range a.Resolution.Filled {
		isEmptied := slices.Contains(a.Fills.Emptied, name)
		if !isEmptied && !a.Decisions.FromInput || !a.Fills.IsPartial(name) || !a.Facts.HasSessions(name) {
			continue
		}
		for _, s := range a.readersOf(name) {
			loss := Loss{Subject: s, What: Missed, Text: text, Needs: Decision{Setting: FromInput}, IsDecided: true}
			if isEmptied {
				loss.Needs = Decision{StartEmpty, s.Name}
			}
			a.lose(loss)
		}
	}
}

// assessNewColumns finds the tables whose stored rows lack a new column. Only an edited reader can use that column.
func (a *assessor) assessNewColumns() {
	for _, t := range a.Resolution.Alterations {
		name := t.Is.Name
		isNew := func(c state.Column) bool { return plandiff.ColumnIndex(t.Was.Values, c.Name) < 0 }
		if !slices.ContainsFunc(t.Is.Values, isNew) || a.Resolution.Empties(name) || !a.Decisions.Accept {
			continue
		}
		text := "has null for a new column in the rows of " + name + " that were read earlier"
		for _, recipient := range a.recipientsOf(name) {
			isEdited := func(p Part) bool { return p.Subject == recipient && p.Outcome != Kept }
			if slices.ContainsFunc(a.plan.Parts, isEdited) {
				a.lose(Loss{Subject: recipient, What: Missed, Text: text, Needs: Decision{Setting: Accept}, IsDecided: true})
			}
		}
	}
}

// gapOf says why a state lacks earlier input after the change, in words that follow its name. It returns "" if it has all.
func (a *assessor) gapOf(name string) string {
	switch {
	case a.returns(name):
		return "has missed the input since it was removed"
	case a.Fills.IsPartial(name) && !a.Facts.KeepsWindows(name):
		return "lacks earlier input"
	case a.beginsEmpty(name) && a.isUnderWay(name):
		return "begins without the earlier input"
	}
	return ""
}

// returns reports whether a state continues with the rows that it had when it was removed.
func (a *assessor) returns(name string) bool {
	return slices.Contains(a.Resolution.Returned, name) && !a.Resolution.Fills(name)
}

// beginsEmpty reports whether a state neither has stored rows nor is filled.
func (a *assessor) beginsEmpty(name string) bool {
	r := a.Resolution
	return !r.Keeps(name) && !r.Fills(name) && !slices.Contains(r.Reindex, name) && !a.returns(name)
}

// isUnderWay reports whether the store has read from a source of a state.
func (a *assessor) isUnderWay(name string) bool {
	isRead := func(source string) bool { return a.Facts.HasRead(a.Resolution.OldSource(source)) }
	return slices.ContainsFunc(a.Is.SourcesOf(a.Is.State(name).Paths), isRead)
}

// recipientsOf returns what relies on a state to have all earlier input. That includes the state itself if the user has
// named it, but nothing that begins with the change.
func (a *assessor) recipientsOf(name string) (all []Subject) {
	states, sinks := a.Downstream(name)
	if a.Is.Roles.Is(name, plan.RoleNamed) {
		states = append(states, name)
	}
	all = lists.Map(slices.DeleteFunc(states, a.beginsEmpty), a.subjectOf)
	for _, sink := range sinks {
		if a.Was.HasSink(sink) || a.returns(name) {
			all = append(all, Subject{plandiff.Sink, sink})
		}
	}
	return all
}

package changeplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file finds what the filled states lack afterwards.

// TrimmedLedger is what a replay cannot reproduce in a store whose ledger no longer begins at txid 1.
var TrimmedLedger = fillplan.Loss{
	Text: "the ledger's first entries have been trimmed, with any imports and deletions of keys that they recorded",
}

func (a *assessor) assessFills() {
	for _, s := range append(a.subjectsOfFill(a.startingEmpty()), a.sinksStartingEmpty()...) {
		a.lose(Loss{
			Subject: s, What: History, Text: "loses all history, and counts only the records that are read from now on",
			Needs: Decision{StartEmpty, s.Name}, IsDecided: true,
		})
	}
	var subjects []Subject
	causes := map[Subject][]fillplan.Loss{}
	for _, e := range a.Fills.Losses {
		for _, s := range a.subjectsOfFill(e.States) {
			if causes[s] == nil {
				subjects = append(subjects, s)
			}
			if !slices.ContainsFunc(causes[s], func(l fillplan.Loss) bool { return l.Text == e.Text }) {
				causes[s] = append(causes[s], e.Loss)
			}
		}
	}
	for _, s := range subjects {
		a.assessReplay(s, causes[s])
	}
}

// subjectsOfFill returns the subjects whose results depend on the history of some filled states. In YAML that includes the
// sinks after a step such as dedup, whose state the user has not named.
func (a *assessor) subjectsOfFill(states []string) []Subject {
	all := a.subjectsOf(a.Is, states)
	for _, name := range states {
		if a.Is.Roles.Is(name, plan.RoleStep) {
			all = append(all, a.sinksAfter(name)...)
		}
	}
	return all
}

// startingEmpty lists the states that start empty, and those that are filled from their rows.
func (a *assessor) startingEmpty() (states []string) {
	if len(a.Fills.Emptied) == 0 {
		return nil
	}
	dependentsOf := a.Is.Dependents()
	for _, emptied := range a.Fills.Emptied {
		if a.Facts.HarmOfGap(a.Is.Roles.Owner(emptied)) == "" {
			continue
		}
		dependents := dependentsOf(emptied)
		for _, name := range a.Resolution.Filled {
			if dependents[name] && (name == emptied || a.Fills.Way(name) == fillplan.FromRows) {
				states = append(states, name)
			}
		}
	}
	return states
}

// sinksStartingEmpty lists the new sinks that start empty and have no state.
func (a *assessor) sinksStartingEmpty() (sinks []Subject) {
	for _, d := range a.Resolution.Differences {
		if d.NeedsEmptyStart {
			sinks = append(sinks, Subject{plandiff.Sink, d.Name})
		}
	}
	return sinks
}

// maxGapsShown limits the gaps in the input that a loss lists. A topic can have hundreds of partitions.
const maxGapsShown = 3

// assessReplay adds the losses of a subject whose replay does not reproduce some things.
func (a *assessor) assessReplay(s Subject, causes []fillplan.Loss) {
	var gaps, others []string
	for _, cause := range causes {
		if cause.IsOfInput() {
			gaps = append(gaps, cause.Text)
		} else {
			others = append(others, cause.Text)
		}
	}
	if others != nil {
		a.lose(Loss{
			Subject: s, What: Unreproduced, Text: "would lose history: " + strings.Join(others, "; "),
			Needs: Decision{Rebuild, s.Name}, IsDecided: a.isRequested(s),
		})
	}
	if gaps == nil {
		return
	}
	verb := "would"
	if slices.Equal(gaps, []string{TrimmedLedger.Text}) {
		verb = "may"
	}
	if more := len(gaps) - maxGapsShown; more > 0 {
		gaps = append(gaps[:maxGapsShown], fmt.Sprintf("and %d more in the input", more))
	}
	loss := Loss{
		Subject: s, What: History, Text: verb + " lose history: " + strings.Join(gaps, "; "),
		Needs: Decision{Setting: FromInput}, IsDecided: a.Decisions.FromInput && a.isRequested(s),
	}
	a.lose(loss)
	if a.losesWindows(s.Name) {
		loss.What = Windows
		loss.Text = verb + " lose the stored rows of the windows whose input is gone, also of the closed ones"
		a.lose(loss)
	}
}

// losesWindows reports whether a stored view or state has rows of windows that a fill from partial input replaces.
func (a *assessor) losesWindows(name string) bool {
	own := a.Is.State(name)
	if own == nil || a.Was.State(a.Resolution.OldName(name)) == nil {
		return false
	}
	return slices.ContainsFunc(append([]string{name}, own.Joins...), func(windowed string) bool {
		s := a.Is.State(windowed)
		if s == nil || s.Schema.Window == nil || a.Is.Roles.IsCompanion(windowed) {
			return false
		}
		isReplayed := func(name string) bool { return slices.Contains(a.Fills.Replayed, name) }
		// A view that is replayed gets only the windows that the replay closes, whatever its operator keeps.
		return windowed != name && isReplayed(name) || isReplayed(windowed) && !a.Facts.KeepsWindows(windowed)
	})
}

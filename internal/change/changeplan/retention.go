package changeplan

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// assessRetention finds the states whose closed windows begin to expire because they get their first reader. That reader
// lacks the earlier windows, unless it is filled.
func (a *assessor) assessRetention() {
	for _, name := range a.Is.ForwardedWindows {
		was := a.Was.State(a.Resolution.OldName(name))
		if was == nil || !was.KeepsWindows || a.hasFilledReader(name) {
			continue
		}
		s := a.subjectOf(name)
		text := fmt.Sprintf("would lose its closed windows after %s, which is the default once a sink or a state receives "+
			"its results; to keep the earlier ones, set the retention of its windows", plan.Duration(plan.DefaultRetention))
		a.lose(Loss{Subject: s, What: Values, Text: text, Needs: Decision{AcceptLoss, name}, IsDecided: a.names(a.AcceptLoss, s)})
	}
}

// hasFilledReader reports whether a state or a sink gets all the earlier results of a state.
func (a *assessor) hasFilledReader(name string) bool {
	return slices.ContainsFunc(a.Resolution.Filled, func(reader string) bool {
		isOther := a.Is.Roles.Owner(reader) != name
		return isOther && !a.lacksInput(reader) && plan.ShowsReading(a.Is.State(reader), a.Is.State(name))
	})
}

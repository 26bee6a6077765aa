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

// assessReopening finds the kept states that get a new source after some of their windows have expired. That source holds
// the watermark back, so such a window can begin again without its earlier rows. Its results then replace the right ones.
func (a *assessor) assessReopening() {
	for _, is := range a.Is.States {
		name := is.Schema.Name
		was := a.Was.State(a.Resolution.OldName(name))
		if w := is.Schema.Window; w == nil || w.ByBatch || was == nil || !a.Resolution.Keeps(name) {
			continue
		}
		source := a.addedSource(was, &is)
		if source == "" || !a.Facts.MayLackWindows(name) {
			continue
		}
		text := fmt.Sprintf("may lose the results of expired windows, also in sinks and external tables, "+
			"because earlier rows of %s would begin those windows again; to avoid that, rebuild it", source)
		for _, s := range a.subjectsOf(a.Is, []string{name}) {
			a.loseResults(Loss{Subject: s, What: Windows, Text: text}, name)
		}
	}
}

// addedSource names a source that a state reads only after the change, or returns "".
func (a *assessor) addedSource(was, is *plan.StateDefinition) string {
	if len(was.Paths) == 0 { // the definition does not record them
		return ""
	}
	for _, source := range plan.SourcesOf(is.Paths) {
		isSame := func(p plan.Path) bool { return a.newSource(p.Source) == source }
		if !slices.ContainsFunc(was.Paths, isSame) {
			return source
		}
	}
	return ""
}

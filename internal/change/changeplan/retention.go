package changeplan

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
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
		a.lose(Loss{Subject: s, What: Values, Text: text, Needs: Decision{AcceptLoss, name}, IsDecided: a.names(a.Decisions.AcceptLoss, s)})
	}
}

// hasFilledReader reports whether a state or a sink gets all the earlier results of a state.
func (a *assessor) hasFilledReader(name string) bool {
	return slices.ContainsFunc(a.Resolution.Filled, func(reader string) bool {
		isOther := a.Is.Roles.Owner(reader) != name
		return isOther && !a.Fills.IsPartial(reader) && plan.ShowsReading(a.Is.State(reader), a.Is.State(name))
	})
}

// assessReopening finds the kept states with windows that get a new source. That source holds the watermark back, so a
// closed window can open again. One that has expired then lacks its earlier rows, and its results replace the right ones.
func (a *assessor) assessReopening() {
	for _, is := range a.Is.States {
		name := is.Schema.Name
		was := a.Was.State(a.Resolution.OldName(name))
		if w := is.Schema.Window; w == nil || w.ByBatch || was == nil || !a.Resolution.Keeps(name) {
			continue
		}
		source := a.addedSource(was, &is)
		if source == "" {
			continue
		}
		a.loseReopened(was, source)
		if !a.Facts.MayLackWindows(name) {
			continue
		}
		text := fmt.Sprintf("may lose the results of expired windows, also in sinks and external tables, "+
			"because earlier rows of %s would begin those windows again; to avoid that, rebuild it", source)
		for _, s := range a.subjectsOf(a.Is, []string{name}) {
			a.loseResults(Loss{Subject: s, What: Windows, Text: text}, name)
		}
	}
}

// loseReopened adds a loss for each sink that appends the closed windows of a stored state, which gets a new source, and
// for each state that keeps what it has computed from them. The state itself has one if it counts distinct values, because
// it forgets those when their window closes.
func (a *assessor) loseReopened(was *plan.StateDefinition, source string) {
	if !slices.ContainsFunc(a.streamsOf(was), a.Facts.HasRead) {
		return
	}
	name := a.Resolution.NewName(was.Schema.Name)
	if a.Is.Companion(name, plan.RoleSeen) != nil || a.Is.Companion(name, plan.RoleSpans) != nil {
		text := fmt.Sprintf("may count a distinct value twice, because it has forgotten those of its closed windows, "+
			"and earlier rows of %s would open them again; to avoid that, rebuild it", source)
		for _, s := range a.subjectsOf(a.Is, []string{name}) {
			a.loseResults(Loss{Subject: s, What: Repeated, Text: text}, name)
		}
	}
	for _, h := range a.Is.Holders {
		if a.Resolution.OldName(h.State) != was.Schema.Name || !slices.Contains(h.Clocks, source) {
			continue
		}
		text := fmt.Sprintf("may get closed windows twice, because earlier rows of %s would open them again", source)
		for _, sink := range h.Sinks {
			if a.Was.HasSink(sink) && a.appends(sink) {
				a.loseResults(Loss{Subject: Subject{plandiff.Sink, sink}, What: Repeated, Text: text}, h.State)
			}
		}
		for _, name := range h.States {
			if name != h.State && a.Resolution.Keeps(name) && a.Was.State(a.Resolution.OldName(name)) != nil {
				a.loseResults(Loss{Subject: a.subjectOf(name), What: Repeated, Text: text}, h.State)
			}
		}
	}
}

// appends reports whether a sink can neither replace nor take back a row.
func (a *assessor) appends(sink string) bool {
	hasItsRows := func(s plan.StateDefinition) bool {
		return a.Is.Roles[s.Schema.Name] == plan.Identity{Role: plan.RoleSink, Owner: sink}
	}
	return !slices.Contains(a.Is.KeyedSinks, sink) && !slices.ContainsFunc(a.Is.States, hasItsRows)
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

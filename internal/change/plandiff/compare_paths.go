package plandiff

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

func (c *comparison) paths(was, is *plan.StateDefinition) {
	if len(was.Paths) == 0 || len(is.Paths) == 0 {
		return // one of the definitions does not record its paths
	}
	if samePaths(was, is) {
		return
	}
	d := Difference{Kind: State, Name: is.Schema.Name, Need: Accept, States: []string{is.Schema.Name}}
	if is.NeedsAllInput {
		d.Need = Rebuild
	}
	if added := addedSource(was, is); added != "" && dropsLateChanges(&c.is, is) {
		c.add(Difference{
			Kind: State, Name: d.Name, Aspect: "its windows also follow the time of " + added, Need: Rebuild, States: d.States,
			Means: "closed windows could reopen, although they lack the changes that came late",
		})
	}
	for _, source := range namesOf(was.Paths, is.Paths, func(w plan.Path) string { return w.Source }) {
		ws, is := pathsFrom(was.Paths, source), pathsFrom(is.Paths, source)
		for n := range max(len(ws), len(is)) {
			switch {
			case n >= len(ws):
				d.Aspect = "it is also fed from " + source
				d.Was, d.Is = "", stepsText(is[n].Steps)
			case n >= len(is):
				d.Aspect = "it isn't fed from " + source + " any more"
				d.Was, d.Is = stepsText(ws[n].Steps), ""
			case slices.Equal(ws[n].Steps, is[n].Steps):
				continue
			default:
				at, w, i := middle(ws[n].Steps, is[n].Steps)
				d.Aspect = fmt.Sprintf("step %d from %s", at+1, source)
				d.Was, d.Is = stepsText(w), stepsText(i)
				if beginsWithQuery(&c.was, w) && beginsWithQuery(&c.is, i) { // their digests would mean nothing to the user
					d.Aspect = "its query of " + source + " has changed"
					d.Was, d.Is = "", ""
				}
			}
			c.add(d)
		}
	}
}

// beginsWithQuery reports whether the first of some steps stands for one of a definition's queries in SQL.
func beginsWithQuery(d *plan.Definition, steps []string) bool {
	isFirst := func(q plan.QueryPlan) bool { return plan.QueryStep(q) == steps[0] }
	return len(steps) > 0 && slices.ContainsFunc(d.Queries, isFirst)
}

// addedSource returns a source that feeds only the second definition of a state, or "".
func addedSource(was, is *plan.StateDefinition) string {
	for _, w := range is.Paths {
		if len(pathsFrom(was.Paths, w.Source)) == 0 {
			return w.Source
		}
	}
	return ""
}

// dropsLateChanges reports whether a state aggregates changing rows in tumbling or sliding windows of event time. It does
// not know which rows a closed window has, so its watermark must never fall.
func dropsLateChanges(d *plan.Definition, s *plan.StateDefinition) bool {
	w := s.Schema.Window
	return w != nil && !w.ByBatch && d.Companion(s.Schema.Name, plan.RoleGroups) != nil
}

// middle removes the common prefix and the common suffix of two lists of steps. at is the length of the prefix.
func middle(a, b []string) (at int, x, y []string) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
		at++
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return at, a, b
}

func samePath(was, is plan.Path) bool {
	return was.Source == is.Source && slices.Equal(was.Steps, is.Steps)
}

func samePaths(was, is *plan.StateDefinition) bool {
	return slices.EqualFunc(was.Paths, is.Paths, samePath)
}

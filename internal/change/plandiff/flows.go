package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// FlowDifference is a stream or sink that is "added", "removed" or "changed". It needs no decision.
type FlowDifference struct {
	plan.Flow
	Aspect string
}

// CompareFlows lists the streams and sinks that differ, by name.
func CompareFlows(was, is plan.Definition) []FlowDifference {
	var all []FlowDifference
	for _, name := range namesOf(was.Flows, is.Flows, func(f plan.Flow) string { return f.Name }) {
		versions, known := was.RecordVersions[name]
		switch w, i := flow(was.Flows, name), flow(is.Flows, name); {
		case w == nil:
			all = append(all, FlowDifference{*i, "added"})
		case i == nil:
			all = append(all, FlowDifference{*w, "removed"})
		case w.Text != i.Text, known && versions != is.RecordVersions[name]:
			all = append(all, FlowDifference{*i, "changed"})
		}
	}
	return all
}

// SameResults reports whether the definition is would reproduce the batches that ran under the definition was.
// Definitions do not show which added states have a row without input, so the caller must check the plan for those.
func SameResults(was, is plan.Definition) bool {
	hasEnded := func(k plan.KeptDefault) bool {
		return k.What != plan.KeptFields && !slices.Contains(is.KeptDefaults, k)
	}
	if slices.ContainsFunc(was.KeptDefaults, hasEnded) { // a sink writes its values in another form
		return false
	}
	fresh := func(source string) bool { return part(was.Sources, source) == nil }
	for _, d := range CompareFlows(was, is) {
		if d.Aspect != "added" {
			return false
		}
		if from := d.Sources; len(from) == 0 || slices.ContainsFunc(from, func(s string) bool { return !fresh(s) }) {
			return false
		}
	}
	for _, d := range Compare(was, is) {
		switch {
		case d.Kind == Source && d.Aspect == "added", d.Kind == Table && d.Aspect == "removed":
		case d.Kind == Source && d.Aspect == "on_bad_record" && d.Was == "stop" && (d.Is == "skip" || d.Is == "fail_view"):
			// Under the policy stop, no committed batch can have had a bad record.
		case d.Kind == State && d.Aspect == "added":
			s := is.State(d.Name)
			if len(s.Paths) == 0 || slices.ContainsFunc(s.Paths, func(w plan.Path) bool { return !fresh(w.Source) }) {
				return false
			}
		default:
			return false
		}
	}
	return true
}

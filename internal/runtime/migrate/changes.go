package migrate

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
)

// changes returns Result.Changes. It leaves out the states that users have not named.
func (r *resolution) changes() (all []string) {
	c := r.change
	said := map[string]bool{}
	for i := range r.Steps {
		s := &r.Steps[i]
		subject, text := r.subjectOf(s), describeStep(s)
		if subject != "" && !slices.Contains(all, subject+": "+text) {
			all, said[subject] = append(all, subject+": "+text), true
		}
	}
	for _, d := range plandiff.CompareFlows(c.Was, c.Is) {
		kind, _, _ := strings.Cut(d.Name, " ")
		implied := c.Plan.IsSQL() && kind != plandiff.Sink && kind != "index"
		if !implied && !said[d.Name] {
			all = append(all, d.Name+": "+d.Aspect)
		}
	}
	return all
}

// subjectOf returns the kind and the name of what a step is about, as the pipeline's file has them. It is empty if the file
// has no name for it.
func (r *resolution) subjectOf(s *plandiff.Step) string {
	c := r.change
	kind, name, _ := strings.Cut(s.What, " ")
	switch {
	case kind == plandiff.State && name != plandiff.Owner(name):
		return ""
	case !c.Plan.IsSQL():
		return s.What
	case kind == plandiff.Source:
		return "table " + name
	case kind != plandiff.State:
		return s.What
	case definition.IsOperator(name):
		return ""
	case plandiff.IsTable(&c.Is, name) || plandiff.IsTable(&c.Was, name):
		if s.ByItself() { // the step of its source says it
			return ""
		}
		return "table " + name
	}
	for _, sink := range slices.Concat(c.Is.Sinks, c.Was.Sinks) {
		if strings.HasPrefix(name, sink.Name+".changes.") {
			return "sink " + sink.Name
		}
	}
	return "view " + name
}

// describeStep says what a step does to its subject.
func describeStep(s *plandiff.Step) string {
	switch s.Action {
	case plandiff.ActionBegin:
		return "added"
	case plandiff.ActionBackfill:
		return "added, and " + s.Means
	case plandiff.ActionRebuild:
		return "changed, and " + s.Means
	case plandiff.ActionDrop:
		return "removed with its rows"
	case plandiff.ActionKeep:
		if s.Difference.Kind != plandiff.State {
			return "removed; what is stored of it is kept"
		}
		return "removed; its rows are kept until you drop them"
	case plandiff.ActionRename, plandiff.ActionRenameSource:
		return "renamed to " + s.Name
	case plandiff.ActionApply, plandiff.ActionAccept:
		return strings.TrimSuffix(s.Difference.Aspect+" changed; "+s.Means, "; ")
	}
	return s.Means
}

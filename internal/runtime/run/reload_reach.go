package run

import (
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

// editReaches reports whether a change of the plan may remove a stage, or change its work. When in doubt it returns
// true, because dropping a batch needlessly loses only the time spent on it.
func editReaches(was, is *plan.Plan, stage int) bool {
	name := monitor.StageName(was, stage)
	switch {
	case !was.ViewTimeouts.Equal(is.ViewTimeouts):
		return true
	case was.InSQL:
		return changesQueries(was.Outline, is.Outline, relationsIn(was.Outline, name))
	default:
		return was.Sum() != is.Sum() && !keepsState(was, is, name)
	}
}

// relationsIn names the relations that may have steps in a stage: those that it serves, and those that read them. The
// first steps of a query run in the stage of its input.
func relationsIn(o *plan.Outline, stage string) []string {
	names := []string{stage}
	if x := o.InternalOf(stage); x != nil {
		names = slices.Clone(x.Serves)
	}
	served := len(names)
	for i := 0; i < len(names); i++ {
		if i >= served && o.Relation(names[i]).Kind != plan.KindView {
			continue
		}
		for _, r := range o.Relations {
			if slices.Contains(r.Reads, names[i]) && !slices.Contains(names, r.Name) {
				names = append(names, r.Name)
			}
		}
	}
	return names
}

// changesQueries reports whether an edit removes or changes any of the named relations, or any relation that they read.
func changesQueries(was, is *plan.Outline, names []string) bool {
	for i := 0; i < len(names); i++ {
		old, now := was.Relation(names[i]), is.Relation(names[i])
		if old == nil {
			continue
		}
		if now == nil || now.Kind != old.Kind || now.Query != old.Query {
			return true
		}
		for _, read := range old.Reads {
			if !slices.Contains(names, read) {
				names = append(names, read)
			}
		}
	}
	return false
}

// keepsState reports whether a stage of a pipeline in YAML only writes a state, which both plans define alike.
func keepsState(was, is *plan.Plan, stage string) bool {
	return slices.ContainsFunc(was.Exchanges, func(e *plan.Exchange) bool {
		if e.Name != stage || e.OwnState() == nil || e.Next != nil || e.Helper {
			return false
		}
		name := e.OwnState().Schema.Name
		old := was.Definition.State(name)
		return old != nil && reflect.DeepEqual(old, is.Definition.State(name))
	})
}
